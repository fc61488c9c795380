import type { Random } from '#proto/base/random.ts';
import type { SendHttp } from '#proto/http/outgoing/send.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { DutyModules } from '../../../leader/duty.ts';
import type { AcmeSettings } from '../../../orchestrator/certificates/acme-settings.ts';

export interface CertificateModules extends DutyModules {
  readonly sendHttp: SendHttp;
  /** The version of the store that each node has applied. */
  readonly appliedVersions: ReadonlyMap<NodeId, number>;
  readonly random: Random;
}

/** One transition that waits for the authority or DNS. Its progress is in the store, so it may end at any moment. */
export interface AcmeJob extends CertificateModules {
  readonly acme: AcmeSettings;
  /** Aborts when the leadership ends, or the settings or routes have changed. */
  readonly signal: AbortSignal;
}
