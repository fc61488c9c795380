import { createHash } from 'node:crypto';
import type { Clock } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { BuildInput } from '#proto/rpc/h2/buildkit-codec.ts';
import { type Progress, WARNING } from '../../core/image/progress.ts';
import type { StatusLog } from './status-log.ts';

export type Timestamp = BuildInput<'Timestamp'>;

export function timestampOf(ms: number): Timestamp {
  return { seconds: Math.floor(ms / 1000), nanos: Math.floor((ms % 1000) * 1e6) };
}

/** Matches the status texts with which image pulls and pushes report a finished transfer. */
const FINAL_STATUS = /complete|exists|up to date|^pushed|^mounted|^(digest|status):/i;
/** Time between two updates of one progress line. */
const PROGRESS_PERIOD_MS = 100;

export interface VertexOpts {
  readonly name: string;
  readonly inputs?: readonly string[];
  /** Distinguishes vertices of the same name in one build. */
  readonly key?: string;
}

/** One line of a client's build display: an instruction, or work of the daemon such as loading the build context. */
export class Vertex {
  readonly digest: string;
  readonly #log: StatusLog;
  readonly #clock: Clock;
  readonly #fields: BuildInput<'Vertex'>;
  readonly #lines = new Map<string, { started: Timestamp; sentAtMs: number }>();
  #started: Timestamp | undefined;
  #isCached = false;

  /** `ref`, the build id, goes into the digest, because clients merge vertices of different builds with equal digests. */
  constructor(
    ref: string,
    { name, inputs = [], key = '' }: VertexOpts,
    modules: { log: StatusLog; clock: Clock },
  ) {
    this.digest = `sha256:${createHash('sha256').update(`${ref}\n${key}\n${name}`).digest('hex')}`;
    this.#log = modules.log;
    this.#clock = modules.clock;
    this.#fields = { digest: this.digest, name, inputs };
  }

  /** Shows the line as waiting. */
  announce(): void {
    this.#log.add({ vertexes: [this.#fields] });
  }

  begin(): this {
    this.#started = this.#now();
    this.#log.add({ vertexes: [{ ...this.#fields, started: this.#started }] });
    return this;
  }

  cached(): void {
    this.#isCached = true;
  }

  print(stream: 1 | 2, text: string): void {
    this.#log.print(this.digest, stream, text, this.#now());
  }

  /** Updates a line below the vertex, such as `transferring context:`. */
  progress(id: string, current: number, opts: { total?: number | undefined; isDone?: boolean } = {}): void {
    const nowMs = this.#clock.wallMs();
    const line = this.#lines.getOrInsertComputed(id, () => ({ started: this.#now(), sentAtMs: 0 }));
    if (!opts.isDone && nowMs - line.sentAtMs < PROGRESS_PERIOD_MS) return;
    line.sentAtMs = nowMs;
    const timestamp = this.#now();
    const { total = 0 } = opts;
    const times = { timestamp, started: line.started, ...(opts.isDone && { completed: timestamp }) };
    this.#log.add({ statuses: [{ id, vertex: this.digest, current, total, ...times }] });
  }

  /** Shows the progress of an image pull or a download. */
  readonly transfer = ({ id, status, current = 0, total }: Progress): void => {
    if (status.startsWith(WARNING)) this.print(2, `${status}\n`);
    const isDone = FINAL_STATUS.test(status);
    if (id !== undefined)
      this.progress(id, isDone && total !== undefined ? total : current, { total, isDone });
  };

  /** Ends the line; with an error, it is shown as failed, or as cancelled if the error ends in `context canceled`. */
  end(error?: unknown): void {
    const failure = error === undefined ? {} : { error: messageOf(error) };
    const started = this.#started ?? this.#now();
    const cached = this.#isCached;
    this.#log.add({ vertexes: [{ ...this.#fields, started, completed: this.#now(), cached, ...failure }] });
  }

  #now(): Timestamp {
    return timestampOf(this.#clock.wallMs());
  }
}
