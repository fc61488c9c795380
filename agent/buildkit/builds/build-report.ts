import type { Written } from '#proto/dockerfile/instructions.ts';
import type { BuildReport, BuildStep, StepReport } from '../../core/build/report.ts';
import type { BuildRecord } from './build-record.ts';
import type { Vertex } from './vertex.ts';

/** Shows the steps of a build to its client. */
export class VertexReport implements BuildReport {
  readonly #build: BuildRecord;
  readonly #platform: string | undefined;
  readonly #vertices = new Map<number, Vertex>();
  /** The step that failed first, with its vertex. */
  failure: { readonly error: unknown; readonly step: BuildStep; readonly digest: string } | undefined;
  /** The instruction that failed first. */
  failed: Written | undefined;

  /** `platform` distinguishes the steps of a build for several platforms. */
  constructor(build: BuildRecord, platform?: string) {
    this.#build = build;
    this.#platform = platform;
  }

  planned(steps: readonly BuildStep[]): void {
    for (const step of steps) this.#vertexOf(step).announce();
  }

  begin(step: BuildStep): Promise<StepReport> {
    const vertex = this.#vertexOf(step).begin();
    const done = Promise.resolve();
    return Promise.resolve({
      cached: () => {
        vertex.cached();
        return done;
      },
      output: (stream, text) => {
        vertex.print(stream === 'stdout' ? 1 : 2, text);
        return done;
      },
      note: () => done,
      progress: vertex.transfer,
      completed: () => {
        vertex.end();
        return done;
      },
      failed: (error) => {
        this.failure ??= { error, step, digest: vertex.digest };
        vertex.end(this.#build.signal.aborted ? new Error('context canceled') : error);
        return done;
      },
    });
  }

  failedAt(instruction: Written): void {
    this.failed ??= instruction;
  }

  warning(text: string, line?: number): Promise<void> {
    const [vertex = ''] = [...this.#vertices.values()].map(({ digest }) => digest);
    const ranges = line === undefined ? [] : [{ start: { line }, end: { line } }];
    this.#build.log.add({ warnings: [{ vertex, level: 1, short: Buffer.from(text), ranges }] });
    return Promise.resolve();
  }

  #vertexOf(step: BuildStep): Vertex {
    const known = this.#vertices.get(step.id);
    if (known) return known;
    const inputs = step.inputs.flatMap((id) => this.#vertices.get(id)?.digest ?? []);
    const vertex = this.#build.vertex({
      name: stepName(step, this.#platform),
      inputs,
      key: `${step.id} ${this.#platform ?? ''}`,
    });
    this.#vertices.set(step.id, vertex);
    return vertex;
  }
}

/** Returns the name of a step as BuildKit's clients know it: `[linux/arm64 stage-1 2/5] RUN make`. */
function stepName({ stage, number, total, text }: BuildStep, platform?: string): string {
  const place = [platform, stage, `${number}/${total}`].filter((part) => part !== undefined);
  return `[${place.join(' ')}] ${text}`;
}
