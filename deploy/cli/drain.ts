import { callApi } from '#proto/api/client.ts';
import type { RemainderView } from '#proto/api/fleet.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import { refused } from '#proto/base/errors.ts';
import { followSteps } from './progress/steps.ts';
import { readVolumes } from './progress/volume-status.ts';
import { NO_DEADLINE, waitUntil } from './progress/wait.ts';
import { POLL_MS } from './volume/follow.ts';
import type { Client } from './volume/requests.ts';
import { followTasks } from './volume/tasks.ts';
import { statusText } from './volume-text.ts';

/** A drain that the command follows. */
export interface Drain {
  readonly id: string;
  readonly name: string;
  /** The node's volumes from before the drain. */
  readonly volumes: readonly VolumeView[];
  /** Whether something that cannot leave may stay without an error. */
  readonly mayStay?: (remainder: RemainderView) => boolean;
}

/** Returns the volumes whose data is on a node. */
export async function volumesOn(client: Client, nodeId: string): Promise<VolumeView[]> {
  return (await readVolumes(client)).filter(({ NodeID }) => NodeID === nodeId);
}

/** Waits until the managers call a node drained, and the tasks of its volumes run elsewhere. Throws if the drain cannot finish. */
export async function followDrain(client: Client, drain: Drain): Promise<void> {
  const { id, name, mayStay } = drain;
  await followSteps(client, id);
  const { stuck, volumes } = await awaitVerdict(client, drain);
  const moved = volumes.filter(({ NodeID }) => NodeID !== undefined && NodeID !== id);
  for (const { Name, Node } of moved) console.log(`Volume ${Name} is now on ${Node}.`);
  await followTasks(client, moved);
  const reasons = new Set(stuck.filter((each) => !mayStay?.(each)).map(({ Reason }) => Reason));
  if (reasons.size > 0)
    throw refused(
      `the drain of ${name} cannot finish, so keep its server running:\n${[...reasons].map((each) => `- ${each}\n`).join('')}The node stays draining, and the managers keep trying. To undo that: shoal node activate ${name}`,
    );
}

/** Returns when nothing is on its way any more. The managers bound each of these waits, except for steps and copies. */
function awaitVerdict(
  client: Client,
  { id, name, volumes: before }: Drain,
): Promise<{ readonly stuck: readonly RemainderView[]; readonly volumes: readonly VolumeView[] }> {
  return waitUntil({ see: 'shoal node ls', deadlineMs: NO_DEADLINE, pollMs: POLL_MS }, async ({ reader }) => {
    const { State, Remainders } = await callApi(reader(client), 'GET /shoal/nodes/{id}/drain', { id });
    if (State === undefined) throw refused(`${name} was activated or paused before its drain had finished`);
    const all = before.length > 0 ? await readVolumes(reader(client)) : [];
    const volumes = all.filter(({ Name }) => before.some((each) => each.Name === Name));
    const leaving = Remainders.filter(({ Blocked }) => !Blocked);
    if (leaving.length === 0 && (State === 'drained' || Remainders.length > 0))
      return { result: { stuck: Remainders, volumes } };
    const lineOf = ({ Kind, Name, Reason }: RemainderView): string => {
      const volume = Kind === 'volume' ? volumes.find((each) => each.Name === Name) : undefined;
      return (volume && statusText(volume)) ?? Reason;
    };
    return { waiting: leaving.map(lineOf) };
  });
}
