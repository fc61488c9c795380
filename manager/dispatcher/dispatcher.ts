import type { Clock } from '#proto/base/clock.ts';
import { invalid, refused, ShoalError } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { Log } from '#proto/base/log.ts';
import type { Metrics } from '#proto/base/metrics.ts';
import type { Random } from '#proto/base/random.ts';
import { LATE, unlessLate } from '#proto/base/wake.ts';
import { nodeDescription } from '#proto/convert/node.ts';
import { taskStatus } from '#proto/convert/task.ts';
import type {
  AgentMessage,
  AgentMessageHello,
  AgentMessageReports,
  ManagerMessage,
  MeasuredLoad,
  StandbyReply,
} from '#proto/gen/shoal.ts';
import type { EncodableMessage } from '#proto/rpc/codec.ts';
import type { CallInfo, Implementation } from '#proto/rpc/types.ts';
import { type NodeId, newId, type ServiceId, type TaskId } from '#proto/types/ids.ts';
import { isIngressNode } from '#proto/types/ingress/nodes.ts';
import type { NodeDescription, TaskStatus } from '#proto/types/objects.ts';
import { releaseOf, whyNoNeighbour } from '#proto/types/version.ts';
import type { EventBatch, Store } from '../store/view.ts';
import { AgentSession } from './agent-session.ts';
import { clusterInfoFor, clusterInfoTouched } from './cluster-info.ts';
import type { LivenessClock } from './liveness-clock.ts';
import { DataPlaneRows } from './plan/data-plane.ts';
import { Resumptions } from './plan/resume.ts';
import { type ChangedRow, changedRows } from './plan/touched.ts';
import type { Reporter } from './reporter.ts';
import type { Sessions } from './sessions.ts';
import { SharedBarrier } from './shared-barrier.ts';
import { WakeQueue } from './wake-queue.ts';

export interface DispatcherModules {
  readonly store: Pick<Store, 'view' | 'subscribe' | 'readBarrier'>;
  readonly clock: Clock;
  readonly livenessClock: LivenessClock;
  readonly random: Random;
  readonly log: Log;
  readonly metrics: Metrics;
  readonly sessions: Sessions;
  /** Reports to the leader what agents send. */
  readonly reporter: Pick<
    Reporter,
    | 'changed'
    | 'departed'
    | 'deliver'
    | 'measured'
    | 'measuredRequests'
    | 'wakeService'
    | 'appliedVersionChanged'
    | 'contact'
  >;
  /** Returns the heartbeat period of agents. */
  readonly periodMs: () => number;
}

const SWEEP_MS = 1_000;
/** How long a new session waits for a read barrier. After that it starts from the local store, which may be stale. */
const BARRIER_MS_MAX = 2_000;
const HELLO_MS_MAX = 10_000;
const TEXT_CHARS_MAX = 1_024;
/** Size limit of a node's encoded load measurements: twice the most that agents send. */
const LOAD_BYTES_MAX = 256 * 1024;
/** The same for its requests: enough for 10,000 services. A larger measurement is dropped. */
const REQUESTS_BYTES_MAX = 512 * 1024;

/** The Dispatcher RPC service of one manager: sends assignments to the agents connected to it, and receives their reports. */
export class Dispatcher implements Implementation<'Dispatcher'>, AsyncDisposable {
  readonly #modules: DispatcherModules;
  readonly #barrier: SharedBarrier;
  readonly #unsubscribe: () => void;
  #cancelSweep: () => void = () => undefined;
  readonly #wakeQueue: WakeQueue;
  readonly #dataPlane: DataPlaneRows;
  readonly #resumptions: Resumptions;
  #stopped = false;
  #canServe = true;

