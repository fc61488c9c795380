import { invalid, messageOf } from '../base/errors.ts';
import type { Platform } from '../image/platform.ts';
import { parsePlatform } from '../image/platform.ts';
import { parseReference } from '../image/reference.ts';
import type { Dockerfile, Instruction, Stage, Written } from './instructions.ts';
import { DockerfileError } from './parser.ts';
import { type Environment, expandWord } from './shell-words.ts';

/*
 * BuildKit's rules for the names in FROM and `--from`. Most apply to all stages, also those that the target does not need.
 */

/** True if `--build-context` defines this name for the platform. */
export type HasContext = (name: string, platform: Platform) => boolean;

/** Returns the Dockerfile with each stage that has the name of a build context replaced by that context. Pure. */
export function withContexts(
  dockerfile: Dockerfile,
  globals: Environment,
  target: Platform,
  hasContext: HasContext,
): Dockerfile {
  const stages = dockerfile.stages.map((stage): Stage => {
    const { name } = stage;
    const platform = located(stage, () => platformOf(stage, globals, dockerfile.escape)) ?? target;
    if (name === undefined || !hasContext(name, platform)) return stage;
    const instructions = stage.instructions.filter(({ kind }) => kind === 'onbuild');
    return { ...stage, text: `FROM ${name}`, base: name, instructions, isContext: true };
  });
  return { ...dockerfile, stages };
}

function platformOf({ platform }: Stage, globals: Environment, escapeChar: string): Platform | undefined {
  if (platform === undefined) return undefined;
  const name = expandWord(platform, globals, { escape: escapeChar });
  if (name === '') throw new Error(`empty platform value from expression ${platform}`);
  return parsePlatform(name);
}

/** A use of a stage by a later instruction, or by FROM. */
interface StageUse {
  readonly stage: number;
  readonly by: Instruction | Stage;
}

/** Throws INVALID_ARGUMENT with BuildKit's message and the line of the first invalid name. Pure. */
export function checkStages(dockerfile: Dockerfile, globals: Environment, target: number): void {
  const { stages } = dockerfile;
  const uses = stages.map((stage, index) => [
    ...located(stage, () => baseUse(dockerfile, globals, index)),
    ...stage.instructions.flatMap((one) => located(one, () => sourceUses(dockerfile, one))),
  ]);
  checkCycles(stages, uses);
  // The set grows while the loop runs.
  const needed = new Set([target]);
  for (const index of needed)
    for (const { stage, by } of uses[index] ?? []) {
      located(by, () => checkOrder(stages, stage, index));
      needed.add(stage);
    }
}

function baseUse(
  { stages, escape: escapeChar }: Dockerfile,
  globals: Environment,
  index: number,
): StageUse[] {
  const by = stages[index] as Stage;
  const base = expandWord(by.base, globals, { escape: escapeChar });
  if (base === '') throw new Error(`base name (${by.base}) should not be blank`);
  // Unlike `--from`, FROM finds a stage only by its name in lower case.
  const stage = stages.slice(0, index).findLastIndex(({ name }) => name === base);
  if (stage >= 0) return [{ stage, by }];
  checkImageName(base);
  return [];
}

function sourceUses({ stages, escape: escapeChar }: Dockerfile, by: Instruction): StageUse[] {
  return sourcesOf(by).flatMap((from) => {
    if (expandWord(from, new Map(), { escape: escapeChar }) !== from)
      throw new Error(
        'variable expansion is not supported for --from, define a new stage with FROM using ARG from global scope as a workaround',
      );
    const stage = stageNamed(stages, from);
    if (stage !== undefined) return { stage, by };
    checkImageName(from);
    return [];
  });
}

/** Returns the values of `--from` and of `from` in mounts. */
export function sourcesOf(instruction: Instruction): string[] {
  if (instruction.kind === 'run') return instruction.mounts.flatMap(({ from }) => from ?? []);
  return instruction.kind === 'copy' && instruction.from !== undefined ? [instruction.from] : [];
}

/** Finds the stage that `--from` names, wherever it is; of two with one name, the last. Throws for an invalid number. */
export function stageNamed(stages: readonly Stage[], from: string): number | undefined {
  if (/^[+-]?\d+$/.test(from)) {
    if (stages[Number(from)] === undefined) throw new Error(`invalid stage index ${Number(from)}`);
    return Number(from);
  }
  const index = stages.findLastIndex(({ name }) => name === from.toLowerCase());
  return index < 0 ? undefined : index;
}

/** Throws an Error unless the stage `current` may copy from the stage `source`. */
export function checkOrder(stages: readonly Stage[], source: number, current: number): void {
  if (source < current || stages[source]?.isContext) return;
  if (source === current) throw circular(stages, current);
  const [from, name] = [source, current].map((index) => JSON.stringify(nameOf(stages, index)));
  throw new Error(`cannot copy from stage ${from}, it needs to be defined before current stage ${name}`);
}

/** As in BuildKit, FROM does not count here. A cycle through it is refused by `checkOrder` if the target needs it. */
function checkCycles(stages: readonly Stage[], uses: readonly (readonly StageUse[])[]): void {
  const copies = uses.map((list) => list.filter(({ by }) => 'kind' in by));
  for (const start of stages.keys()) {
    const reached = new Set([start]);
    for (const index of reached)
      for (const { stage, by } of copies[index] ?? []) {
        if (stage === start) throw errorAt(by, circular(stages, start));
        reached.add(stage);
      }
  }
}

function circular(stages: readonly Stage[], index: number): Error {
  return new Error(`circular dependency detected on stage: ${nameOf(stages, index)}`);
}

function nameOf(stages: readonly Stage[], index: number): string {
  return stages[index]?.name ?? `stage-${index}`;
}

function checkImageName(name: string): void {
  try {
    if (!/^[0-9a-f]{64}$/.test(name)) parseReference(name);
  } catch (error) {
    throw new Error(`failed to parse stage name ${JSON.stringify(name)}: ${messageOf(error)}`, {
      cause: error,
    });
  }
}

function located<T>(written: Written, work: () => T): T {
  try {
    return work();
  } catch (error) {
    throw errorAt(written, error);
  }
}

function errorAt({ line = 0, endLine }: Written, error: unknown): Error {
  const message = messageOf(error);
  return invalid(message, { cause: new DockerfileError(message, line, endLine) });
}

export function stageByName(stages: readonly Stage[], wanted: string, current: number): number | undefined {
  const index = stages.slice(0, current).findLastIndex(({ name }) => name === wanted.toLowerCase());
  return index < 0 ? undefined : index;
}

/**
 * Finds a stage before `current` by name or number. Undefined if the text is neither; throws an Error if the number is
 * too high.
 */
export function findStage(
  stages: readonly Stage[],
  nameOrIndex: string,
  current: number,
): number | undefined {
  const named = stageByName(stages, nameOrIndex, current);
  if (named !== undefined || !/^\d+$/.test(nameOrIndex)) return named;
  const index = Number(nameOrIndex);
  if (index === current) throw new Error('refers to current build stage');
  if (index > current) throw new Error('index out of bounds');
  return index;
}
