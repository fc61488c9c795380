import type { NodeId } from '#proto/types/ids.ts';
import type { Node, Revision, Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { labelOf } from '#scheduler/comparisons.ts';
import { meetsConstraints } from '#scheduler/constraints.ts';
import { type Demand, demandOf } from '#scheduler/demand.ts';

/** A cluster whose services have one revision each, and whose tasks run or have failed a moment ago. */
export interface PlainCluster {
  readonly nodes: readonly Node[];
  readonly tasks: readonly Task[];
  readonly revisions: ReadonlyMap<string, Revision>;
  readonly measured: ReadonlyMap<NodeId, number>;
}

/** A node with its numbers, counted from all tasks. */
interface Counted {
  readonly node: Node;
  readonly tasks: number;
  readonly ownTasks: number;
  readonly failures: number;
  readonly nanoCpus: number;
  readonly share: number;
}

/** Returns the node for one more task of a revision: filters all nodes, sorts them and takes the first. */
export function chooseNode(cluster: PlainCluster, revision: Revision): NodeId | undefined {
  const byNode = Map.groupBy(cluster.tasks, ({ nodeId }) => nodeId);
  const nodes = cluster.nodes.map((node) => count(cluster, node, byNode.get(node.id) ?? [], revision));
  const demand = demandOf(revision);
  return bestOf(nodes, demand, demand.preferences)?.node.id;
}

function count(cluster: PlainCluster, node: Node, tasks: readonly Task[], { serviceId }: Revision): Counted {
  const running = tasks.filter(({ status }) => status.state === TaskState.Running);
  const ownTasks = running.filter((task) => task.serviceId === serviceId).length;
  const failures = tasks.filter((task) => task.serviceId === serviceId).length - ownTasks;
  const reserved = running.map((task) => cluster.revisions.get(task.serviceId)?.task.resources?.reservations);
  return {
    node,
    tasks: running.length,
    ownTasks,
    failures: failures < 5 ? 0 : failures,
    nanoCpus: reserved.reduce((sum, each) => sum + (each?.nanoCpus ?? 0), 0),
    share: (cluster.measured.get(node.id) ?? 0) / capacityOf(node),
  };
}

function bestOf(
  nodes: Counted[],
  demand: Demand,
  [label, ...deeper]: readonly string[],
): Counted | undefined {
  if (label === undefined) return nodes.filter((each) => fits(each, demand)).sort(orderFor(demand))[0];
  const ownTasks = (group: Counted[]): number => group.reduce((sum, each) => sum + each.ownTasks, 0);
  return [...Map.groupBy(nodes, ({ node }) => labelOf(node, label) ?? '')]
    .sort(([a, inA], [b, inB]) => ownTasks(inA) - ownTasks(inB) || (a < b ? -1 : 1))
    .map(([, group]) => bestOf(group, demand, deeper))
    .find((best) => best !== undefined);
}

function orderFor({ binpack, idleFirst }: Demand): (a: Counted, b: Counted) => number {
  return (a, b) =>
    a.failures - b.failures ||
    (binpack ? b.tasks - a.tasks : a.ownTasks - b.ownTasks || a.tasks - b.tasks) ||
    (idleFirst ? a.share - b.share : 0);
}

function fits({ node, ownTasks, nanoCpus }: Counted, demand: Demand): boolean {
  const wanted = demand.amounts.get('nano-cpus');
  return (
    node.status.state === 'ready' &&
    meetsConstraints(node, demand.constraints) &&
    (wanted === undefined || nanoCpus + wanted <= capacityOf(node)) &&
    (demand.maxReplicas === 0 || ownTasks < demand.maxReplicas)
  );
}

function capacityOf({ description }: Node): number {
  return description?.resources.nanoCpus ?? 1;
}
