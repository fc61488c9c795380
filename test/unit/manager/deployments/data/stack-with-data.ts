import { volumeReports } from '#manager/deployments/forecast/volumes.ts';
import { UsageCounters } from '#manager/leader/usage-counters.ts';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import type { OperationContext } from '#manager/orchestrator/volumes/operations/operation.ts';
import { put } from '#manager/orchestrator/volumes/operations/operation.ts';
import type { Started } from '#manager/orchestrator/volumes/operations/requests.ts';
import { beginBackup } from '#manager/orchestrator/volumes/operations/requests.ts';
import { beginRestore } from '#manager/orchestrator/volumes/operations/restores.ts';
import type { Change } from '#manager/store/changes.ts';
import type { StoreView } from '#manager/store/view.ts';
import type { NodeId, SecretOrConfigId } from '#proto/types/ids.ts';
import type { LabelMap, ServiceSpec } from '#proto/types/specs.ts';
import type { OperationKind, OperationStatus, Volume } from '#proto/types/volumes/volume.ts';
import { networkRow } from '../../leader/rows.ts';
import { REPOSITORY } from '../../orchestrator/volumes/operations/operated-cluster.ts';
import { mount } from '../../orchestrator/volumes/reporting-cluster.ts';
import type { Parts } from '../plan/simulated-stack.ts';
import { JOB, SimulatedStack, spec } from '../plan/simulated-stack.ts';

const NETWORK = networkRow('shared', {});

/** Returns a service as `shoal deploy` sends it. */
export function composed(image: string, { labels, task, ...parts }: Parts = {}): ServiceSpec {
  return spec(image, {
    ...parts,
    labels: { ...(!parts.mode && { 'shoal.names': 'compose' }), ...labels },
    task: { networks: [{ target: NETWORK.id }], ...task },
  });
}

export function database(labels: LabelMap = {}, volumes = ['data'], image = 'db:1'): ServiceSpec {
  const mounts = volumes.map((name) => mount(name, { ...REPOSITORY, ...labels }));
  return composed(image, { task: { container: { image, mounts } } });
}

export function job(image: string, parts: Parts = { after: 'db' }): ServiceSpec {
  return composed(image, { ...JOB, ...parts });
}

/** A stack whose nodes finish the operations on its volumes. The id of a backup is its time. */
export class StackWithData extends SimulatedStack {
  /** Operations of this kind make no progress. */
  stalled: OperationKind | undefined;
  /** What nodes add to their reports. */
  reported: Partial<OperationStatus> = {};

  constructor(...services: ServiceSpec[]) {
    super();
    const password = { name: 'password', data: new TextEncoder().encode('secret') };
    this.commit([
      { kind: 'putSecret', secret: { id: 'password' as SecretOrConfigId, spec: password } },
      { kind: 'putNetwork', network: NETWORK },
    ]);
    if (services.length > 0) this.deploy(services);
    this.advance(1_000);
  }

  override agentsStep(): boolean {
    const reports = volumeReports(this.view).flatMap((change) => this.#report(change));
    this.commit(reports);
    return super.agentsStep() || reports.length > 0;
  }

  #report(change: Change): Change[] {
    if (change.kind !== 'putVolume' || !change.volume.operation?.status) return [change];
    const { operation, lastBackup } = change.volume;
    if (operation.kind === this.stalled) return [];
    const id = operation.restoreFrom
      ? (operation.restoreFrom.backupId ?? lastBackup?.id ?? '0')
      : String(this.nowMs);
    const backup = ['backup', 'restore'].includes(operation.kind) && {
      backup: { id, atMs: Number(id), sizeBytes: 1 },
    };
    const status = { ...change.volume.operation.status, ...backup, ...this.reported };
    return [put({ ...change.volume, operation: { ...operation, status } })];
  }

  volume(name = 'data'): Volume {
    return this.view.volumes.get(name) as Volume;
  }

  request(begin: (view: StoreView, context: OperationContext) => Started): void {
    this.advance(1_000);
    const { view, nowMs } = this;
    const usage = new UsageCounters((id, version) => view.revision(id, version));
    while (usage.countSome(view));
    this.commit(begin(view, { nowMs, usage }).changes);
    this.advance(1_000);
  }

  backUp(): string {
    this.request((view, context) => beginBackup(view, 'data', context));
    return this.volume().lastBackup?.id ?? '';
  }

  restore(backupId: string): void {
    this.request((view, context) => beginRestore(view, { items: [{ volume: 'data', backupId }] }, context));
    const { data, copies } = this.volume();
    const folder = data ? { stamp: data.stamp } : {};
    this.commit([put({ ...this.volume(), copies: copies.map((copy) => ({ ...copy, folder })) })]);
  }

  undo(): void {
    const asides = [{ path: '/aside', generation: 1, sinceMs: this.nowMs }];
    this.commit([
      put({ ...this.volume(), copies: this.volume().copies.map((copy) => ({ ...copy, asides })) }),
    ]);
    this.request((view, context) =>
      beginRestore(view, { items: [{ volume: 'data', asidePath: '/aside' }] }, context),
    );
  }

  loseData(): void {
    this.advance(1_000);
    this.nodeState(this.volume().data?.nodeId as NodeId, 'down');
    this.advance(60_000);
  }

  /** The images of all tasks that a service has had, the oldest first. */
  runs(name = 'migrate'): string {
    return this.tasksOf(name)
      .toSorted((a, b) => a.createdAtMs - b.createdAtMs)
      .map((task) => this.imageOf(task))
      .join(' ');
  }

  /** The jobs that `shoal status` shows as due. */
  due(): string[] {
    return findProblems(this).flatMap(({ kind, subject }) =>
      kind === 'job-due' ? subject.name.slice(5) : [],
    );
  }
}
