import type { Clock } from '#proto/base/clock.ts';
import type { Metrics } from '#proto/base/metrics.ts';
import { ConditionKind, conditionsOf } from '#proto/types/conditions.ts';
import { TaskState, taskStateName } from '#proto/types/states.ts';
import { dataFolderOf } from '#proto/types/volumes/rules.ts';
import type { Consensus } from '../../consensus/consensus.ts';
import { observeCertificates } from '../../ingress/certificates/metrics.ts';
import type { Store } from '../../store/view.ts';

export interface ClusterMetricsModules {
  readonly store: Pick<Store, 'view'> & { readonly clock: Pick<Clock, 'wallMs'> };
  readonly consensus: Pick<Consensus, 'leadership'>;
  readonly metrics: Metrics;
}

const NODE_STATES = ['unknown', 'down', 'ready', 'disconnected'] as const;

/**
 * Exports cluster metrics under the names of Docker's managers. They are computed at each scrape. After dispose the
 * node reports that it is not a manager.
 */
export function observeCluster({ store, consensus, metrics }: ClusterMetricsModules): Disposable {
  const leader = metrics.gauge('swarm_manager_leader', 'Indicates if this manager node is a leader');
  const manager = metrics.gauge('swarm_node_manager', 'Whether this node is a manager or not');
  const nodes = metrics.gauge('swarm_manager_nodes', 'The number of nodes', ['state']);
  const tasks = metrics.gauge(
    'swarm_manager_tasks_total',
    'The number of tasks in the cluster object store',
    ['state'],
  );
  const services = metrics.gauge(
    'swarm_manager_services_total',
    'The number of services in the cluster object store',
  );
  const networks = metrics.gauge(
    'swarm_manager_networks_total',
    'The number of networks in the cluster object store',
  );
  const setConditions = conditionsGauge(metrics);
  const volumes = observeVolumes({ store, clock: store.clock, metrics });
  const certificates = observeCertificates({ store, clock: store.clock, metrics });
  const end = metrics.onScrape(() => {
    const view = store.view();
    setConditions([...view.nodes.all()].flatMap(conditionsOf).map(({ kind }) => kind));
    leader.set(consensus.leadership().leading ? 1 : 0);
    manager.set(1);
    services.set(view.services.size);
    networks.set(view.networks.size);
    const byNodeState = counted([...view.nodes.all()].map(({ status }) => status.state));
    for (const state of NODE_STATES) nodes.set(byNodeState.get(state) ?? 0, { state });
    const byTaskState = view.tasks.countByState();
    for (const state of Object.values(TaskState)) {
      tasks.set(byTaskState.get(state) ?? 0, { state: taskStateName(state) });
    }
  });
  return {
    [Symbol.dispose]() {
      end();
      volumes[Symbol.dispose]();
      certificates[Symbol.dispose]();
      setConditions([]);
      leader.set(0);
      manager.set(0);
    },
  };
}

/** Returns a function that sets the node count of each condition kind, and resets kinds that are no longer reported to 0. */
function conditionsGauge(metrics: Metrics): (kinds: readonly string[]) => void {
  const gauge = metrics.gauge('shoal_cluster_node_conditions', 'Nodes that report a condition', ['kind']);
  let shown = new Set<string>(Object.values(ConditionKind));
  return (kinds) => {
    const counts = counted(kinds);
    shown = shown.union(counts);
    for (const kind of shown) gauge.set(counts.get(kind) ?? 0, { kind });
  };
}

function counted(items: readonly string[]): Map<string, number> {
  const counts = new Map<string, number>();
  for (const item of items) counts.set(item, (counts.get(item) ?? 0) + 1);
  return counts;
}

export interface VolumeMetricsModules {
  readonly store: Pick<Store, 'view'>;
  readonly clock: Pick<Clock, 'wallMs'>;
  readonly metrics: Metrics;
}

/** Exports the metrics of the volumes that tasks follow. They are computed at each scrape, and end with the dispose. */
export function observeVolumes({ store, clock, metrics }: VolumeMetricsModules): Disposable {
  const size = metrics.gauge('shoal_volume_size_bytes', 'Size of the data of a volume', ['volume']);
  const backupAge = metrics.gauge(
    'shoal_volume_backup_age_seconds',
    'Time since the last successful backup of a volume; absent before the first',
    ['volume'],
  );
  const standbyAge = metrics.gauge(
    'shoal_volume_standby_age_seconds',
    'Age of the standby copy of a volume; absent without one',
    ['volume'],
  );
  const pause = metrics.gauge(
    'shoal_volume_standby_pause_seconds',
    'How long the last standby copy of a volume has paused its tasks',
    ['volume'],
  );
  const failures = metrics.gauge(
    'shoal_volume_operation_failures',
    'Operations of one kind on a volume, such as backups, that have failed in a row',
    ['volume', 'kind'],
  );
  const reset = (): void => {
    for (const gauge of [size, backupAge, standbyAge, pause, failures]) gauge.reset?.();
  };
  const end = metrics.onScrape(() => {
    reset();
    for (const row of store.view().volumes.all()) {
      const { id: volume, data, lastBackup, standby, outcomes } = row;
      if (data === undefined) continue;
      const sizeBytes = dataFolderOf(row)?.sizeBytes;
      if (sizeBytes !== undefined) size.set(sizeBytes, { volume });
      if (lastBackup && !lastBackup.isMissing)
        backupAge.set(Math.max(0, clock.wallMs() - lastBackup.atMs) / 1_000, { volume });
      if (standby) standbyAge.set(Math.max(0, clock.wallMs() - standby.atMs) / 1_000, { volume });
      if (standby) pause.set((standby.pauseMs ?? 0) / 1_000, { volume });
      for (const outcome of outcomes) failures.set(outcome.failures, { volume, kind: outcome.kind });
    }
  });
  return {
    [Symbol.dispose]() {
      end();
      reset();
    },
  };
}
