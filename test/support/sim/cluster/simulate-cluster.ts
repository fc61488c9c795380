import { type Random, randomInt, seededRandom } from '#proto/base/random.ts';
import { eventSteps, type VolumeEvent, volumeSteps } from '../volumes/steps.ts';
import { SimCluster } from './cluster.ts';
import { ClusterFaults } from './cluster-faults.ts';
import type { SimNode } from './node.ts';
import { Operators } from './operators.ts';
import { strandManager } from './partial-cuts.ts';

export interface ClusterHistoryOpts {
  readonly seed: number;
  /** Whether the services have volumes. By default the seed decides. */
  readonly hasVolumes?: boolean;
  /** Makes it a short history of volumes, with nothing but this event. */
  readonly event?: VolumeEvent | undefined;
  /** Called with a line of text for each event. */
  readonly tell?: (line: string) => void;
}

export interface ClusterHistoryReport {
  readonly seed: number;
  readonly violation: string | undefined;
  readonly figures: Readonly<Record<'commands' | 'faults' | 'entries' | 'generations' | 'seconds', number>>;
}

/** Most histories are short: more of them find more in the same time. */
const STORM_MS_MAX = 15_000;
const stormMs = (random: Random): number => STORM_MS_MAX * random.next() ** 4;
/** Three heartbeats, and more if many nodes are silent together. */
const DOWN_AFTER_MS = 40_000;
/** Share of the histories in which a manager is cut from others for a long time. */
const STRANDED_SHARE = 0.1;
/** A history with volumes takes about twice the time of another. */
const WITH_VOLUMES_EVERY = 8;
/** Among these, the histories whose volumes fail over several times. */
const FAILOVERS_EVERY = 3;
/** Rows of volumes are large and change often. In the usual tiny parts they would take most of a history's time. */
const ENTRIES_WITH_VOLUMES = { entryBytesMax: 1_500, partBytes: 1_000 };
/** Steps of less than ten seconds are not compensated, and several may add up. */
const AHEAD_MS_MAX = 60_000;

/**
 * Runs one history of a whole cluster: users change services and nodes while nodes fail. Then all faults end, users correct
 * services whose tasks fail, and the cluster must become what they asked for. At the end nothing may remain of removed
 * services. Never throws.
 */
export async function simulateCluster(opts: ClusterHistoryOpts): Promise<ClusterHistoryReport> {
  const { seed, tell, event, hasVolumes = event !== undefined || seedHasVolumes(seed) } = opts;
  const random = seededRandom(seed);
  const managers = randomInt(random, 3) === 0 ? 1 : 3;
  const agents = 1 + randomInt(random, 3);
  const smallEntries = hasVolumes ? ENTRIES_WITH_VOLUMES : undefined;
  const cluster = await SimCluster.create({ managers, agents, seed, tell, smallEntries });
  const operators = new Operators(cluster);
  const faults = new ClusterFaults(cluster);
  const serviceSteps = [
    () => cluster.during(operators.prepare()),
    () => faults.storm(stormMs(cluster.random), [operators, operators]),
    async () => maybeStepLeader(cluster),
    () => cluster.during(operators.correctAll()),
    () => cluster.converge(),
    async () => checkTimes(cluster),
    async () => operators.checkAwaited(),
    () => loseNode(cluster, operators),
    async () => (random.next() < STRANDED_SHARE ? strandManager(cluster) : undefined),
  ];
  const steps = event
    ? eventSteps(cluster, operators, event)
    : [
        ...(hasVolumes
          ? volumeSteps(cluster, operators, faults, seed % FAILOVERS_EVERY === 0)
          : serviceSteps),
        () => cluster.during(operators.removeAll()),
        () => cluster.converge(),
        async () => checkEmpty(cluster),
      ];
  for (const step of steps) if (cluster.violation === undefined) await untilViolation(cluster, step());
  const { violation, group } = cluster;
  cluster.note(violation === undefined ? 'nothing wrong' : `VIOLATION ${violation}`);
  const seconds = Math.round(group.time.nowMs / 1_000);
  const entries = group.checker.lastApplied;
  return {
    seed,
    violation,
    figures: {
      commands: operators.commands,
      faults: faults.count,
      entries,
      generations: cluster.ledger.commits,
      seconds,
    },
  };
}

/** Runs a step of a history. An error that it throws counts as a violation. */
export async function untilViolation(cluster: SimCluster, step: Promise<void>): Promise<void> {
  try {
    await step;
  } catch (error) {
    if (cluster.violation === undefined)
      cluster.group.checker.violate(`simulation: ${(error as Error).stack}`);
  }
}

/**
 * The tasks of a node that stays off run elsewhere, also after changes that concern no task; the node gets tasks again when it
 * returns.
 */
async function loseNode(cluster: SimCluster, operators: Operators): Promise<void> {
  const [lost, other] = cluster.workers as [SimNode, SimNode?];
  const { name } = lost;
  cluster.crash(name, true);
  if (other !== undefined) exchangeAddresses(cluster, lost, other);
  await cluster.run(DOWN_AFTER_MS);
  await cluster.converge();
  await cluster.during(operators.labelAll());
  await cluster.converge();
  cluster.restart(name);
  await cluster.converge();
}

/** As with DHCP: until the lost node returns, the managers know both nodes by the same address. */
function exchangeAddresses(cluster: SimCluster, lost: SimNode, other: SimNode): void {
  cluster.note(`${other.name} gets the address of ${lost.name}`);
  cluster.crash(other.name);
  [lost.address, other.address] = [other.address, lost.address];
  cluster.restart(other.name);
}

/** Random faults seldom hit the clock that counts, while restarts and updates wait. */
function maybeStepLeader(cluster: SimCluster): void {
  const leader = cluster.group.leader();
  const hours = randomInt(cluster.random, 2) * (randomInt(cluster.random, 5) - 2);
  if (leader !== undefined && hours !== 0) cluster.stepClock(leader.name, hours * 3_600_000);
}

/** Restart delays, update delays and monitors count from the times of tasks: one in the leader's future makes them longer. */
function checkTimes({ group }: SimCluster): void {
  const store = group.leader()?.life?.store;
  if (store === undefined) return;
  const nowMs = store.clock.wallMs();
  const ahead = [...store.view().tasks.all()].find((task) => task.updatedAtMs > nowMs + AHEAD_MS_MAX);
  if (ahead !== undefined)
    group.checker.violate(
      `future: task ${ahead.id} is dated ${ahead.updatedAtMs - nowMs} ms ahead of the leader`,
    );
}

/** Without services there are no tasks and no containers. */
export function checkEmpty(cluster: SimCluster): void {
  const tasks = cluster.view()?.tasks.size ?? 0;
  const containers = cluster.nodes.flatMap(({ executor }) => executor.running()).length;
  const secrets = [...(cluster.view()?.secrets.all() ?? [])].length;
  if (tasks + containers + secrets > 0)
    cluster.group.checker.violate(
      `leftovers: ${tasks} tasks and ${containers} containers without a service, ${secrets} secrets`,
    );
}

export function seedHasVolumes(seed: number): boolean {
  return seed % WITH_VOLUMES_EVERY === 0;
}
