import { invalid } from '#proto/base/errors.ts';
import type { BuildOptions } from './build.ts';
import type { Dockerfile, Instruction, Stage } from './language/instructions.ts';

/**
 * Returns the Dockerfile without the stages after the target stage. The labels of the command line are added to the
 * target stage.
 */
export function withoutLaterStages(
  dockerfile: Dockerfile,
  { target, labels }: Pick<BuildOptions, 'target' | 'labels'>,
): Dockerfile {
  const last = target === undefined ? dockerfile.stages.length - 1 : indexOfTarget(dockerfile, target);
  const stages = dockerfile.stages.slice(0, last + 1);
  const wanted = stages.pop();
  if (!wanted) return dockerfile;
  return { ...dockerfile, stages: [...stages, withLabels(wanted, labels)] };
}

function indexOfTarget({ stages }: Dockerfile, target: string): number {
  const byName = stages.findIndex(({ name }) => name === target.toLowerCase());
  const index = byName < 0 && /^\d+$/.test(target) ? Number(target) : byName;
  if (index >= 0 && index < stages.length) return index;
  throw invalid(`target stage ${JSON.stringify(target)} could not be found`);
}

function withLabels(stage: Stage, labels: BuildOptions['labels']): Stage {
  const added = Object.entries(labels).sort(([a], [b]) => (a < b ? -1 : 1));
  const instructions = added.map(
    ([name, value]): Instruction => ({
      kind: 'label',
      text: `LABEL ${name}=${value}`,
      pairs: [{ name, value }],
      literal: true,
    }),
  );
  return { ...stage, instructions: [...stage.instructions, ...instructions] };
}
