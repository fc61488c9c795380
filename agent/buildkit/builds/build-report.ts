import type { Written } from '#proto/dockerfile/instructions.ts';
import type { BuildReport, InstructionReport, PlannedInstruction } from '../../core/build/report.ts';
import type { BuildRecord } from './build-record.ts';
import type { Vertex } from './vertex.ts';

/** Shows the instructions of a build to its client. */
export class VertexReport implements BuildReport {
  readonly #build: BuildRecord;
  readonly #platform: string | undefined;
  readonly #vertices = new Map<number, Vertex>();
  /** The instruction that failed first, with its vertex. */
  failure:
    | { readonly error: unknown; readonly instruction: PlannedInstruction; readonly digest: string }
    | undefined;
  /** The instruction that failed first. */
  failed: Written | undefined;

  /** `platform` distinguishes the instructions of a build for several platforms. */
  constructor(build: BuildRecord, platform?: string) {
    this.#build = build;
    this.#platform = platform;
  }

  planned(instructions: readonly PlannedInstruction[]): void {
    for (const instruction of instructions) this.#vertexOf(instruction).announce();
  }

  begin(instruction: PlannedInstruction): Promise<InstructionReport> {
    const vertex = this.#vertexOf(instruction).begin();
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
        this.failure ??= { error, instruction, digest: vertex.digest };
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

  #vertexOf(instruction: PlannedInstruction): Vertex {
    const known = this.#vertices.get(instruction.id);
    if (known) return known;
    const inputs = instruction.inputs.flatMap((id) => this.#vertices.get(id)?.digest ?? []);
    const vertex = this.#build.vertex({
      name: instructionName(instruction, this.#platform),
      inputs,
      key: `${instruction.id} ${this.#platform ?? ''}`,
    });
    this.#vertices.set(instruction.id, vertex);
    return vertex;
  }
}

/** Returns the name of an instruction as BuildKit's clients know it: `[linux/arm64 stage-1 2/5] RUN make`. */
function instructionName({ stage, number, total, text }: PlannedInstruction, platform?: string): string {
  const place = [platform, stage, `${number}/${total}`].filter((part) => part !== undefined);
  return `[${place.join(' ')}] ${text}`;
}
