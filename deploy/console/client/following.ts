import { ApiError } from '#proto/api/client.ts';
import type { RolloutView } from '#proto/api/services.ts';
import type { StartedView, VolumeView } from '#proto/api/volumes.ts';
import type { DeploymentResult } from '#proto/types/deployment.ts';
import {
  deploymentVerdict,
  drainVerdict,
  ongoing,
  operationVerdict,
  rolloutVerdict,
  rotationVerdicts,
  succeeded,
  type Verdict,
} from '../model/verdicts.ts';
import { request } from './api.ts';

/* The requests with which a dialog follows its action. */

/** Returns the present verdicts. It is called again until all of them are over. */
export type Follow = (signal: AbortSignal) => Promise<readonly Verdict[]>;

type RolloutQuery = Readonly<Partial<Record<'volume' | 'since', string>>>;

/** Leaves out the services that were removed meanwhile. */
async function rolloutsOf(
  ids: readonly string[],
  signal: AbortSignal,
  query: RolloutQuery = {},
): Promise<RolloutView[]> {
  const replies = ids.map((id) =>
    request('GET /shoal/services/{id}/rollout', { id, query, signal }).catch((error: unknown) =>
      error instanceof ApiError && error.status === 404 ? [] : Promise.reject(error),
    ),
  );
  return (await Promise.all(replies)).flat();
}

export function followServices(ids: readonly string[]): Follow {
  return async (signal) => {
    const replies = ids.map((id) => request('GET /shoal/services/{id}/rollout', { id, signal }));
    return (await Promise.all(replies)).map(rolloutVerdict);
  };
}

/** `id` is that of the new version. */
export function followRotation(name: string, id: string, services: readonly string[]): Follow {
  return async (signal) => {
    // In this order, because the rollbacks of an undone rotation succeed, too.
    const rollouts = await rolloutsOf(services, signal);
    const { ID } = await request('GET /secrets/{id}', { id: name, signal });
    return rotationVerdicts(name, ID === id, rollouts);
  };
}

export function followDrain(id: string, name: string): Follow {
  return async (signal) => [drainVerdict(name, await request('GET /shoal/nodes/{id}/drain', { id, signal }))];
}

export function followDeployments(
  name: string,
  numbers: readonly number[],
  wanted: DeploymentResult,
): Follow {
  return async (signal) => {
    const replies = numbers.map((number) =>
      request('GET /shoal/stacks/{name}/deployments/{number}', { name, number, signal }),
    );
    return (await Promise.all(replies)).map((status) => deploymentVerdict(status, wanted));
  };
}

export function followRemoval(stack: string): Follow {
  return async (signal) => {
    const remains = (await request('GET /shoal/stacks', { signal })).some(({ Name }) => Name === stack);
    return [remains ? ongoing(`${stack} is being removed.`) : succeeded(`${stack} is removed.`)];
  };
}

/** Follows the start of the tasks that are bound to a volume. Only what happens from the first call on counts. */
export function followTasksOf({ Name: volume, Users }: VolumeView): Follow {
  const ids = Users.flatMap(({ Bound, ServiceID }) => (Bound ? ServiceID : []));
  let since: string | undefined;
  return async (signal) => {
    since ??= (await rolloutsOf(ids, signal, { volume }))[0]?.Now;
    const rollouts = since === undefined ? [] : await rolloutsOf(ids, signal, { volume, since });
    return rollouts.filter(({ Result, Slots }) => Result !== 'succeeded' || Slots !== 0).map(rolloutVerdict);
  };
}

/** Follows an operation on a volume, and then the tasks that it may have stopped. */
export function followOperation(started: StartedView): Follow {
  let ended: { readonly verdict: Verdict; readonly tasks: Follow } | undefined;
  return async (signal) => {
    if (ended === undefined) {
      const volume = await request('GET /shoal/volumes/{name}', { name: started.Volume, signal });
      const verdict = operationVerdict(started, volume);
      const kind = volume.Outcomes.find(({ ID }) => ID === started.OperationID)?.Kind;
      if (verdict.tone !== 'good' || (kind === 'backup' && volume.BackupMode !== 'stop')) return [verdict];
      ended = { verdict, tasks: followTasksOf(volume) };
    }
    return [ended.verdict, ...(await ended.tasks(signal))];
  };
}
