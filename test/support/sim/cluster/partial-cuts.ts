import { randomInt } from '#proto/base/random.ts';
import type { SimCluster } from './cluster.ts';
import type { SimNode } from './node.ts';
import { pick } from './random-specs.ts';

/* Network faults that affect only some links, or only one direction. */

/** Longer than a new leader waits for a node that no manager reports. */
const WATCHED_MS = 40_000;
const CHECK_EVERY_MS = 1_000;
/** The delay of one node. Round trips between two such nodes take four times as long. */
const DISTANCE_MS_MAX = 85;

const DIRECTIONS = ['from', 'to', 'from and to'] as const;
export type CutDirection = (typeof DIRECTIONS)[number];

/** Loses the packets that `node` would get from `others`, or sends to them, or both. */
export function cutLinks(
  cluster: SimCluster,
  node: SimNode,
  others: readonly SimNode[],
  way: CutDirection,
): void {
  cluster.note(`${node.name} loses packets ${way} ${others.map(({ name }) => name).join(' ')}`);
  for (const { machine } of others) {
    if (way !== 'to') cluster.group.network.cut(machine, node.machine);
    if (way !== 'from') cluster.group.network.cut(node.machine, machine);
  }
}

/** Cuts some links of a node, or moves it far away. */
export function disturbLinks(cluster: SimCluster, node: SimNode): void {
  const { random } = cluster;
  const others = cluster.nodes.filter((other) => other !== node && random.next() < 0.5);
  if (others.length > 0 && random.next() < 0.6)
    return cutLinks(cluster, node, others, pick(random, DIRECTIONS));
  const ms = random.next() * DISTANCE_MS_MAX;
  cluster.note(`${node.name} is ${ms.toFixed(0)} ms away`);
  cluster.group.network.moveAway(node.machine, ms);
}

/** Cuts one manager of three from one or both others, in a healthy cluster whose nodes may be far apart. No worker may go down. */
export async function strandManager(cluster: SimCluster): Promise<void> {
  const { random, nodes } = cluster;
  const managers = nodes.filter(({ raft }) => raft !== undefined);
  if (managers.length < 3) return;
  if (random.next() < 0.5)
    for (const { machine } of nodes) cluster.group.network.moveAway(machine, DISTANCE_MS_MAX);
  const stranded = pick(random, managers);
  const others = managers.filter((other) => other !== stranded);
  cutLinks(cluster, stranded, others.slice(randomInt(random, 2)), pick(random, DIRECTIONS));
  await expectWorkersUp(cluster);
  cluster.heal();
  await cluster.converge();
}

/** Runs the cluster for a while, and reports a violation if a worker is found down. */
export async function expectWorkersUp(cluster: SimCluster): Promise<void> {
  for (let ms = 0; ms < WATCHED_MS && cluster.violation === undefined; ms += CHECK_EVERY_MS) {
    await cluster.run(CHECK_EVERY_MS);
    const down = cluster.workers.find(({ id }) => cluster.view()?.nodes.get(id)?.status.state === 'down');
    if (down !== undefined)
      cluster.group.checker.violate(`stranded: ${down.name} is down, and reaches every manager`);
  }
}
