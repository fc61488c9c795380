import { volumeReports } from '#manager/deployments/forecast/volumes.ts';
import { mountsOf } from '#manager/orchestrator/volumes/bindings.ts';
import { rowOf } from '#manager/orchestrator/volumes/records.ts';
import { assert } from '#proto/base/assert.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import type { LabelMap, Mount, ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { engineVersionOf } from '#proto/types/version.ts';
import type { Volume, VolumeFolder, VolumeOperation } from '#proto/types/volumes/volume.ts';
import { isActive } from '#scheduler/slots.ts';
import { nodeRow } from '../../leader/rows.ts';
import { SimulatedCluster } from '../../leader/simulated-cluster.ts';

export function mount(source: string, labels?: LabelMap): Mount {
  return { type: 'volume', source, target: `/${source}`, ...(labels && { volume: { labels } }) };
}

/** A simulated cluster with the nodes a, b and c, which stamp their folders and finish each phase of an operation. */
export class ReportingCluster extends SimulatedCluster {
  /** The largest number of tasks that have run with one volume on one node at the same time. */
  writersMax = 0;
  /** Whether a node leaves the current phase of an operation unfinished. */
  isStalled: (operation: VolumeOperation) => boolean = () => false;

  constructor() {
    super();
    for (const name of ['a', 'b', 'c']) this.node(name);
    this.invariant = (view) => {
      const folders = [...view.tasks.all()]
        .filter(({ status }) => status.state === TaskState.Starting || status.state === TaskState.Running)
        .flatMap((task) => mountsOf(view, task).map(({ source }) => `${task.nodeId} ${source}`));
      for (const same of Map.groupBy(folders, String).values())
        this.writersMax = Math.max(this.writersMax, same.length);
    };
  }

  override agentsStep(): boolean {
    const reports = volumeReports(this.view).filter((change) => {
      const operation = change.kind === 'putVolume' ? change.volume.operation : undefined;
      return operation === undefined || !this.isStalled(operation);
    });
    this.commit(reports);
    return super.agentsStep() || reports.length > 0;
  }

  /** Creates or updates a service with these mounts, and lets the cluster settle. */
  deploy(
    name: string,
    mounts: readonly Mount[],
    spec: Partial<ServiceSpec> & { readonly on?: string } = {},
  ): ServiceId {
    const { on, ...rest } = spec;
    const placement = on === undefined ? {} : { placement: { constraints: [`node.hostname==${on}`] } };
    const id = this.service(name, {
      ...rest,
      task: { container: { image: `${name}:1`, mounts }, ...placement },
    });
    this.settle();
    return id;
  }

  volume(name: string): Volume {
    const volume = this.view.volumes.get(name);
    assert(volume !== undefined, `no volume ${name}`);
    return volume;
  }

  changeVolume(name: string, change: (volume: Volume) => Partial<Volume>): void {
    const known = this.view.volumes.get(name);
    const times = { version: 0, createdAtMs: 0, updatedAtMs: 0 };
    const volume = known ?? { id: name, users: [], copies: [], outcomes: [], ...times };
    this.commit([{ kind: 'putVolume', volume: rowOf({ ...volume, ...change(volume) }) }]);
  }

  /** Reports a node's folder; null for none. */
  folder(name: string, node: string, folder: VolumeFolder | null = {}): void {
    const own = folder === null ? [] : [{ nodeId: node as NodeId, folder, asides: [] }];
    this.changeVolume(name, ({ copies }) => ({
      copies: [...copies.filter(({ nodeId }) => nodeId !== node), ...own],
    }));
  }

  /** Sets the release of a node, and makes it a manager if `isManager` is true. */
  release(name: string, release: string, isManager = false): void {
    const { description } = nodeRow(name);
    assert(description !== undefined, 'the node is described');
    const engine = { version: engineVersionOf(release) };
    this.node(name, isManager ? { role: 'manager' } : {}, { description: { ...description, engine } });
  }

  /** Leaves a volume as in the state of release 0.3.0: `act` runs while no task follows it, and then it has no row. */
  withoutRecords<Result>(name: string, act: () => Result): Result {
    this.folder(name, 'c', { labels: { 'shoal.volume.follow': 'false' } });
    const result = act();
    this.commit([{ kind: 'delete', table: 'volume', id: name }]);
    return result;
  }

  /** Ends the running task of a service with an error, and waits for its restart. */
  crash(id: ServiceId): void {
    this.report(this.running(id)[0] as Task, { state: TaskState.Failed });
    this.advance(600_000);
  }

  /** The reason for which the newest active task of a service waits. */
  reason(id: ServiceId): string {
    return this.tasks(id).find((task) => isActive(task) && task.nodeId === undefined)?.status.error ?? '';
  }
}
