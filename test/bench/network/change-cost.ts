/*
 * Prints what it costs a node to add or remove one task, as JSON: a list of changes. Runs in a network namespace of its
 * own. Arguments: a folder for the node's state, the number of services, each with 10 tasks, and the control group that
 * counts the processor time of this process and its children.
 */

import { openNodeNetwork } from '#agent/net/open.ts';
import { applyDiff, NOTHING_ASSIGNED } from '#agent/session/assigned.ts';
import { systemClock } from '#proto/base/clock.ts';
import { nullConditions } from '#proto/base/conditions.ts';
import { nullLog } from '#proto/base/log.ts';
import { systemRandom } from '#proto/base/random.ts';
import { type AssignmentDiff, NO_CHANGES, type NodeAssignments } from '#proto/types/assignments.ts';
import type { TaskId } from '#proto/types/ids.ts';
import { Cluster, lanAddress, NETWORK } from '../../support/net/cluster.ts';
import { containerId } from '../../support/net/topology.ts';
import { cpuMsOf } from '../engines/accounting.ts';

const TASKS = 10;
const CHANGES = 30;
/** The first changes start programs that later ones use. */
const WARM_UP = 4;
/** Every tenth service publishes a port; the one that changes does. */
const PUBLISHED_EVERY = 10;

const [folder = '', services = '', group = ''] = process.argv.slice(2);

function addressOf(number: number): string {
  return `10.0.${Math.floor(number / 250)}.${(number % 250) + 2}`;
}

function clusterOf(count: number): Cluster {
  const cluster = new Cluster([1, 2]);
  cluster.networks.set(NETWORK.id, { ...NETWORK, subnet: '10.0.0.0/16', gateway: '10.0.0.1' });
  for (let i = 0; i < count; i++) {
    const name = `service${i}`;
    const ports = i % PUBLISHED_EVERY === 0 ? [{ publishedPort: 10_000 + i }] : [];
    cluster.service(name, `10.0.${200 + Math.floor(i / 250)}.${(i % 250) + 2}`, ports);
    for (let task = 0; task < TASKS; task++) cluster.endpoint(name, memberOf(i * TASKS + task));
  }
  return cluster;
}

function memberOf(number: number) {
  const sandbox = {
    meshAddr: `100.${65 + Math.floor(number / 4_096)}.${Math.floor(number / 16) % 256}.${(number % 16) * 16}`,
  };
  return { id: `task${number}` as TaskId, name: `t${number}`, node: 2, address: addressOf(number), sandbox };
}

await using network = await openNodeNetwork(
  { instance: '', execRoot: folder, teardown: true },
  {
    clock: systemClock,
    random: systemRandom,
    log: nullLog,
    conditions: nullConditions,
    dataPathAddr: () => lanAddress(1),
  },
);
await network.recover([]);
let state: NodeAssignments = { ...NOTHING_ASSIGNED, ...clusterOf(Number(services)).stateFor(1) };
await network.applyCluster(state);
await network.openSandbox({
  containerId: containerId(),
  names: [],
  attachments: [{ networkId: NETWORK.id, address: '10.0.250.2', aliases: [] }],
  ports: [],
  mesh: false,
});

/** Milliseconds of one change. */
export interface ChangeCost {
  readonly tookMs: number;
  readonly cpuMs: number;
}

/** Applies a change as the daemon does when a manager sends it. */
async function apply(change: Partial<AssignmentDiff>): Promise<ChangeCost> {
  const cpuMs = cpuMsOf(group);
  const startedAtMs = performance.now();
  const versions = { appliesTo: state.version, version: state.version + 1 };
  state = applyDiff(state, { ...NO_CHANGES, ...versions, ...change }) as NodeAssignments;
  await network.applyCluster(state);
  return { tookMs: performance.now() - startedAtMs, cpuMs: cpuMsOf(group) - cpuMs };
}

const one = state.endpoints.get('task0' as TaskId);
if (one === undefined) throw new Error('the cluster has no task');
const costs: ChangeCost[] = [];
for (let i = 0; i < CHANGES; i++) {
  costs.push(await apply({ removeEndpoints: [one.taskId] }));
  costs.push(await apply({ putEndpoints: [one] }));
}
console.log(JSON.stringify(costs.slice(WARM_UP)));
