import { shortId } from '#proto/image/digest.ts';
import type { StoredImage } from '../image/image-table.ts';
import type { BuildOutput } from './output.ts';
import type { BuildReport, BuildStep, StepReport } from './report.ts';

/** Reports a build as the text of Docker's classic builder: `Step 2/5 : RUN make`. */
export class ClassicReport implements BuildReport {
  readonly #output: BuildOutput;
  #total = 0;
  #current = 0;

  constructor(output: BuildOutput) {
    this.#output = output;
  }

  planned(steps: readonly BuildStep[]): void {
    this.#total = steps.length;
  }

  async begin(step: BuildStep): Promise<StepReport> {
    const output = this.#output;
    this.#current += 1;
    await output.text(`Step ${this.#current}/${this.#total} : ${step.text}\n`);
    return {
      cached: () => output.text(' ---> Using cache\n'),
      output: (stream, text) => (stream === 'stdout' ? output.text(text) : output.errorText(text)),
      note: (text) => output.text(text),
      progress: output.progress,
      completed: (image) => this.#completed(step, image),
      failed: () => Promise.resolve(),
    };
  }

  warning(text: string): Promise<void> {
    return this.#output.errorText(`${text}\n`);
  }

  async #completed({ number, total }: BuildStep, image: StoredImage | undefined): Promise<void> {
    await this.#output.text(` ---> ${shortId(image?.id ?? '')}\n`);
    if (number === total && image) await this.#output.built(image.id);
  }
}
