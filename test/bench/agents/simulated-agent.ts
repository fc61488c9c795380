import { hash } from 'node:crypto';
import { Managers } from '#agent/session/managers.ts';
import { Session } from '#agent/session/session.ts';
import { systemClock } from '#proto/base/clock.ts';
import { nullLog } from '#proto/base/log.ts';
import { systemRandom } from '#proto/base/random.ts';
import { openDialer } from '#proto/rpc/client.ts';
import { HeldIdentity } from '#proto/rpc/identity.ts';
import type { TlsIdentity } from '#proto/rpc/types.ts';
import type { AssignedTask, NodeAssignments } from '#proto/types/assignments.ts';
import type { TaskId } from '#proto/types/ids.ts';
import { meshContainerAddress } from '#proto/types/mesh.ts';
import type { NodeDescription, TaskStatus } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { engineVersionOf, SHOAL_VERSION } from '#proto/types/version.ts';
import { type JoinRequest, slotKey } from './protocol.ts';

/** What the agents of one process have done together. */
export class Totals {
  running = 0;
  started = 0;
  /** Wall time at which the newest task of a slot arrived, by `slotKey`. */
  readonly assignedAtMs = new Map<string, number>();
}

/**
 * The session of a real agent, with a certificate and a connection of its own, but without containers and kernel. Tasks start and
 * stop, and versions of the data plane are applied, as soon as the assignments allow it.
 */
export class SimulatedAgent {
  readonly session: Session;
  readonly #totals: Totals;
  readonly #statuses = new Map<TaskId, TaskStatus>();
  #tasks: NodeAssignments['tasks'] | undefined;
  #meshSlots = 0;
  #isLost = false;

  constructor(number: number, identity: TlsIdentity, request: JoinRequest, totals: Totals) {
    const managers = request.managers.map((addr) => ({ addr }));
    this.#totals = totals;
    this.session = new Session(descriptionOf(number, request.hasAddresses), {
      dialer: openDialer({ keepaliveMs: request.heartbeatMs }, { identity: new HeldIdentity(identity) }),
      managers: new Managers(managers, { random: systemRandom, write: () => Promise.resolve() }),
      clock: systemClock,
      random: systemRandom,
      log: nullLog,
      consumer: { onAssigned: (assigned) => this.#apply(assigned) },
      statuses: () => this.#statuses,
      onCluster: () => undefined,
      onCertificateFailure: () => undefined,
      localAddr: () => undefined,
    });
  }

  /** Announces the node's departure, so that it is down without a wait for missed heartbeats. Its tasks no longer count. */
  lose(): void {
    this.#isLost = true;
    for (const { state } of this.#statuses.values()) if (state === TaskState.Running) this.#totals.running--;
    void this.session.goodbye('lost by the benchmark');
  }

  #apply(assigned: NodeAssignments): void {
    if (this.#isLost) return;
    if (assigned.tasks !== this.#tasks) {
      this.#tasks = assigned.tasks;
      for (const task of assigned.tasks.values()) this.#advance(task, assigned);
      for (const [id, { state }] of this.#statuses) {
        if (assigned.tasks.has(id)) continue;
        if (state === TaskState.Running) this.#totals.running--;
        this.#statuses.delete(id);
      }
    }
    this.session.setAppliedVersion(assigned.version);
  }

  #advance(task: AssignedTask, assigned: NodeAssignments): void {
    const before = this.#statuses.get(task.id);
    const state = nextState(task, before?.state);
    if (state === before?.state) return;
    const atMs = Date.now();
    if (before === undefined) this.#totals.assignedAtMs.set(slotKey(task.serviceId, task.slot), atMs);
    if (before?.state === TaskState.Running) this.#totals.running--;
    const started = state === TaskState.Running ? this.#start(task, assigned, atMs) : {};
    const status = { ...before, ...started, state, atMs, message: 'simulated' };
    this.#statuses.set(task.id, status);
    this.session.report(task.id, status);
  }

  #start(task: AssignedTask, { self, services }: NodeAssignments, atMs: number): Partial<TaskStatus> {
    this.#totals.running++;
    this.#totals.started++;
    const started = { startedAtMs: atMs, container: { id: hash('sha256', task.id), pid: 1_000 } };
    if ((services.get(task.serviceId)?.endpoint.ports.length ?? 0) === 0) return started;
    return { ...started, meshAddr: meshContainerAddress(self.meshPool, self.meshIndex, ++this.#meshSlots) };
  }
}

/** A running task stops only when it is released, that is when no node balances to it. */
function nextState({ desired, released }: AssignedTask, state: TaskState | undefined): TaskState {
  if (desired <= TaskState.Running) return desired;
  return state === TaskState.Running && !released ? state : TaskState.Shutdown;
}

/** The addresses are on loopback, so that nothing that a manager sends to a simulated node leaves its network namespace. */
function descriptionOf(number: number, hasAddresses: boolean): NodeDescription {
  const addr = `127.1.${Math.floor(number / 250)}.${1 + (number % 250)}`;
  return {
    hostname: `simulated-${number}`,
    platform: { architecture: 'x86_64', os: 'linux' },
    resources: { nanoCpus: 64e9, memoryBytes: 256 * 2 ** 30 },
    engine: { version: engineVersionOf(SHOAL_VERSION) },
    peerAddr: hasAddresses ? `${addr}:7947` : '',
    dataPathAddr: hasAddresses ? addr : '',
  };
}
