import { backoffMs } from '#proto/base/backoff.ts';
import type { Clock } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Random } from '#proto/base/random.ts';
import { ALL_PROJECTS } from '#proto/types/access/rights.ts';
import type { FoundLine } from '#proto/types/log-search.ts';
import type { KeptLogs } from '../core/logs/kept/kept-logs.ts';
import type { LogQuery } from '../core/logs/kept/search/search.ts';
import type { Stamp } from '../core/logs/kept/stamps.ts';
import { stampOfMs } from '../core/logs/kept/stamps.ts';
import { attributesOf, hostAttributes, type Origin, SCOPE } from './attributes.ts';
import { type Batch, Delivery, type DeliveryModules } from './delivery.ts';

export interface LogExportOpts extends Origin {
  /** When the export of logs was turned on. */
  readonly sinceMs: number;
}

export interface LogExportModules extends DeliveryModules {
  readonly keptLogs: Pick<KeptLogs, 'search'>;
  /** Values that outlive the daemon. */
  readonly facts: { get(key: string): unknown; put(key: string, value: unknown): void };
  readonly clock: Clock;
  readonly random: Random;
}

/** A position belongs to one period in which the export was on. */
interface PositionFact extends StoredPosition {
  readonly turnedOnMs: number;
}

const POSITION_FACT = 'logExport';
/** A daemon that is killed sends the lines of this time again. */
const STORE_AFTER_MS = 1_000;
const BACKOFF = { firstMs: 1_000, maxMs: 30_000 };
const DECODER = new TextDecoder();

/** Sends the output of this node's tasks. The logs on disk are the queue: only one batch is in memory. */
export class LogExport {
  readonly #opts: LogExportOpts;
  readonly #modules: LogExportModules;
  readonly #delivery: Delivery;
  readonly #position: LogPosition;
  #cancelStore: (() => void) | undefined;

  constructor(opts: LogExportOpts, modules: LogExportModules) {
    const { sinceMs } = opts;
    const fact = modules.facts.get(POSITION_FACT) as PositionFact | undefined;
    this.#opts = opts;
    this.#modules = modules;
    this.#delivery = new Delivery('logs', modules);
    this.#position = new LogPosition(fact?.turnedOnMs === sinceMs ? fact : { sinceMs, marks: [] });
  }

