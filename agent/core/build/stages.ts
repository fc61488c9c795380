import type { StoredImage } from '../image/image-table.ts';
import type { StageArgs } from './language/build-args.ts';
import type { Stage } from './language/instructions.ts';

export interface BuiltStage {
  /** Undefined for a classic stage that started from scratch and added nothing. */
  readonly image: StoredImage | undefined;
  readonly args: StageArgs;
}

type StageResult = Promise<BuiltStage>;

/** The stages of a build. A stage runs when its result is needed for the first time, and only once. */
export class Stages {
  readonly #stages: readonly Stage[];
  readonly #run: (index: number) => StageResult;
  readonly #results = new Map<number, StageResult>();

  constructor(stages: readonly Stage[], run: (index: number) => StageResult) {
    this.#stages = stages;
    this.#run = run;
  }

  result(index: number): StageResult {
    const result = this.#results.get(index) ?? this.#run(index);
    this.#results.set(index, result);
    return result;
  }

  /** Finds the last stage with this name among those before the stage `current`. */
  byName(name: string, current: number): number | undefined {
    return stageByName(this.#stages, name, current);
  }

  /** Like findStage(), among the stages of this build. */
  find(nameOrIndex: string, current: number): number | undefined {
    return findStage(this.#stages, nameOrIndex, current);
  }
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
