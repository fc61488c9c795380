import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { Dockerfile, Instruction, Stage, Written } from '#proto/dockerfile/instructions.ts';
import {
  areFilesNeededAfter,
  contextPaths,
  dependenciesOf,
  FILE_INSTRUCTIONS,
  neededStages,
} from '#proto/dockerfile/needed.ts';
import type { Environment } from '#proto/dockerfile/shell-words.ts';
import { expandWord } from '#proto/dockerfile/shell-words.ts';
import type { BuildStyle } from '#proto/dockerfile/style.ts';
import type { StoredImage } from '../image/image-table.ts';
import type { Build } from './build.ts';
import { type BuiltStage, Stages } from './build.ts';
import { environmentOf } from './changes.ts';
import { baseOf, copyBaseFolder } from './instructions/from.ts';
import { performInstruction, runTriggers } from './instructions/perform.ts';
import type { PlannedInstruction } from './report.ts';
import { type InstructionReport, UNSEEN_INSTRUCTION } from './report.ts';
import { StageBuild } from './stage-build.ts';

/** Runs the stages of a Dockerfile whose last stage is the target, and returns the image of that stage. */
export async function runStages(
  given: Omit<Build, 'stages' | 'contextPaths'>,
): Promise<StoredImage | undefined> {
  const { dockerfile, report, args, style } = given;
  // BuildKit's clients already get these warnings from the build checks.
  if (style === 'classic') for (const warning of dockerfile.warnings) await report.warning(warning);
  const indexes = style === 'classic' ? [...dockerfile.stages.keys()] : neededStages(dockerfile, args.meta());
  const plan = planInstructions(dockerfile, indexes, style, args.meta());
  report.planned([...plan.values()]);
  for (const written of dockerfile.metaArgs) await beginInstruction(given, plan, written);
  const failure = new AbortController();
  const build: Build = {
    ...given,
    signal: AbortSignal.any([given.signal, failure.signal]),
    contextPaths: contextPaths(dockerfile, indexes),
    stages: new Stages(dockerfile.stages, (index) => runStage(build, index, plan)),
  };
  return style === 'classic' ? await runInOrder(build, indexes) : await runTogether(build, indexes, failure);
}

function beginInstruction(
  { report }: Pick<Build, 'report'>,
  plan: InstructionPlan,
  written: Instruction | Stage,
): Promise<InstructionReport> {
  const planned = plan.get(written);
  return planned === undefined ? Promise.resolve(UNSEEN_INSTRUCTION) : report.begin(planned);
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

async function runStage(build: Build, index: number, plan: InstructionPlan): Promise<BuiltStage> {
  const written = build.dockerfile.stages[index] as Stage;
  const { name } = written;
  if (build.style === 'classic' && name !== undefined && build.stages.byName(name, index) !== undefined)
    throw invalid(`${name} stage name already used`);
  const stage = await located(build, written, () => startStage(build, index, plan));
  for (const [at, instruction] of written.instructions.entries()) {
    await checkCancelled(build, stage.report);
    stage.areFilesNeeded = areFilesNeededAfter(build.dockerfile, index, at);
    stage.report = await beginInstruction(build, plan, instruction);
    await located(build, instruction, () => withReport(stage, () => performInstruction(stage, instruction)));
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

async function startStage(build: Build, index: number, plan: InstructionPlan): Promise<StageBuild> {
  const report = await beginInstruction(build, plan, build.dockerfile.stages[index] as Stage);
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

async function checkCancelled({ signal, style }: Build, report: InstructionReport): Promise<void> {
  if (!signal.aborted) return;
  if (style === 'buildkit') throw signal.reason;
  await report.note('Build cancelled\n');
  throw new ShoalError('CANCELLED', 'Build cancelled');
}

/** What a build announces for each written instruction or stage. */
export type InstructionPlan = ReadonlyMap<Instruction | Stage, PlannedInstruction>;

/** Returns the instructions that a build reports, in order: for the classic builder all of them. Pure. */
export function planInstructions(
  dockerfile: Dockerfile,
  stages: readonly number[],
  style: BuildStyle,
  metaArgs: Environment,
): InstructionPlan {
  const plan = new Map<Instruction | Stage, PlannedInstruction>();
  if (style === 'classic')
    for (const written of dockerfile.metaArgs)
      plan.set(
        written,
        plannedOf(written, { id: plan.size, stage: undefined, number: 1, total: 1, inputs: [] }),
      );
  const lastInstructions = new Map<number, number>();
  for (const index of stages) {
    const stage = dockerfile.stages[index] as Stage;
    // BuildKit's clients show only FROM and the instructions that change files.
    const shown = stage.instructions.filter(
      ({ kind }) => style === 'classic' || FILE_INSTRUCTIONS.includes(kind),
    );
    const all = [stage, ...shown];
    const expand = (text: string): string => expandWord(text, metaArgs, { escape: dockerfile.escape });
    const others = dependenciesOf(dockerfile.stages, index, expand).flatMap(
      (other) => lastInstructions.get(other) ?? [],
    );
    const name = stage.name ?? (stages.length > 1 ? `stage-${index}` : undefined);
    for (const [at, written] of all.entries()) {
      const inputs = at === 0 ? others : [plan.size - 1];
      plan.set(
        written,
        plannedOf(written, { id: plan.size, stage: name, number: at + 1, total: all.length, inputs }),
      );
    }
    lastInstructions.set(index, plan.size - 1);
  }
  return plan;
}

function plannedOf(
  { text, line }: Instruction | Stage,
  place: Omit<PlannedInstruction, 'text' | 'line'>,
): PlannedInstruction {
  return { text, ...(line !== undefined && { line }), ...place };
}
