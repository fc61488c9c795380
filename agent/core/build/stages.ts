import type { StageArgs } from '#proto/dockerfile/build-args.ts';
import type { Stage } from '#proto/dockerfile/instructions.ts';
import { findStage, stageByName } from '#proto/dockerfile/stage-references.ts';
import type { StoredImage } from '../image/image-table.ts';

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
