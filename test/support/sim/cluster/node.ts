import { MockExecutor } from '#agent/exec/mock/mock-executor.ts';
import type { KnownManager } from '#agent/session/managers.ts';
import type { LeaseKeeper } from '#agent/volumes/lease-keeper.ts';
import type { Leases } from '#agent/volumes/leases.ts';
import type { NodeVolumes } from '#agent/volumes/node-volumes.ts';
import type { TaskRecord } from '#agent/worker/worker.ts';
import type { Conditions } from '#proto/base/conditions.ts';
import type { NetworkState, NodeAssignments } from '#proto/types/assignments.ts';
import type { Absence } from '#proto/types/conditions.ts';
import type { NodeId, TaskId } from '#proto/types/ids.ts';
import { descriptionOf } from '#test/support/store-changes.ts';
import { MemoryDisk } from '#test/support/volumes/memory-disk.ts';
import type { SimDatabases } from '../databases/machine.ts';
import type { SimManager } from '../group/manager.ts';
import { type Owner, type SimTime, SkewedClock } from '../time.ts';
import { SimKernel } from '../volumes/kernel.ts';

/** Exit code of processes that end with their machine. */
const KILLED = 137;

/** The machine of a node: its containers and its disk. They outlive the daemon. */
export class SimNode {
  readonly name: string;
  readonly id: NodeId;
  /** Its manager's machine; undefined for a worker. */
  readonly raft: SimManager | undefined;
  readonly executor: MockExecutor;
  readonly records = new Map<TaskId, TaskRecord>();
  readonly disk = new MemoryDisk();
  readonly kernel: SimKernel;
  /** Present if its volumes hold databases, which the ledger does not follow. */
  databases: SimDatabases | undefined;
  managers: readonly KnownManager[] = [];
  /** Its address for packets of containers. A daemon reports the one that the machine has at its start. */
  address: string;
  /** The data plane of its kernel. */
  dataPlane: NetworkState | undefined;
  /** The assignments that its agent received last. */
  assigned: NodeAssignments | undefined;
  isOff = false;
  /** Counts the losses of power. */
  boots = 0;
  /** The leases of its last daemon, which other nodes ask. */
  leases: Leases | undefined;
  /** Its lease keeper, which outlives the daemon. */
  keeper: { readonly owner: Owner; readonly leases: LeaseKeeper } | undefined;
  /** The running daemon. */
  daemon: Owner | undefined;
  /** The volumes of its last daemon, which the targets of moves ask. */
  volumes: NodeVolumes | undefined;
  /** The conditions of its last daemon. */
  conditions: Conditions | undefined;
  announce: ((absence: Absence) => Promise<void>) | undefined;
  /** Its daemon has ended in good order, whether or not a manager has heard of it. */
  hasAnnounced = false;
  hasDeadDisk = false;

  constructor(name: string, raft: SimManager | undefined, time: SimTime) {
    this.name = name;
    this.raft = raft;
    this.kernel = new SimKernel(time);
    this.address = `10.90.${raft === undefined ? 1 : 0}.${name.replace(/\D/g, '')}`;
    this.id = raft?.nodeId ?? (`node-${name}` as NodeId);
    const clock = new SkewedClock(1, time, { heldUntilMs: 0, gone: false });
    this.executor = new MockExecutor(descriptionOf(name), { clock });
  }

  /** Address in the simulated network. */
  get machine(): string {
    return this.raft?.raftAddr ?? `${this.name}:1`;
  }

  /** Address of its manager for agents. */
  get controlAddr(): string | undefined {
    return this.raft?.identity.controlAddr;
  }

  /** The daemon and the containers go on, but nothing is written to volumes. */
  loseDisk(): void {
    this.hasDeadDisk = true;
    this.conditions?.set('DiskReadOnly', 'the data root cannot be written');
  }

  requireDisk(): void {
    if (this.hasDeadDisk) throw new Error('input/output error');
  }

  endKeeper(): void {
    if (this.keeper !== undefined) this.keeper.owner.gone = true;
    this.keeper = undefined;
  }

  losePower(): void {
    this.endKeeper();
    this.databases?.losePower();
    this.isOff = true;
    this.boots += 1;
    this.executor.endAll({ code: KILLED });
    this.dataPlane = undefined;
  }
}
