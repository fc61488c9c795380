import type { Clock } from '#proto/base/clock.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import type { Log } from '#proto/base/log.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { RequestCounts, ServiceRequests } from '#proto/types/ingress/measured-requests.ts';
import { bucketLimitMs } from '#proto/types/ingress/measured-requests.ts';
import { isJob } from '#proto/types/specs.ts';
import type { MeasuredLoads } from '../../dispatcher/measured-loads.ts';
import type { RequestHistory } from '../../dispatcher/requests/request-history.ts';
import { taskEndOf } from '../../orchestrator/explain/task-ends.ts';
import type { EventBatch, Store, StoreView } from '../../store/view.ts';
import type { Frames } from './frames.ts';
import { type Measurements, measureAll } from './measure.ts';
import { RollUp, type Sample, type Subject } from './sample.ts';

export interface RecorderModules extends Measurements {
  readonly store: Pick<Store, 'view' | 'subscribe'>;
  readonly loads: Measurements['loads'] & Pick<MeasuredLoads, 'isComplete'>;
  readonly requests: Measurements['requests'] & Pick<RequestHistory, 'onMeasured'>;
  readonly frames: Pick<Frames, 'put'>;
  readonly clock: Clock;
  readonly log: Log;
}

/** The leader's newest measurement. Keys are the ids of services and nodes. */
export interface CurrentLoad {
  readonly atMs: number;
  readonly samples: ReadonlyMap<string, Sample>;
  /** Since this manager became the leader; absent for none. */
  readonly restarts: ReadonlyMap<string, number>;
}

/** The interval of the agents' measurements. */
const EVERY_MS = 10_000;
/** The longest wait of a new leader. After a longer pause, as in a frozen daemon, most of the time was not measured. */
const COVERED_MS_MAX = 40_000;

/** The requests and restarts of some time, by the id of the service or node. */
class Counts {
  readonly requests = new Map<string, RequestTally>();
  readonly restarts = new Map<string, number>();
}

/** The measurements of the minute that has not been stored yet. */
class OpenMinute {
  seconds = 0;
  readonly sums = new Map<string, { readonly subject: Subject; readonly sum: RollUp }>();
  /** For the percentile, which cannot be combined from samples. */
  readonly requests = new Map<string, RequestTally>();
}

/** Adds up the nodes' measurements for one term of the leader, and stores a frame for each minute. */
export class Recorder {
  current: CurrentLoad | undefined;
  readonly #modules: RecorderModules;
  readonly #restarts = new Map<string, number>();
  #counts = new Counts();
  #minute = new OpenMinute();
  #measuredMs = 0;

  constructor(modules: RecorderModules) {
    this.#modules = modules;
  }

