import { backoffMs } from '#proto/base/backoff.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import { type Random, randomInt } from '#proto/base/random.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import type { MeasuredLoad } from '#proto/gen/shoal.ts';
import { NotLeaderError } from '#proto/rpc/status.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { NodeId, ServiceId, TaskId } from '#proto/types/ids.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import type { Service, TaskStatus } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { isTerminal } from '#proto/types/states.ts';
import type { Consensus } from '../consensus/consensus.ts';
import type { StoreClock } from '../store/store-clock.ts';
import type { EventBatch, Store } from '../store/view.ts';
import { LeaderContact } from './leader-contact.ts';
import type { LivenessClock } from './liveness-clock.ts';
import { type ManagerReport, reportToWire } from './manager-report.ts';
import { type Departure, PendingReport } from './pending-report.ts';
import { pacingFor } from './plan/pacing.ts';
import type { Sessions } from './sessions.ts';

/** The leader's answer to a manager's report. */
export interface LeaderReply {
  /** Store version that contains everything reported. */
  readonly version: number;
  /** The leader does not know the nodes of this manager: report all of them. */
  readonly resend: boolean;
}

export interface ReporterModules {
  readonly nodeId: NodeId;
  readonly store: Pick<Store, 'view' | 'subscribe'>;
  readonly consensus: Pick<Consensus, 'leadership' | 'onLeadership'>;
  readonly dialer: RpcDialer;
  readonly sessions: Sessions;
  /** Receives the reports while this manager leads. */
  readonly leaderReports: { receive(report: ManagerReport): Promise<LeaderReply> };
  readonly periodMs: () => number;
  readonly livenessClock: LivenessClock;
  readonly clock: Clock;
  readonly storeClock?: Pick<StoreClock, 'follow'>;
  readonly random: Random;
  readonly log: Log;
}

/** Reports per heartbeat period. The leader drops a manager that is silent for a whole period. */
const REPORTS_PER_PERIOD = 5;
/** Caps the report interval if the heartbeat period is long, because reports also carry loads, measured every 10 s. */
const REPORT_MS_MAX = 2_000;
/** Limit of the random `process` number: large enough that a restarted manager does not draw the same number. */
const PROCESS_MAX = 2 ** 32 - 1;
const RETRY = { firstMs: 50, maxMs: 2_000 };

/**
 * Reports to the leader what this manager receives from its agents. One report at a time; what arrives meanwhile is merged into
 * the next one. The leader may be this manager itself.
 */
export class Reporter implements AsyncDisposable {
  readonly contact: LeaderContact;
  readonly #modules: ReporterModules;
  readonly #pending: PendingReport;
  readonly #wake = new WakeSignal();
  readonly #stopping = new AbortController();
  readonly #unfollow: (() => void)[];
  readonly #running: Promise<void>;
  /** Aborts when the leader changes. */
  #leadership = new AbortController();
  #wakeScheduled = false;

