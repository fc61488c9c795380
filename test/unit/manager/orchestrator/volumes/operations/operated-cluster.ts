import { UsageCounters } from '#manager/leader/usage-counters.ts';
import { obstacleOf } from '#manager/orchestrator/volumes/operations/automatic.ts';
import {
  type OperationContext,
  outcomeOf,
  withStatus,
} from '#manager/orchestrator/volumes/operations/operation.ts';
import type { Started } from '#manager/orchestrator/volumes/operations/requests.ts';
import type { StoreView } from '#manager/store/view.ts';
import { assert } from '#proto/base/assert.ts';
import type { SecretOrConfigId, ServiceId } from '#proto/types/ids.ts';
import type { LabelMap, ServiceSpec } from '#proto/types/specs.ts';
import type { StoredPhase } from '#proto/types/volumes/phases.ts';
import { PHASES, withStoredPhase } from '#proto/types/volumes/phases.ts';
import type { OperationKind, OperationStatus, VolumeOutcome } from '#proto/types/volumes/volume.ts';
import { mount, ReportingCluster } from '../reporting-cluster.ts';

export const MINUTE_MS = 60_000;

export const REPOSITORY: LabelMap = {
  'shoal.backup.repository': '/backups',
  'shoal.backup.password-secret': 'password',
};

/** A cluster in which a test decides when nodes finish the phases of operations. */
export class OperatedCluster extends ReportingCluster {
  constructor() {
    super();
    const spec = { name: 'password', data: new TextEncoder().encode('secret') };
    this.commit([{ kind: 'putSecret', secret: { id: 'password' as SecretOrConfigId, spec } }]);
  }

  /** Creates the service `db` on node a, free to run anywhere. */
  database(volumes = ['data'], labels?: LabelMap, spec: Partial<ServiceSpec> = {}): ServiceId {
    for (const name of ['b', 'c']) this.node(name, { availability: 'pause' });
    const mounts = volumes.map((name) => mount(name, labels));
    const id = this.deploy('db', mounts, spec);
    for (const name of ['b', 'c']) this.node(name, { availability: 'active' });
    this.settle();
    return id;
  }

  /** From now on, nodes work on these phases until `answer` reports for them. */
  stall(...phases: StoredPhase[]): void {
    this.isStalled = ({ step }) => phases.includes(PHASES[step].stored);
  }

  answer(name: string, status: Partial<OperationStatus> = {}): void {
    this.changeVolume(name, ({ operation }) => {
      assert(operation !== undefined, `volume ${name} has an operation`);
      const { id: operationId, step } = withStoredPhase(operation);
      const full = { operationId, step, isDone: !status.error, copiedBytes: 0, totalBytes: 0, ...status };
      return { operation: withStatus(operation, full, this.nowMs) };
    });
    this.settle();
  }

  get context(): OperationContext {
    const { view, nowMs } = this;
    const usage = new UsageCounters((id, version) => view.revision(id, version));
    while (usage.countSome(view));
    return { nowMs, usage };
  }

  /** Commits a user's request, and lets the cluster settle. */
  request(begin: (view: StoreView, context: OperationContext) => Started): Started {
    const started = begin(this.view, this.context);
    this.commit(started.changes);
    this.settle();
    return started;
  }

  drain(name: string): void {
    this.node(name, { availability: 'drain' });
    this.settle();
  }

  lose(name: string): void {
    this.nodeState(name, 'down');
    this.settle();
  }

  /** Returns node, generation and state of a volume's data, and its operation, such as `a 1 ready, move copy b`. */
  describe(name: string): string {
    const { data, operation } = this.volume(name);
    const where = data === undefined ? 'no data' : `${data.nodeId} ${data.stamp.generation} ${data.state}`;
    return operation === undefined
      ? where
      : `${where}, ${operation.kind} ${PHASES[operation.step].stored} ${operation.nodeId}`;
  }

  outcomeOf(name: string, kind: OperationKind): VolumeOutcome | undefined {
    return outcomeOf(this.volume(name), kind);
  }

  obstacle(name: string): string {
    return obstacleOf(this.view, this.volume(name), this.context)?.reason ?? '';
  }
}
