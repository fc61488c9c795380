import type { Dockerfile, Instruction, Stage } from '#proto/dockerfile/instructions.ts';
import { dependenciesOf, FILE_STEPS } from '#proto/dockerfile/needed.ts';
import { type Environment, expandWord } from '#proto/dockerfile/shell-words.ts';
import type { BuildStyle } from '#proto/dockerfile/style.ts';
import type { BuildStep } from './report.ts';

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
