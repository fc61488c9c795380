import { callApi } from '#proto/api/client.ts';
import type { OperationView, VolumeView } from '#proto/api/volumes.ts';
import { refused } from '#proto/base/errors.ts';
import { isLost } from '#proto/text/volumes.ts';
import { patient } from '../progress/retry.ts';
import { readVolumes } from '../progress/volume-status.ts';
import { NO_DEADLINE, waitUntil } from '../progress/wait.ts';
import { statusText } from '../volume-text.ts';
import { POLL_MS } from './follow.ts';
import type { Client } from './requests.ts';
import { followTasks } from './tasks.ts';

/**
 * The leader begins a move in its next pass. If this many answers in a row show none, and nothing to wait behind, the remaining
 * volumes stay. An election or a busy machine delays the answers, too.
 */
const IDLE_POLLS_MAX = 5_000 / POLL_MS;

/** A node receives one of these at a time, so a move may wait behind those of any other node. */
const TRANSFERS: readonly OperationView['Kind'][] = ['move', 'restore', 'reset'];

/** Returns the volumes whose data is on a node. */
export async function volumesOn(client: Client, nodeId: string): Promise<VolumeView[]> {
  return (await readVolumes(client)).filter(({ NodeID }) => NodeID === nodeId);
}

/**
 * Shows how volumes leave a drained node, and waits for their tasks. `before` are the node's volumes from before the drain.
 * Throws if one that a service uses could not move.
 */
export async function followDrain(client: Client, before: readonly VolumeView[]): Promise<void> {
  const drain = new DrainWatch(before);
  const volumes = await waitForMoves(client, drain);
  const moved = volumes.filter((volume) => drain.hasLeft(volume));
  for (const { Name, Node } of moved) console.log(`Volume ${Name} is now on ${Node}.`);
  await followTasks(client, moved);
  const obstacles: string[] = [];
  for (const volume of volumes.filter((each) => !drain.hasLeft(each))) {
    const { Name, Node } = volume;
    const obstacle = drain.obstacleOf(volume) ?? (await whyInUse(patient(client), volume));
    if (obstacle === undefined) console.log(`Volume ${Name} is still on ${Node}. No task uses it.`);
    else if (isUsed(volume)) obstacles.push(`volume ${Name} is still on ${Node}: ${obstacle}`);
    else console.error(`Warning: volume ${Name}, which no task uses, is still on ${Node}: ${obstacle}`);
  }
  if (obstacles.length > 0)
    throw refused(
      `${obstacles.join('\n')}\nThe node stays drained, and the managers keep trying: see "shoal volume ls". To try at once: shoal volume move VOLUME`,
    );
}

/** Returns a reason if a service that is bound to a volume still has a task on its node. */
async function whyInUse(client: Client, { Users, NodeID = '' }: VolumeView): Promise<string | undefined> {
  for (const { Service, ServiceID } of Users.filter(({ Bound }) => Bound)) {
    const filters = { service: [ServiceID], node: [NodeID] };
    const tasks = await callApi(client, 'GET /tasks', { query: { filters } });
    if (tasks.some(({ Status }) => Status.State === 'running'))
      return `no move has begun, and a task of ${Service} runs there: see "shoal service explain ${Service}"`;
  }
  return undefined;
}

async function waitForMoves(client: Client, drain: DrainWatch): Promise<VolumeView[]> {
  let idlePolls = 0;
  return await waitUntil(
    { see: 'shoal volume ls', deadlineMs: NO_DEADLINE, pollMs: POLL_MS },
    async ({ reader }) => {
      const all = await readVolumes(reader(client));
      const volumes = all.filter((volume) => drain.concerns(volume));
      const awaited = volumes.filter((volume) => drain.isAwaited(volume));
      const active = awaited.filter(({ Operation }) => Operation !== undefined);
      const ahead = all.filter(({ Operation }) => Operation && TRANSFERS.includes(Operation.Kind));
      idlePolls = active.length + ahead.length > 0 ? 0 : idlePolls + 1;
      if (awaited.length === 0 || idlePolls > IDLE_POLLS_MAX) return { result: volumes };
      const lines =
        active.length > 0
          ? statusLines(active)
          : [...awaited.flatMap(({ CannotMove }) => CannotMove ?? []), ...statusLines(ahead)];
      return { waiting: lines.length > 0 ? lines : ['waiting for the volumes to begin their moves'] };
    },
  );
}

function statusLines(volumes: readonly VolumeView[]): string[] {
  return volumes.flatMap((volume) => statusText(volume) ?? []);
}

/** Compares volumes with their state before a drain. */
class DrainWatch {
  readonly #before: ReadonlyMap<string, VolumeView>;

  constructor(before: readonly VolumeView[]) {
    this.#before = new Map(before.map((volume) => [volume.Name, volume]));
  }

  concerns({ Name, Node }: VolumeView): boolean {
    return this.#before.has(Name) && Node !== undefined;
  }

  hasLeft({ Name, NodeID }: VolumeView): boolean {
    return NodeID !== this.#before.get(Name)?.NodeID;
  }

  isAwaited(volume: VolumeView): boolean {
    const mayMove = isUsed(volume) || (volume.State !== 'new' && !isLost(volume));
    return mayMove && !this.hasLeft(volume) && this.#failureOf(volume) === undefined;
  }

  /** Returns why a volume has not moved. */
  obstacleOf(volume: VolumeView): string | undefined {
    return (
      this.#failureOf(volume) ?? (isLost(volume) ? volume.Message : (volume.CannotMove ?? volume.Message))
    );
  }

  #failureOf({ Name, Outcomes }: VolumeView): string | undefined {
    const earlier = this.#before.get(Name)?.Outcomes ?? [];
    return Outcomes.find(({ Kind, ID }) => Kind === 'move' && !earlier.some((each) => each.ID === ID))?.Error;
  }
}

function isUsed({ Users }: VolumeView): boolean {
  return Users.some(({ Bound }) => Bound);
}