  constructor(modules: ReporterModules) {
    this.#modules = modules;
    this.contact = new LeaderContact({ ...modules, reportMs: () => this.#pauseMs() });
    this.#pending = new PendingReport({
      managerId: modules.nodeId,
      process: 1 + randomInt(modules.random, PROCESS_MAX),
      sessions: modules.sessions,
      storeVersion: () => modules.store.view().version,
      nowMs: () => modules.livenessClock.nowMs(),
    });
    this.#unfollow = [
      modules.store.subscribe((batch) => this.#applied(batch)),
      modules.consensus.onLeadership(() => this.#leaderChanged()),
    ];
    this.#pending.resendAll();
    this.#running = this.#run(this.#stopping.signal);
  }

  /** Reports a node that began a session or sent a new description. */
  changed(nodeId: NodeId): void {
    this.#pending.changed(nodeId);
    this.#wakeSoon();
  }

  departed(nodeId: NodeId, departure: Departure): void {
    this.#pending.departed(nodeId, departure);
    this.#wakeSoon();
  }

  /** Reports task statuses of a node. `stored` is called once they are in the log. */
  deliver(nodeId: NodeId, reports: Iterable<readonly [TaskId, TaskStatus]>, stored: () => void): void {
    this.#pending.deliver(nodeId, reports, stored);
    this.#wakeSoon();
  }

  /** Sends a node's load measurement with the next report. */
  measured(nodeId: NodeId, load: MeasuredLoad): void {
    this.#pending.measured(nodeId, load);
  }

  measuredRequests(nodeId: NodeId, requests: Uint8Array): void {
    this.#pending.measuredRequests(nodeId, requests);
  }

  /** Reports at once that a request waits for a service. */
  wakeService(serviceId: ServiceId): void {
    this.#pending.wakeService(serviceId);
    this.#wakeSoon();
  }

  appliedVersionChanged(nodeId: NodeId): void {
    this.#pending.appliedVersionChanged(nodeId);
    this.#wakeSoon();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const unfollow of this.#unfollow) unfollow();
    this.#stopping.abort(new Error('stopping'));
    await this.#running;
  }

  /** Wakes the loop once the current turn of the event loop is over, so that one report holds everything from that turn. */
  #wakeSoon(): void {
    if (this.#wakeScheduled) return;
    this.#wakeScheduled = true;
    setImmediate(() => {
      this.#wakeScheduled = false;
      if (this.#pending.any) this.#wake.up();
    });
  }

  /**
   * Triggers a report of applied versions when the leader waits for them: for a stopping task, which it releases once no
   * node balances to the task; for the order of a certificate, whose challenge the ingress nodes must answer; and for the
   * verdict on changed routes.
   */
  #applied(batch: EventBatch): void {
    for (const event of batch.events) {
      if (event.table === 'certificate' && event.row?.order !== undefined) {
        this.#pending.awaitVersion(event.row.version);
        this.#wakeSoon();
      }
      if (event.table === 'service' && event.row && event.previous)
        this.#awaitRoutes(event.previous, event.row);
      if (event.table !== 'task' || event.row === undefined) continue;
      const { leavingVersion, released, status } = event.row;
      if (leavingVersion === undefined || released || isTerminal(status.state)) continue;
      this.#pending.awaitVersion(leavingVersion);
      this.#wakeSoon();
    }
  }

  #awaitRoutes(before: Service, { spec, specVersion }: Service): void {
    if (sameValue(routesOf(before.spec), routesOf(spec))) return;
    this.#pending.awaitVersion(specVersion);
    this.#wakeSoon();
  }

  #leaderChanged(): void {
    this.#leadership.abort(new Error('the leader has changed'));
    this.#leadership = new AbortController();
    this.#pending.resendAll();
    this.#wake.up();
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { clock, random, log } = this.#modules;
    for (let attempt = 0; !signal.aborted;) {
      const sameLeader = AbortSignal.any([signal, this.#leadership.signal]);
      const batch = this.#pending.take();
      const sentAtMs = clock.monotonicMs();
      try {
        const { resend, version } = await this.#send(batch.report, sameLeader);
        this.contact.replied(version);
        for (const [, { stored }] of batch.deliveries) for (const done of stored) done();
        if (resend) this.#pending.resendAll();
        attempt = 0;
        await this.#untilNextReport(sentAtMs, signal).catch(() => undefined);
      } catch (error) {
        this.#pending.failed(batch);
        log.debug('cannot report to the leader, retrying', { err: error });
        await clock.sleep(backoffMs(RETRY, attempt, random), sameLeader).catch(() => undefined);
        attempt += 1;
      }
    }
  }

  async #untilNextReport(sentAtMs: number, signal: AbortSignal): Promise<void> {
    const { clock, store } = this.#modules;
    const pauseMs = this.#pauseMs();
    if (!this.#pending.any) await this.#wake.within(pauseMs, clock, signal);
    const { reportGapMs } = pacingFor(store.view().nodes.size);
    const leftMs = sentAtMs + Math.min(reportGapMs, pauseMs) - clock.monotonicMs();
    if (leftMs > 0) await clock.sleep(leftMs, signal);
  }

  #pauseMs(): number {
    return Math.min(this.#modules.periodMs() / REPORTS_PER_PERIOD, REPORT_MS_MAX);
  }

  async #send(report: ManagerReport, signal: AbortSignal): Promise<LeaderReply> {
    const { consensus, dialer, leaderReports, nodeId, clock, storeClock } = this.#modules;
    const { leading, leader } = consensus.leadership();
    if (leading) return await leaderReports.receive(report);
    if (leader === undefined || leader.nodeId === nodeId) throw new NotLeaderError(undefined);
    const client = dialer.client('LeaderReports', leader.controlAddr, 'manager');
    const askedAtMs = clock.monotonicMs();
    const reply = await client.report(reportToWire(report), { signal });
    if (!consensus.leadership().leading) storeClock?.follow(reply.storeTimeMs, askedAtMs);
    return reply;
  }
}
