import type { Clock } from '#proto/base/clock.ts';
import { codeOf, FAILURES } from '#proto/base/errors.ts';
import { repositoryAccess } from '#proto/convert/volume.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import type { ManagerCall } from '../../session/manager-calls.ts';

/** Longer than an election takes. */
const ASKING_MS_MAX = 60_000;
const RETRY_MS = 1_000;

/** Asks the managers for the repository of a volume on whose backup or restore this node works. */
export async function askForRepository(
  volume: string,
  { callManager, clock }: { readonly callManager: ManagerCall<'Volumes'>; readonly clock: Clock },
  signal: AbortSignal,
): Promise<RepositoryAccess> {
  const untilMs = clock.monotonicMs() + ASKING_MS_MAX;
  for (;;) {
    try {
      return repositoryAccess.fromWire(
        await callManager(signal, (client, opts) => client.repository({ volume }, opts)),
      );
    } catch (error) {
      const mayPass = FAILURES[codeOf(error)].retry || codeOf(error) === 'NOT_MANAGER';
      if (!mayPass || clock.monotonicMs() >= untilMs) throw error;
    }
    await clock.sleep(RETRY_MS, signal);
  }
}
