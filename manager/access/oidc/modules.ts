import type { Clock } from '#proto/base/clock.ts';
import type { Mutex } from '#proto/base/mutex.ts';
import type { Random } from '#proto/base/random.ts';
import type { Store } from '../../store/view.ts';
import type { Logins } from '../login/logins.ts';
import type { Issuers } from './issuer.ts';

export interface OidcModules {
  readonly store: Pick<Store, 'view' | 'update'>;
  readonly clock: Pick<Clock, 'wallMs' | 'monotonicMs' | 'timer'>;
  readonly random: Random;
  readonly logins: Pick<Logins, 'issue' | 'users'>;
  readonly issuers: Issuers;
  /** Held from a check to its write, but never while an issuer is asked. Only the leader writes. */
  readonly mutex: Mutex;
}