  /** Runs until the signal aborts. Never rejects. */
  async run(signal: AbortSignal): Promise<void> {
    using delivery = this.#delivery;
    const pause = async (error: unknown): Promise<void> => {
      signal.throwIfAborted();
      delivery.noteFailure({ reason: 'the logs cannot be read', detail: messageOf(error) });
      await this.#modules.clock.sleep(BACKOFF.maxMs, signal);
    };
    while (!signal.aborted)
      await this.#follow(signal)
        .catch(pause)
        .catch(() => undefined);
    if (this.#cancelStore) this.#store();
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { keptLogs, clock } = this.#modules;
    const isUnsent = this.#position.unsentFilter();
    for await (const records of keptLogs.search(this.#query(), signal)) {
      const lines = records
        .filter(({ data }) => data.length > 0)
        .map(({ data }) => JSON.parse(DECODER.decode(data)) as FoundLine)
        .filter(isUnsent);
      if (lines.length === 0) continue;
      await this.#deliver(logBatch(lines, this.#opts), signal);
      this.#position.advance(lines, clock.wallMs());
      this.#cancelStore ??= clock.timer(STORE_AFTER_MS, () => this.#store());
    }
  }

  /** The rights leave out the tasks that this machine ran in another cluster. */
  #query(): LogQuery {
    const { nodeId, hostname } = this.#opts;
    return {
      ...{ names: [], follow: true, node: hostname },
      sinceNs: BigInt(this.#position.stored.sinceMs) * 1_000_000n,
      rights: { nodeId, projects: [ALL_PROJECTS], allowedServices: [], deniedServices: [] },
    };
  }

  async #deliver(batch: Batch, signal: AbortSignal): Promise<void> {
    const { clock, random } = this.#modules;
    for (let attempt = 0; ; attempt++) {
      const answer = await this.#delivery.send(batch, signal);
      if (answer.kind !== 'failed') return;
      await clock.sleep(Math.max(answer.waitMs, backoffMs(BACKOFF, attempt, random)), signal);
    }
  }

  #store(): void {
    const { facts, log } = this.#modules;
    this.#cancelStore?.();
    this.#cancelStore = undefined;
    try {
      facts.put(POSITION_FACT, { ...this.#position.stored, turnedOnMs: this.#opts.sinceMs });
    } catch (err) {
      log.debug('cannot store the position of the export: a restart repeats lines', { err });
    }
  }
}

/** Returns an ExportLogsServiceRequest with one resource for each task. */
function logBatch(lines: readonly FoundLine[], origin: Origin): Batch {
  const resourceLogs = [...Map.groupBy(lines, ({ task }) => task).values()].map((ofTask) => {
    const { service, stack, project, task } = ofTask[0] as FoundLine;
    const attributes = attributesOf({
      ...{ 'service.name': service, 'service.instance.id': task },
      ...{ 'shoal.stack': stack, 'shoal.project': project, ...hostAttributes(origin) },
    });
    return { resource: { attributes }, scopeLogs: [{ scope: SCOPE, logRecords: ofTask.map(logRecord) }] };
  });
  return { payload: { resourceLogs }, count: lines.length };
}

function logRecord({ time, stream, text }: FoundLine): object {
  const [seconds = '', nanoseconds = ''] = time.split(/[.Z]/);
  const timeUnixNano = `${Date.parse(`${seconds}Z`) / 1_000}${nanoseconds}`;
  return {
    ...{ timeUnixNano, observedTimeUnixNano: timeUnixNano },
    body: { stringValue: text },
    attributes: attributesOf({ 'log.iostream': stream }),
  };
}

type Line = Pick<FoundLine, 'task' | 'time'>;

/** The last sent line of a task: its time, and how many of the task's sent lines have that time. */
interface Mark {
  readonly at: Stamp;
  readonly count: number;
}

export interface StoredPosition {
  /** All older lines were sent. */
  readonly sinceMs: number;
  /** By task, for the lines from `sinceMs` on. */
  readonly marks: readonly (readonly [string, Mark])[];
}

/** A line may reach its file this much later than newer lines of other tasks. */
const LATE_MS_MAX = 5_000;

/** Tells which lines were sent. A time alone cannot, because lines share times, and only those of one task are in order. */
export class LogPosition {
  #sinceMs: number;
  readonly #marks: Map<string, Mark>;

  constructor({ sinceMs, marks }: StoredPosition) {
    this.#sinceMs = sinceMs;
    this.#marks = new Map(marks);
  }

  get stored(): StoredPosition {
    return { sinceMs: this.#sinceMs, marks: [...this.#marks] };
  }

  /** Returns a filter for a search that begins at `sinceMs`. It must see each line once, in order. */
  unsentFilter(): (line: Line) => boolean {
    const left = new Map(this.#marks);
    return (line) => {
      const mark = left.get(line.task);
      if (mark === undefined) return true;
      const at = stampOf(line);
      if (at === mark.at) left.set(line.task, { at, count: mark.count - 1 });
      if (at > mark.at || (at === mark.at && mark.count === 1)) left.delete(line.task);
      return at > mark.at;
    };
  }

  /** Records lines as sent. */
  advance(lines: readonly Line[], nowMs: number): void {
    for (const line of lines) {
      const [at, mark] = [stampOf(line), this.#marks.get(line.task)];
      this.#marks.set(line.task, { at, count: mark?.at === at ? mark.count + 1 : 1 });
    }
    const lastMs = Date.parse(lines.at(-1)?.time ?? '') || 0;
    // After the clock was set back, the position must not stay ahead of new lines.
    const limitMs = Math.floor(nowMs);
    this.#sinceMs = Math.min(Math.max(this.#sinceMs, Math.min(lastMs, limitMs) - LATE_MS_MAX), limitMs);
    const since = stampOfMs(this.#sinceMs);
    for (const [task, { at }] of this.#marks) if (at < since) this.#marks.delete(task);
  }
}

function stampOf({ time }: Line): Stamp {
  return time.slice(0, -'Z'.length);
}
