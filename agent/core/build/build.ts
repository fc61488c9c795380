import type { Clock } from '#proto/base/clock.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { Random } from '#proto/base/random.ts';
import type { BuildArgs, StageArgs } from '#proto/dockerfile/build-args.ts';
import type { Dockerfile, Stage } from '#proto/dockerfile/instructions.ts';
import { findStage, stageByName } from '#proto/dockerfile/stage-references.ts';
import type { BuildStyle } from '#proto/dockerfile/style.ts';
import type { Platform } from '#proto/image/platform.ts';
import type { Reference } from '#proto/image/reference.ts';
import type { HostConfig } from '../containers/container-types.ts';
import type { InstructionRunner } from '../containers/instructions/instruction-runner.ts';
import type { RegistryAuth } from '../engine.ts';
import type { StoredImage } from '../image/image-table.ts';
import type { Images } from '../image/images.ts';
import type { BuildSources } from './build-sources.ts';
import type { BuildCache } from './cache/build-cache.ts';
import type { CacheFolders } from './cache/folders.ts';
import type { ImportedCaches } from './cache/imported-caches.ts';
import type { CacheSources } from './cache-sources.ts';
import type { BuildFolders } from './folders.ts';
import type { InstructionResults } from './instruction-results.ts';
import type { BuildReport } from './report.ts';

/** The options of a `docker build`. */
export interface BuildOptions {
  /** Path of the Dockerfile in the build context; default: `Dockerfile`. */
  readonly dockerfile?: string;
  readonly tags: readonly Reference[];
  readonly target?: string;
  readonly buildArgs: ReadonlyMap<string, string>;
  readonly labels: Readonly<Record<string, string>>;
  /** `--no-cache`: true for all stages, or the names of some. */
  readonly noCache: boolean | readonly string[];
  /**
   * `--cache-from`: names of images whose build instructions may be reused. If any are named, instructions of other local builds are
   * not reused.
   */
  readonly cacheFrom: readonly string[];
  /** `--pull`: fetch the current version of base images from their registry. */
  readonly pull: boolean;
  /**
   * `remove` and `forceRemove` decide when the output reports intermediate containers as removed: after successful
   * instructions, or after all instructions.
   */
  readonly remove: boolean;
  readonly forceRemove: boolean;
  /** Network of RUN instructions: `default`, `host`, `none` or a network name. */
  readonly network: string;
  /** Resource limits and similar settings of the containers for RUN instructions. */
  readonly host: Partial<HostConfig>;
  readonly platform?: string;
  /** Whether instructions may run with all privileges (`RUN --security=insecure`). */
  readonly allowInsecure?: boolean;
  /** Whether instructions may use the network of this machine (`RUN --network=host`). */
  readonly allowHostNetwork?: boolean;
  /** Hostname of the containers for RUN instructions; default: part of their id. */
  readonly hostname?: string;
  /** Separates the folders of cache mounts from those of other builds. */
  readonly cacheNamespace?: string;
  /** Limits the build to the images, cached instructions and cache mounts of this project. Only with BuildKit. */
  readonly project?: string;
  /** Registry credentials by server address, with the keys that `docker login` uses. */
  readonly auths: Readonly<Record<string, RegistryAuth>>;
}

export interface BuilderModules {
  readonly images: Images;
  readonly runner: InstructionRunner;
  readonly caches: CacheFolders;
  readonly cache: BuildCache;
  readonly clock: Clock;
  readonly random: Random;
  /** Whether this machine runs programs of an architecture with an emulator; default: as binfmt_misc says. */
  readonly hasEmulatorFor?: (architecture: string) => boolean;
}

/** The state that all instructions of one build share. */
export interface Build {
  readonly style: BuildStyle;
  readonly options: BuildOptions;
  /** The platform of the image. */
  readonly platform: Platform;
  readonly modules: BuilderModules;
  readonly folders: BuildFolders;
  readonly sources: BuildSources;
  readonly dockerfile: Dockerfile;
  /** The paths of the build context that instructions use; undefined if they are not known before the instructions run. */
  readonly contextPaths: readonly string[] | undefined;
  readonly args: BuildArgs;
  readonly stages: Stages;
  readonly cacheSources: CacheSources;
  readonly report: BuildReport;
  readonly signal: AbortSignal;
  readonly results: InstructionResults;
  /** Caches from other machines. */
  readonly imported?: ImportedCaches | undefined;
}

/** Returns a random id of 64 hex digits. */
export function randomId(random: Random): string {
  return Buffer.from(random.bytes(32)).toString('hex');
}

/** Runs code that parses or expands an instruction, and converts its errors to INVALID_ARGUMENT. */
export function withInvalidArgument<T>(work: () => T): T {
  try {
    return work();
  } catch (error) {
    if (error instanceof ShoalError) throw error;
    throw invalid((error as Error).message, { cause: error });
  }
}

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