  constructor(modules: DispatcherModules) {
    this.#modules = modules;
    this.#barrier = new SharedBarrier(modules.store, modules.clock);
    this.#wakeQueue = new WakeQueue(modules.clock);
    this.#dataPlane = new DataPlaneRows(modules.store.view());
    this.#resumptions = new Resumptions(modules.store.view().version);
    this.#unsubscribe = modules.store.subscribe((batch) => this.#applied(batch));
    const gauge = modules.metrics.gauge(
      'shoal_dispatcher_sessions',
      'Agents that have their session with this manager',
    );
    modules.metrics.onScrape(() => gauge.set(this.#modules.sessions.size));
    this.#scheduleSweep();
  }

  async *session(
    requests: AsyncIterable<AgentMessage>,
    call: CallInfo,
  ): AsyncGenerator<EncodableMessage<ManagerMessage>> {
    const messages = requests[Symbol.asyncIterator]();
    const session = await this.#open(messages, call);
    void this.#receiveAll(session, messages);
    try {
      yield* session.messages(call.signal);
    } finally {
      this.#close(session);
    }
  }

  /** Tells an agent that is searching for another manager whether this manager can serve it. */
  async standby(): Promise<EncodableMessage<StandbyReply>> {
    return { cannotServe: this.#modules.reporter.contact.reasonToAvoid() ?? '' };
  }

  /** Ends every session, so that the agents connect to other managers. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped = true;
    this.#unsubscribe();
    this.#cancelSweep();
    this.#wakeQueue[Symbol.dispose]();
    for (const session of [...this.#modules.sessions.all()]) {
      session.end(new ShoalError('UNAVAILABLE', 'this manager is stopping'));
    }
  }

  async #open(messages: AsyncIterator<AgentMessage>, call: CallInfo): Promise<AgentSession> {
    const nodeId = call.peer?.nodeId;
    if (nodeId === undefined) throw new ShoalError('UNAUTHENTICATED', 'a session needs a certificate');
    const { description, known } = await this.#hello(messages);
    this.#checkRelease(description);
    const isCurrent = await this.#barrier.pass(BARRIER_MS_MAX);
    call.signal.throwIfAborted();
    if (this.#stopped) throw new ShoalError('UNAVAILABLE', 'this manager is stopping');
    this.#checkMember(nodeId);
    const opts = {
      sessionId: newId<'session'>(this.#modules.random),
      nodeId,
      addr: nodeAddr(call.peerAddr, description),
      periodMs: this.#modules.periodMs(),
      epoch: this.#modules.store.view().cluster?.epoch ?? 0,
      beganMs: this.#modules.livenessClock.nowMs(),
    };
    const session: AgentSession = new AgentSession(opts, description, {
      source: () => ({ view: this.#modules.store.view(), dataPlane: this.#dataPlane }),
      clusterInfo: (id) => clusterInfoFor(this.#modules.store.view(), id),
      networksChanged: (was, is) => this.#modules.sessions.move(session, was, is),
      appliedVersionChanged: () => this.#modules.reporter.appliedVersionChanged(nodeId),
    });
    this.#modules.sessions
      .add(session)
      ?.end(new ShoalError('CANCELLED', 'the node has started another session'));
    const sent = known && this.#resumptions.of(this.#modules.store.view(), nodeId, known);
    if (sent) session.resume(sent);
    // Complete assignments can have 10,000 rows, and must not delay the welcome of other agents.
    else this.#wakeQueue.paced(session);
    const { reporter } = this.#modules;
    session.setCannotServe(isCurrent ? reporter.contact.reasonToLeave() : reporter.contact.reasonToAvoid());
    reporter.changed(nodeId);
    this.#modules.log.info('agent session started', {
      node: nodeId,
      hostname: description.hostname,
      addr: opts.addr,
      resumed: Boolean(sent),
    });
    return session;
  }

  /** The code is none that tells a node that it was removed. */
  #checkRelease({ hostname, engine }: NodeDescription): void {
    const why = whyNoNeighbour(`node ${hostname}`, releaseOf(engine.version));
    if (why !== undefined) throw refused(why);
  }

  async #hello(
    messages: AsyncIterator<AgentMessage>,
  ): Promise<Omit<AgentMessageHello, 'description'> & { description: NodeDescription }> {
    const first = await unlessLate(messages.next(), HELLO_MS_MAX, this.#modules.clock);
    if (first === LATE) throw new ShoalError('DEADLINE_EXCEEDED', 'the agent sent no hello in time');
    const hello = first.done ? undefined : first.value.hello;
    if (!hello?.description)
      throw invalid('the first message of a session must be a hello with a description');
    return { ...hello, description: nodeDescription.fromWire(hello.description) };
  }

  #checkMember(nodeId: NodeId): void {
    if (this.#modules.store.view().nodes.get(nodeId) !== undefined) return;
    throw new ShoalError('FORBIDDEN', `node ${nodeId} is not part of the swarm`);
  }

  /**
   * Receives messages until the agent closes its stream. A failure ends the session. After a goodbye message, the session
   * ends once the leader has been told of the node's departure.
   */
  async #receiveAll(session: AgentSession, messages: AsyncIterator<AgentMessage>): Promise<void> {
    let isLeaving = false;
    try {
      for (let next = await messages.next(); !next.done; next = await messages.next()) {
        isLeaving ||= Boolean(next.value.goodbye);
        this.#receive(session, next.value);
      }
      if (!isLeaving) session.end();
    } catch (error) {
      session.end(error instanceof ShoalError ? error : new ShoalError('INTERNAL', 'the session failed'));
    }
  }

  #receive(session: AgentSession, message: AgentMessage): void {
    const { reporter, livenessClock } = this.#modules;
    const { nodeId } = session.opts;
    session.heardMs = livenessClock.nowMs();
    if (message.hello?.description) {
      session.description = nodeDescription.fromWire(message.hello.description);
      reporter.changed(nodeId);
    }
    this.#receiveMeasurements(nodeId, message);
    if (message.networkReady) {
      session.acknowledge(message.networkReady.version);
      reporter.appliedVersionChanged(nodeId);
    }
    if (message.reports) this.#receiveReports(session, message.reports);
    if (message.goodbye) {
      this.#modules.log.info('agent announced its departure', {
        node: nodeId,
        hostname: this.#hostnameOf(nodeId),
        reason: message.goodbye.reason,
      });
      if (!this.#modules.sessions.remove(session)) return session.end();
      reporter.departed(nodeId, { gone: message.goodbye.reason, heardMs: session.heardMs });
      // This manager may run on the departing node, and stop when the session ends. So wait until the leader has the report.
      reporter.deliver(nodeId, [], () => session.end());
    }
  }

  #receiveMeasurements(nodeId: NodeId, { heartbeat, wake }: AgentMessage): void {
    const { reporter, store } = this.#modules;
    if (heartbeat?.load) reporter.measured(nodeId, ownLoad(heartbeat.load));
    const requests = heartbeat?.requests;
    if (!requests && !wake) return;
    const { nodes, cluster, services } = store.view();
    const node = nodes.get(nodeId);
    if (node === undefined || !isIngressNode(node, cluster)) return;
    if (requests && requests.length <= REQUESTS_BYTES_MAX)
      reporter.measuredRequests(nodeId, new Uint8Array(requests));
    for (const id of (wake?.serviceIds ?? []) as ServiceId[])
      if (services.get(id) !== undefined) reporter.wakeService(id);
  }

  #receiveReports(session: AgentSession, { serial, reports }: AgentMessageReports): void {
    const statuses = reports.flatMap(({ taskId, status }) =>
      status ? [[taskId as TaskId, taskStatus.fromWire(status)] as const] : [],
    );
    session.reportsReceived();
    this.#modules.reporter.deliver(session.opts.nodeId, statuses.map(bounded), () =>
      session.reportsStored(serial),
    );
  }

  #hostnameOf(id: NodeId): string | undefined {
    return this.#modules.store.view().nodes.get(id)?.description?.hostname;
  }

  #close(session: AgentSession): void {
    if (!this.#modules.sessions.remove(session)) return;
    const { reporter, livenessClock, log } = this.#modules;
    const { heardMs, opts } = session;
    log.info('agent session ended', {
      node: opts.nodeId,
      hostname: this.#hostnameOf(opts.nodeId),
      silentMs: livenessClock.nowMs() - heardMs,
    });
    reporter.departed(opts.nodeId, { heardMs });
  }

  #applied(batch: EventBatch): void {
    const view = this.#modules.store.view();
    const rows = changedRows(batch, view);
    this.#dataPlane.update(view, rows);
    this.#resumptions.record(view, rows);
    const byScope = Map.groupBy(rows, ({ scope }) => (scope.kind === 'all' ? scope.kind : scope.id));
    for (const some of byScope.values()) this.#touch(some, batch.version);
    const affected = clusterInfoTouched(batch);
    const sessions =
      affected === 'all'
        ? this.#modules.sessions.all()
        : affected.map((id) => this.#modules.sessions.get(id));
    for (const session of sessions) {
      session?.clusterInfoChanged();
      if (session) this.#wakeQueue.urgent(session);
    }
    for (const event of batch.events) {
      if (event.table === 'node' && event.row === undefined) this.#removed(event.id as NodeId);
    }
  }

  /**
   * Marks the rows as changed in the sessions of their scope, and queues those sessions. All rows must have the same scope.
   */
  #touch(rows: readonly ChangedRow[], version: number): void {
    const isUrgent = rows.some((row) => row.isUrgent);
    for (const session of this.#modules.sessions.in((rows[0] as ChangedRow).scope)) {
      session.touch(rows, version);
      this.#modules.reporter.appliedVersionChanged(session.opts.nodeId);
      if (isUrgent) this.#wakeQueue.urgent(session);
      else this.#wakeQueue.paced(session);
    }
  }

  #removed(nodeId: NodeId): void {
    const session = this.#modules.sessions.get(nodeId);
    if (session === undefined) return;
    this.#modules.sessions.remove(session);
    session.end(new ShoalError('FORBIDDEN', `node ${nodeId} is not part of the swarm`));
  }

  #scheduleSweep(): void {
    this.#cancelSweep = this.#modules.clock.timer(SWEEP_MS, () => {
      this.#sweep();
      this.#releaseAgents();
      this.#scheduleSweep();
    });
  }

  /** Tells the agents to switch to another manager while this manager cannot serve them. */
  #releaseAgents(): void {
    const { reporter, sessions, log } = this.#modules;
    const reason = reporter.contact.reasonToLeave();
    const hasChanged = this.#canServe !== (reason === undefined);
    this.#canServe = reason === undefined;
    if (hasChanged && reason !== undefined) log.warn('this manager cannot serve its agents', { reason });
    else if (hasChanged) log.info('this manager serves agents again');
    for (const session of sessions.all()) session.setCannotServe(reason);
  }

  /** Ends the sessions of agents whose heartbeats stopped, or that must send them more often now. */
  #sweep(): void {
    const nowMs = this.#modules.livenessClock.nowMs();
    const periodMs = this.#modules.periodMs();
    for (const session of [...this.#modules.sessions.all()]) {
      // An agent learns the period when its session begins, so its silence says nothing by a shorter one.
      const isOutdated = session.opts.periodMs > periodMs;
      if (isOutdated) session.heardMs = nowMs;
      else if (nowMs - session.heardMs < periodMs * LIMITS.heartbeatMissesMax) continue;
      this.#close(session);
      session.end(
        new ShoalError('UNAVAILABLE', isOutdated ? 'the heartbeat period has changed' : 'heartbeat failure'),
      );
    }
  }
}

/** Copies the encoded task loads, so that they do not retain the whole message buffer. Drops them if they are too large. */
function ownLoad(load: MeasuredLoad): MeasuredLoad {
  const { tasks } = load;
  return { ...load, tasks: tasks.length > LOAD_BYTES_MAX ? new Uint8Array() : new Uint8Array(tasks) };
}

/** Truncates the texts of a status, so that a long error message of a task does not fill the log. */
function bounded([taskId, status]: readonly [TaskId, TaskStatus]): readonly [TaskId, TaskStatus] {
  const { message, error } = status;
  const cut = error === undefined ? {} : { error: error.slice(0, TEXT_CHARS_MAX) };
  return [taskId, { ...status, message: message.slice(0, TEXT_CHARS_MAX), ...cut }];
}

/** Returns the address from which the node connects; for a node on this machine its data-path address. */
function nodeAddr(peerAddr: string, description: NodeDescription): string {
  const host = peerAddr.slice(0, peerAddr.lastIndexOf(':')).replace(/^\[|\]$/g, '');
  const local = host === '::1' || host.startsWith('127.');
  return local && description.dataPathAddr !== '' ? description.dataPathAddr : host;
}
