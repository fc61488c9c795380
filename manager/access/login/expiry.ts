import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { Store } from '../../store/view.ts';
import { credentialsWhere, removalOf } from './rows.ts';

const CHECK_EVERY_MS = 60_000;

interface ExpiryModules {
  readonly store: Pick<Store, 'view' | 'update'>;
  readonly clock: Pick<Clock, 'wallMs' | 'sleep'>;
  readonly log: Log;
}

/** Removes the rows of expired credentials while this manager leads. They are refused from their end on in any case. */
export async function removeExpiredCredentials(
  { store, clock, log }: ExpiryModules,
  signal: AbortSignal,
): Promise<void> {
  while (!signal.aborted) {
    try {
      await clock.sleep(CHECK_EVERY_MS, signal);
      const nowMs = clock.wallMs();
      const expired = credentialsWhere(store.view(), ({ expiresAtMs }) => expiresAtMs <= nowMs);
      if (expired.length > 0) await store.update({ changes: expired.map(removalOf) });
    } catch (err) {
      if (err !== signal.reason) log.warn('cannot remove expired credentials, retrying', { err });
    }
  }
}
