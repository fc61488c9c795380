import type { Labels, Metrics } from '#proto/base/metrics.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import { isAskedToStop, isTerminal, TaskState } from '#proto/types/states.ts';
import type { StoreView } from '../../store/view.ts';
import type { Series } from './series.ts';

/** Two nodes may have one name. */
const NODE_LABELS = ['node', 'node_id'];
const NODE_STATE_LABELS = ['node', 'node_id', 'role', 'availability', 'state'];
const MIB = 1024 * 1024;

/** Returns the series of the states and tasks of nodes. */
export function nodeSeries(metrics: Metrics): Series {
  const own = {
    state: metrics.gauge(
      'shoal_node_state',
      '1 for the role, availability and state of a node',
      NODE_STATE_LABELS,
    ),
    desired: metrics.gauge('shoal_node_desired_tasks', 'Tasks that a node should run', NODE_LABELS),
    running: metrics.gauge(
      'shoal_node_running_tasks',
      'Tasks that run on a node; 0 unless it is ready',
      NODE_LABELS,
    ),
  };
  return {
    metrics: own,
    fill({ view }) {
      const counts = countsByNode(view);
      for (const node of view.nodes.all()) {
        const { id, role, spec, status } = node;
        const labels = labelsOf(node);
        own.state.set(1, { ...labels, role, availability: spec.availability, state: status.state });
        own.desired.set(counts.desired.get(id) ?? 0, labels);
        own.running.set(status.state === 'ready' ? (counts.running.get(id) ?? 0) : 0, labels);
      }
    },
  };
}

/** Returns the series of the load and the restarts of nodes. */
export function nodeLoadSeries(metrics: Metrics): Series {
  const restarts = metrics.counter(
    'shoal_node_restarts_total',
    'Tasks of a node that have ended by themselves under this leader, without the completed ones of jobs',
    NODE_LABELS,
  );
  const gauges = {
    milliCpus: metrics.gauge('shoal_node_cpus', 'Cores that the whole machine uses', NODE_LABELS),
    milliCpusTotal: metrics.gauge('shoal_node_capacity_cpus', 'Cores of a node', NODE_LABELS),
    memoryKib: metrics.gauge('shoal_node_memory_bytes', 'Memory that the whole machine uses', NODE_LABELS),
    memoryTotalKib: metrics.gauge('shoal_node_capacity_memory_bytes', 'Memory of a node', NODE_LABELS),
    diskMib: metrics.gauge('shoal_node_disk_bytes', 'Used space on the disk of the data root', NODE_LABELS),
    diskTotalMib: metrics.gauge(
      'shoal_node_capacity_disk_bytes',
      'Size of the disk of the data root',
      NODE_LABELS,
    ),
  };
  const factors = [
    ['milliCpus', 1 / 1_000],
    ['milliCpusTotal', 1 / 1_000],
    ['memoryKib', 1_024],
    ['memoryTotalKib', 1_024],
    ['diskMib', MIB],
    ['diskTotalMib', MIB],
  ] as const;
  return {
    metrics: { restarts, ...gauges },
    fill({ view, load }) {
      for (const node of view.nodes.all()) {
        const labels = labelsOf(node);
        restarts.inc(load?.restarts.get(node.id) ?? 0, labels);
        for (const [field, factor] of factors) {
          const value = load?.samples.get(node.id)?.[field];
          if (value !== undefined) gauges[field].set(value * factor, labels);
        }
      }
    },
  };
}

function labelsOf({ id, description }: Node): Labels {
  return { node: description?.hostname || id, node_id: id };
}

/** Decodes no task. */
function countsByNode({ services, tasks }: StoreView): Record<'desired' | 'running', Map<NodeId, number>> {
  const [desired, running] = [new Map<NodeId, number>(), new Map<NodeId, number>()];
  for (const { id } of services.all())
    for (const task of tasks.lazyByService(id)) {
      const { nodeId, state } = task;
      if (nodeId === undefined || isTerminal(state)) continue;
      if (!isAskedToStop(task)) desired.set(nodeId, (desired.get(nodeId) ?? 0) + 1);
      if (state === TaskState.Running) running.set(nodeId, (running.get(nodeId) ?? 0) + 1);
    }
  return { desired, running };
}
