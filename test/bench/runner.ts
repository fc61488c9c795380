import type { Bench, FigureValues, Subject } from './subject.ts';

export interface RunOpts {
  readonly runs: number;
  /** Names of the slices to run; all if empty. */
  readonly slices: readonly string[];
}

export interface RunModules {
  readonly ours: Subject;
  readonly theirs: Subject;
  /** Called after each step. */
  readonly say: (step: string) => void;
  /** Called with the result before anything is stopped, because stopping can fail. */
  readonly report: (outcome: Outcome) => void;
  /** Waits for an idle machine; resolves with false if it is still busy after a while. */
  readonly untilQuiet: (signal: AbortSignal) => Promise<boolean>;
  readonly signal: AbortSignal;
}

/** Result of a benchmark. */
export interface Outcome {
  readonly figures: ReadonlyMap<string, FigureValues>;
  /** Number of slices that began on a busy machine. */
  readonly noisy: number;
  readonly slices: number;
}

const START_MS_MAX = 90_000;

/**
 * Measures both subjects slice by slice, in alternating order, so that other load affects both alike. Stops both at
 * the end, also after a failure or when the signal aborts.
 */
export async function runBench(bench: Bench, opts: RunOpts, modules: RunModules): Promise<void> {
  const { ours, theirs, say, signal } = modules;
  await using stack = new AsyncDisposableStack();
  for (const subject of [theirs, ours]) {
    say(`starting ${subject.name}`);
    stack.defer(() => subject.stop());
    await subject.start(AbortSignal.any([signal, AbortSignal.timeout(bench.startMsMax ?? START_MS_MAX)]));
  }
  for (const subject of [ours, theirs]) await subject.measure(bench.warmUp, boundOf(bench, signal));
  modules.report(await takeTurns(bench, opts, modules));
}

async function takeTurns(bench: Bench, opts: RunOpts, modules: RunModules): Promise<Outcome> {
  const { ours, theirs, say, untilQuiet, signal } = modules;
  const figures = new Map<string, FigureValues>();
  const slices = bench.slices.filter((slice) => opts.slices.length === 0 || opts.slices.includes(slice));
  let noisy = 0;
  for (let run = 0; run < opts.runs; run++) {
    for (const [at, slice] of slices.entries()) {
      for (const subject of (run + at) % 2 === 0 ? [ours, theirs] : [theirs, ours]) {
        if (!(await untilQuiet(signal))) noisy++;
        const samples = await subject.measure(slice, boundOf(bench, signal));
        const formatted = samples.map(({ figure, value }) => `${figure} ${Math.round(value)}`);
        say(`run ${run + 1} of ${opts.runs}, ${subject.name}: ${formatted.join(', ')}`);
        for (const { figure, value } of samples) {
          measuredOf(figures, figure)[subject === ours ? 'ours' : 'theirs'].push(value);
        }
      }
    }
  }
  return { figures, noisy, slices: opts.runs * slices.length * 2 };
}

function boundOf({ sliceMsMax }: Bench, signal: AbortSignal): AbortSignal {
  return AbortSignal.any([signal, AbortSignal.timeout(sliceMsMax)]);
}

function measuredOf(figures: Map<string, FigureValues>, name: string): FigureValues {
  const measured = figures.get(name) ?? { ours: [], theirs: [] };
  figures.set(name, measured);
  return measured;
}