  /** Records until the signal aborts, and then stores the part of the last minute. */
  async run(signal: AbortSignal): Promise<void> {
    const { store, requests, clock, log } = this.#modules;
    using stack = new DisposableStack();
    stack.defer(store.subscribe((batch) => this.#countRestarts(batch)));
    stack.defer(requests.onMeasured((nodeId, services) => this.#countRequests(nodeId, services)));
    this.#measuredMs = clock.monotonicMs();
    const minuteNow = (): number => Math.floor(clock.wallMs() / MINUTE_MS);
    for (let at = minuteNow(), isOver = false; !isOver;) {
      await clock.sleep(EVERY_MS - (clock.wallMs() % EVERY_MS), signal).catch(() => undefined);
      isOver = signal.aborted;
      if (!isOver)
        await this.#measure().catch((err: unknown) => log.warn('cannot add up the load, retrying', { err }));
      if (!isOver && at === minuteNow()) continue;
      await this.#store(at);
      at = minuteNow();
    }
  }

  async #measure(): Promise<void> {
    const { store, clock } = this.#modules;
    const view = store.view();
    const seconds = Math.round(Math.min(COVERED_MS_MAX, clock.monotonicMs() - this.#measuredMs) / 1_000);
    // Timers may fire a moment early. Counts wait for the next measurement.
    if (seconds < EVERY_MS / 2_000 || !this.#hasHeardAll(view)) return;
    const counts = this.#counts;
    this.#counts = new Counts();
    this.#measuredMs = clock.monotonicMs();
    const samples = new Map<string, Sample>();
    for (const { subject, sample: used } of await measureAll(view, this.#modules)) {
      const { id } = subject;
      const sample = {
        ...{ ...used, seconds, milliCpusMax: used.milliCpus, memoryKibMax: used.memoryKib },
        ...{ restarts: counts.restarts.get(id) ?? 0, ...counts.requests.get(id)?.sample() },
      };
      samples.set(id, sample);
      this.#minute.sums.set(id, {
        subject,
        sum: (this.#minute.sums.get(id)?.sum ?? new RollUp()).add(sample),
      });
    }
    this.#minute.seconds += seconds;
    this.current = { atMs: clock.wallMs(), samples, restarts: this.#restarts };
  }

  /** Until a new leader has heard all nodes, its sums would look like a fall of the load. */
  #hasHeardAll({ nodes }: StoreView): boolean {
    const { loads } = this.#modules;
    if (loads.isComplete || this.current !== undefined) return true;
    return [...nodes.all()].every(({ id, status }) => status.state === 'down' || loads.machineOf(id));
  }

  async #store(at: number): Promise<void> {
    const { seconds, sums, requests } = this.#minute;
    if (seconds === 0) return;
    this.#minute = new OpenMinute();
    const entries = Array.from(sums.values(), ({ subject, sum }) => ({
      subject,
      sample: { ...sum.sample(), latencyP95Us: requests.get(subject.id)?.sample().latencyP95Us },
    }));
    await this.#modules.frames.put({ minutes: 1, at, seconds }, entries).catch((err: unknown) => {
      this.#modules.log.warn('cannot store a minute of the history of load', { err });
    });
  }

  #countRequests(nodeId: NodeId, services: readonly ServiceRequests[]): void {
    for (const { serviceId, tasks } of services)
      for (const tallies of [this.#counts.requests, this.#minute.requests])
        for (const id of [serviceId, nodeId]) {
          const tally = tallies.getOrInsertComputed(id, () => new RequestTally());
          for (const counts of tasks) tally.add(counts);
        }
  }

  #countRestarts({ events }: EventBatch): void {
    for (const event of events) {
      if (event.row === undefined) this.#restarts.delete(event.id);
      const end = taskEndOf(event);
      const service = end && this.#modules.store.view().services.get(end.task.serviceId);
      if (!end || !service || (end.action === 'complete' && isJob(service.spec.mode))) continue;
      for (const counts of [this.#counts.restarts, this.#restarts])
        for (const id of [service.id, end.task.nodeId]) if (id) counts.set(id, (counts.get(id) ?? 0) + 1);
    }
  }
}

/** Adds up requests, with their latencies. */
class RequestTally {
  #requests = 0;
  #errors = 0;
  readonly #latencies: number[] = [];

  add({ requests, serverErrors, latencies }: RequestCounts): void {
    this.#requests += requests;
    this.#errors += serverErrors;
    latencies.forEach((count, bucket) => {
      this.#latencies[bucket] = (this.#latencies[bucket] ?? 0) + count;
    });
  }

  sample(): Sample {
    const counts = { requests: this.#requests, errors: this.#errors };
    const answers = this.#latencies.reduce((sum, count) => sum + count, 0);
    if (answers === 0) return counts;
    const totalMs = this.#latencies.reduce(
      (sum, count, bucket) => sum + count * bucketLimitMs(bucket - 0.5),
      0,
    );
    let faster = 0;
    const p95 = this.#latencies.findIndex((count) => {
      faster += count;
      return faster >= 0.95 * answers;
    });
    return { ...counts, latencyUs: (1_000 * totalMs) / answers, latencyP95Us: 1_000 * bucketLimitMs(p95) };
  }
}
