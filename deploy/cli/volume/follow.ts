import type { StartedView, VolumeView } from '#proto/api/volumes.ts';
import { refused, ShoalError } from '#proto/base/errors.ts';
import type { StoredPhase } from '#proto/types/volumes/phases.ts';
import type { OperationKind } from '#proto/types/volumes/volume.ts';
import { unlessNotFound } from '../progress/retry.ts';
import { NO_DEADLINE, waitUntil } from '../progress/wait.ts';
import { statusText } from '../volume-text.ts';
import { type Client, readVolume } from './requests.ts';

export const POLL_MS = 200;

/** Shows an operation until it has ended, and returns the volume afterwards. Throws the cause if it has failed. */
export async function followOperation(
  client: Client,
  kind: OperationKind,
  started: StartedView,
): Promise<VolumeView> {
  const volume = await waitForEnd(client, started);
  if (volume === undefined)
    throw new ShoalError('NOT_FOUND', `volume ${started.Volume} was removed during its ${kind}`);
  requireSuccess(volume, kind, started);
  return volume;
}

/** Waits until the data of a removed volume is deleted. Throws the cause if that has failed. */
export async function followRemoval(client: Client, started: StartedView): Promise<void> {
  if (started.OperationID === undefined) return;
  const volume = await waitForEnd(client, started);
  if (volume?.Outcomes.some(({ Kind }) => Kind === 'remove')) requireSuccess(volume, 'remove', started);
}

/**
 * Returns the volume once it no longer has this operation, or is in `orPhase`; undefined if the volume is gone. Meanwhile, it shows its
 * progress, and that of the volumes that take part.
 */
export async function waitForEnd(
  client: Client,
  started: StartedView,
  orPhase?: StoredPhase,
): Promise<VolumeView | undefined> {
  const wait = { see: `shoal volume inspect ${started.Volume}`, deadlineMs: NO_DEADLINE, pollMs: POLL_MS };
  return await waitUntil(wait, async ({ reader }) => {
    const names = [started.Volume, ...started.Together];
    const volumes = await Promise.all(names.map((name) => unlessNotFound(readVolume(reader(client), name))));
    const operation = volumes[0]?.Operation;
    if (operation === undefined || operation.ID !== started.OperationID || operation.Step === orPhase)
      return { result: volumes[0] };
    return { waiting: volumes.flatMap((each) => (each && statusText(each)) ?? []) };
  });
}

function requireSuccess(
  { Name, Outcomes, NotLoaded }: VolumeView,
  kind: OperationKind,
  { OperationID }: StartedView,
): void {
  const outcome = Outcomes.find(({ ID }) => ID === OperationID);
  if (outcome === undefined)
    throw new ShoalError(
      'CONFLICT',
      `volume ${Name}: a later ${kind} has replaced the result of this one: see "shoal volume inspect ${Name}"`,
    );
  if (outcome.Error !== undefined)
    throw refused(
      `volume ${Name}: the ${kind} has failed: ${outcome.Error}${NotLoaded ? `\nNow ${NotLoaded}.` : ''}`,
    );
}
