import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { Dockerfile, Instruction, Stage, Written } from '#proto/dockerfile/instructions.ts';
import {
  areFilesNeededAfter,
  contextPaths,
  dependenciesOf,
  FILE_STEPS,
  neededStages,
} from '#proto/dockerfile/needed.ts';
import type { Environment } from '#proto/dockerfile/shell-words.ts';
import { expandWord } from '#proto/dockerfile/shell-words.ts';
import type { BuildStyle } from '#proto/dockerfile/style.ts';
import type { StoredImage } from '../image/image-table.ts';
import type { Build } from './build.ts';
import { type BuiltStage, Stages } from './build.ts';
import { environmentOf } from './changes.ts';
import type { BuildStep } from './report.ts';
import { type StepReport, UNSEEN_STEP } from './report.ts';
import { StageBuild } from './stage-build.ts';
import { baseOf, copyBaseFolder } from './steps/from-step.ts';
import { instructionStep, runTriggers } from './steps/steps.ts';

/** Runs the stages of a Dockerfile whose last stage is the target, and returns the image of that stage. */
export async function runStages(
  given: Omit<Build, 'stages' | 'contextPaths'>,
): Promise<StoredImage | undefined> {
  const { dockerfile, report, args, style } = given;
  // BuildKit's clients already get these warnings from the build checks.
  if (style === 'classic') for (const warning of dockerfile.warnings) await report.warning(warning);
  const indexes = style === 'classic' ? [...dockerfile.stages.keys()] : neededStages(dockerfile, args.meta());
  const plan = planSteps(dockerfile, indexes, style, args.meta());
  report.planned([...plan.values()]);
  for (const written of dockerfile.metaArgs) await beginStep(given, plan, written);
  const failure = new AbortController();
  const build: Build = {
    ...given,
    signal: AbortSignal.any([given.signal, failure.signal]),
    contextPaths: contextPaths(dockerfile, indexes),
    stages: new Stages(dockerfile.stages, (index) => runStage(build, index, plan)),
  };
  return style === 'classic' ? await runInOrder(build, indexes) : await runTogether(build, indexes, failure);
}

function beginStep(
  { report }: Pick<Build, 'report'>,
  plan: StepPlan,
  written: Instruction | Stage,
): Promise<StepReport> {
  const step = plan.get(written);
  return step === undefined ? Promise.resolve(UNSEEN_STEP) : report.begin(step);
}

async function runInOrder({ stages }: Build, indexes: readonly number[]): Promise<StoredImage | undefined> {
  let image: StoredImage | undefined;
  for (const index of indexes) ({ image } = await stages.result(index));
  return image;
}

/** Runs stages at the same time. If one fails, the others are cancelled and the first error is thrown. */
async function runTogether(
  { stages }: Build,
  indexes: readonly number[],
  failure: AbortController,
): Promise<StoredImage | undefined> {
  const results = indexes.map((index) => stages.result(index));
  for (const result of results) result.catch((error: unknown) => failure.abort(error));
  await Promise.allSettled(results);
  failure.signal.throwIfAborted();
  return (await results.at(-1))?.image;
}

async function runStage(build: Build, index: number, plan: StepPlan): Promise<BuiltStage> {
  const written = build.dockerfile.stages[index] as Stage;
  const { name } = written;
  if (build.style === 'classic' && name !== undefined && build.stages.byName(name, index) !== undefined)
    throw invalid(`${name} stage name already used`);
  const stage = await located(build, written, () => startStage(build, index, plan));
  for (const [at, instruction] of written.instructions.entries()) {
    await checkCancelled(build, stage.report);
    stage.areFilesNeeded = areFilesNeededAfter(build.dockerfile, index, at);
    stage.report = await beginStep(build, plan, instruction);
    await located(build, instruction, () => withReport(stage, () => instructionStep(stage, instruction)));
  }
  return { image: await stage.finish(), args: stage.args };
}

async function located<T>({ report }: Build, written: Written, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    report.failedAt?.(written);
    throw error;
  }
}

async function startStage(build: Build, index: number, plan: StepPlan): Promise<StageBuild> {
  const report = await beginStep(build, plan, build.dockerfile.stages[index] as Stage);
  try {
    const base = await baseOf(build, index, report.progress);
    const stage = new StageBuild(build, index, base.image);
    stage.report = report;
    if (base.args) stage.args.inherit(base.args, environmentOf(stage.run));
    if (base.context !== undefined) await copyBaseFolder(stage, base.context);
    // BuildKit takes a context in place of a stage as it is: without running its triggers, or setting a folder to work in.
    if (build.dockerfile.stages[index]?.isContext)
      stage.change({ OnBuild: null, ...(base.image === undefined && { WorkingDir: '' }) });
    await runTriggers(stage);
    await report.completed(stage.image);
    return stage;
  } catch (error) {
    await report.failed(error);
    throw error;
  }
}

async function withReport(stage: StageBuild, work: () => Promise<void>): Promise<void> {
  const { report } = stage;
  try {
    await work();
    await report.completed(stage.image);
  } catch (error) {
    await report.failed(error);
    throw error;
  }
}

async function checkCancelled({ signal, style }: Build, report: StepReport): Promise<void> {
  if (!signal.aborted) return;
  if (style === 'buildkit') throw signal.reason;
  await report.note('Build cancelled\n');
  throw new ShoalError('CANCELLED', 'Build cancelled');
}

/** The announced steps by the instruction or stage that they run. */
export type StepPlan = ReadonlyMap<Instruction | Stage, BuildStep>;

/** Returns the steps that a build reports, in order: for the classic builder every instruction. Pure. */
export function planSteps(
  dockerfile: Dockerfile,
  stages: readonly number[],
  style: BuildStyle,
  metaArgs: Environment,
): StepPlan {
  const plan = new Map<Instruction | Stage, BuildStep>();
  if (style === 'classic')
    for (const written of dockerfile.metaArgs)
      plan.set(
        written,
        stepOf(written, { id: plan.size, stage: undefined, number: 1, total: 1, inputs: [] }),
      );
  const lastSteps = new Map<number, number>();
  for (const index of stages) {
    const stage = dockerfile.stages[index] as Stage;
    // BuildKit's clients show only FROM and the instructions that change files as steps.
    const shown = stage.instructions.filter(({ kind }) => style === 'classic' || FILE_STEPS.includes(kind));
    const all = [stage, ...shown];
    const expand = (text: string): string => expandWord(text, metaArgs, { escape: dockerfile.escape });
    const others = dependenciesOf(dockerfile.stages, index, expand).flatMap(
      (other) => lastSteps.get(other) ?? [],
    );
    const name = stage.name ?? (stages.length > 1 ? `stage-${index}` : undefined);
    for (const [at, written] of all.entries()) {
      const inputs = at === 0 ? others : [plan.size - 1];
      plan.set(
        written,
        stepOf(written, { id: plan.size, stage: name, number: at + 1, total: all.length, inputs }),
      );
    }
    lastSteps.set(index, plan.size - 1);
  }
  return plan;
}

function stepOf({ text, line }: Instruction | Stage, place: Omit<BuildStep, 'text' | 'line'>): BuildStep {
  return { text, ...(line !== undefined && { line }), ...place };
}
