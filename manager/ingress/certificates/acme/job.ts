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

/** One step that waits for the authority or the DNS hook. Its progress is in the store, so it may end at any moment. */
export interface AcmeJob extends CertificateModules {
  readonly acme: AcmeSettings;
  /** Aborts when the leadership ends, or the settings or routes have changed. */
  readonly signal: AbortSignal;
}

/** Asks at intervals until the answer is not undefined. Returns undefined if that has not happened within `withinMs`. */
export async function poll<T>(
  { clock, signal }: AcmeJob,
  { everyMs, withinMs }: { readonly everyMs: number; readonly withinMs: number },
  ask: () => Promise<T | undefined> | T | undefined,
): Promise<T | undefined> {
  const untilMs = clock.monotonicMs() + withinMs;
  for (;;) {
    const answer = await ask();
    if (answer !== undefined || clock.monotonicMs() >= untilMs) return answer;
    await clock.sleep(everyMs, signal);
  }
}
