import type { Clock } from '#proto/base/clock.ts';
import type { BuildMessages } from '#proto/rpc/h2/buildkit-codec.ts';
import { CANCELED } from '#proto/rpc/h2/status.ts';
import type { RegistryAuth } from '../../core/engine.ts';
import { StatusLog } from './status-log.ts';
import { Vertex, type VertexOpts } from './vertex.ts';

/** The state that the calls of one build share. They name the build by its ref. */
export class BuildRecord {
  readonly ref: string;
  readonly log: StatusLog;
  readonly createdAtMs: number;
  /** The frontend's options, for the history. */
  options: Readonly<Record<string, string>> = {};
  /** The context, if it is the body of the request that started the build. */
  upload: AsyncGenerator<Uint8Array> | undefined;
  /** Credentials by registry that came with that request. Those of the client's session take precedence. */
  auths: Readonly<Record<string, RegistryAuth>> = {};
  /** True after the client's first call to the gateway for this build. */
  isDirected = false;
  readonly #clock: Clock;
  readonly #cancelled = new AbortController();
  /** The request of Control.Solve, which may arrive after other calls. */
  readonly request = Promise.withResolvers<BuildMessages['SolveRequest']>();
  /** The result that the client chose for export. */
  readonly returned = Promise.withResolvers<BuildMessages['ReturnRequest']>();

  constructor(ref: string, { clock }: { readonly clock: Clock }) {
    this.ref = ref;
    this.#clock = clock;
    this.log = new StatusLog({ clock });
    this.createdAtMs = clock.wallMs();
    for (const { promise } of [this.request, this.returned]) promise.catch(() => undefined);
  }

  /** Aborts when the client cancels the build or disconnects. */
  get signal(): AbortSignal {
    return this.#cancelled.signal;
  }

  cancel(): void {
    this.#cancelled.abort(CANCELED);
    this.request.reject(CANCELED);
    this.returned.reject(CANCELED);
  }

  vertex(opts: VertexOpts): Vertex {
    return new Vertex(this.ref, opts, { log: this.log, clock: this.#clock });
  }

  /** Shows a warning as a line in the client's progress display. */
  warn(text: string): void {
    this.vertex({ name: `WARNING: ${text}` })
      .begin()
      .end();
  }

  /** Runs `work` and shows it as a vertex (one line) in the client's progress display. */
  async show<T>(name: string, work: (vertex: Vertex) => Promise<T>): Promise<T> {
    const vertex = this.vertex({ name }).begin();
    try {
      const result = await work(vertex);
      vertex.end();
      return result;
    } catch (error) {
      vertex.end(this.signal.aborted ? this.signal.reason : error);
      throw error;
    }
  }
}
