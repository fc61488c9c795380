import { setTimeout as sleep } from 'node:timers/promises';
import type { ExecutionContext } from 'ava';
import type { VolumeView } from '#proto/api/volumes.ts';
import { type Random, randomInt, seededRandom } from '#proto/base/random.ts';
import type { E2eCluster } from '../e2e/e2e-cluster.ts';
import { repeatUntil, waitFor } from '../wait-for.ts';
import { DatabaseService } from './database-service.ts';
import type { Database } from './databases.ts';

export interface MovesOpts {
  readonly databases: readonly Database[];
  /** Every second move has a kill. */
  readonly moves: number;
  /** Repeats the targets and kills, not their timing. */
  readonly seed: number;
}

const VICTIMS = ['source', 'target', 'leader'] as const;
/** In the order of a move. `commit`: the managers have recorded the new node. */
const PHASES: readonly string[] = ['copy', 'stop', 'finish', 'commit'];

interface Move {
  readonly source: string;
  readonly target: string;
  readonly kill?: { readonly victim: (typeof VICTIMS)[number]; readonly phase: string };
}

const FIRST_PORT = 8000;
/** Phases may last only tens of milliseconds. */
const WATCH_EVERY_MS = 20;

/**
 * Moves databases under load from node to node by drains, and kills daemons meanwhile. After each move no confirmed commit
 * may be missing. The cluster has three managers and DATABASE_IMAGE; all its nodes are active again afterwards.
 */
export async function moveDatabases(
  t: ExecutionContext,
  cluster: E2eCluster,
  opts: MovesOpts,
): Promise<void> {
  const names = cluster.nodes.map(({ name }) => name);
  await using stack = new AsyncDisposableStack();
  const services: DatabaseService[] = [];
  for (const node of names.slice(1)) await setAvailability(cluster, node, 'drain');
  for (const [index, database] of opts.databases.entries()) {
    const service = { database, name: database.name, port: FIRST_PORT + index };
    services.push(stack.use(await DatabaseService.create(cluster, service)));
  }
  for (const service of services) await service.startWriting();

  for (const move of plannedMoves(names, opts.moves, seededRandom(opts.seed))) {
    t.log(`seed ${opts.seed}: ${JSON.stringify(move)}`);
    await performMove(cluster, services, move);
    for (const service of services)
      t.deepEqual(await service.missing(), [], `${service.name} lacks no commit`);
  }
  for (const service of services) {
    t.is(await service.damage(), '', `${service.name} passes its checks`);
    t.log(`${service.name}: ${service.committed.length} commits`);
  }
  await cluster.docker('m1', 'service', 'rm', ...services.map(({ name }) => name));
  for (const node of names) await setAvailability(cluster, node, 'active');
}

/** The kills go through the phases in turn, from a random one on, so that eight moves cover all phases. */
function plannedMoves(nodes: readonly string[], count: number, random: Random): Move[] {
  const oneOf = <T>(items: readonly T[]): T => items[randomInt(random, items.length)] as T;
  const moves: Move[] = [];
  const firstPhase = randomInt(random, PHASES.length);
  for (let index = 0; index < count; index++) {
    const source = moves.at(-1)?.target ?? 'm1';
    const target = oneOf(nodes.filter((node) => node !== source));
    const phase = PHASES[(firstPhase + Math.floor(index / 2)) % PHASES.length] ?? '';
    const kill = { victim: oneOf(VICTIMS), phase };
    moves.push({ source, target, ...(index % 2 === 1 && { kill }) });
  }
  return moves;
}

async function performMove(
  cluster: E2eCluster,
  services: readonly DatabaseService[],
  move: Move,
): Promise<void> {
  await setAvailability(cluster, move.target, 'active');
  const victim =
    move.kill?.victim === 'leader' ? await cluster.leader('m1') : move.kill && move[move.kill.victim];
  await Promise.all([
    setAvailability(cluster, move.source, 'drain'),
    victim !== undefined && killAtPhase(cluster, victim, services[0]?.name ?? '', move),
  ]);
  for (const service of services) {
    await waitFor(`${service.name} has moved to ${move.target}`, async () => {
      const volume = await cluster.get<VolumeView>('m1', `/shoal/volumes/${service.name}`);
      if (volume.Node === move.target && volume.State === 'ready') return true;
      throw new Error(JSON.stringify(volume));
    });
    await service.untilNextCommit();
  }
}

/** Kills a daemon as soon as the move is seen at its phase or a later one, and starts the daemon again. */
async function killAtPhase(cluster: E2eCluster, victim: string, volume: string, move: Move): Promise<void> {
  const wanted = PHASES.indexOf(move.kill?.phase ?? '');
  let reached = -1;
  await repeatUntil(
    () => reached >= wanted,
    async () => {
      await sleep(WATCH_EVERY_MS);
      const view = await cluster.get<VolumeView>('m1', `/shoal/volumes/${volume}`).catch(() => undefined);
      const phase = view?.Node === move.target ? 'commit' : view?.Operation?.Step;
      reached = PHASES.indexOf(phase ?? '');
    },
  );
  await cluster.kill(victim);
  await cluster.start(victim);
  await waitFor('all nodes are ready', () => cluster.allReady('m1'));
}

/** Repeats the command, because a kill may end the leader that handles it. */
async function setAvailability(cluster: E2eCluster, node: string, availability: string): Promise<void> {
  await waitFor(`${node} is set to ${availability}`, () =>
    cluster.docker('m1', 'node', 'update', '--availability', availability, node),
  );
}
