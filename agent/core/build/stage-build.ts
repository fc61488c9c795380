import { StageArgs } from '#proto/dockerfile/build-args.ts';
import type { Environment } from '#proto/dockerfile/shell-words.ts';
import type { StoredImage } from '../image/image-table.ts';
import type { RunConfig } from '../image/run-config.ts';
import { withoutEmptyFields, writeLayer } from '../image/write.ts';
import type { Build } from './build.ts';
import { BuildkitInstructions } from './cache/buildkit-instructions.ts';
import { ClassicInstructions } from './cache/classic-instructions.ts';
import type { LayerInstruction, ResolvedInstruction, StageInstructions } from './cache/stage-instructions.ts';
import { environmentOf } from './changes.ts';
import type { ExecuteInstruction } from './execute/instruction-tools.ts';
import { type StageConfig, shellOf, withEnv } from './instructions/metadata.ts';
import { type InstructionReport, UNSEEN_INSTRUCTION } from './report.ts';

const DEFAULT_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/** The current stage of a build: its image so far and the container defaults of that image. */
export class StageBuild {
  readonly build: Build;
  /** Number of the stage in the Dockerfile, from 0. */
  readonly index: number;
  readonly args: StageArgs;
  /** False if `--no-cache` applies to the stage. */
  readonly usesCache: boolean;
  config: StageConfig;
  /** Receives what happens during the current instruction. */
  report: InstructionReport = UNSEEN_INSTRUCTION;
  /** Whether a later instruction of the build reads the files that the current one leaves. */
  areFilesNeeded = true;
  readonly #instructions: StageInstructions;

  constructor(it: Build, index: number, base: StoredImage | undefined) {
    this.build = it;
    this.index = index;
    this.args = new StageArgs(it.args);
    this.usesCache = !isWithoutCache(it, index);
    this.#instructions = new (it.style === 'classic' ? ClassicInstructions : BuildkitInstructions)(
      it,
      base,
      this.usesCache,
    );
    const initial = it.style === 'buildkit' && base === undefined ? { WorkingDir: '/' } : {};
    const run = withoutEmptyFields(base?.config.config ?? initial);
    const env = run.Env ?? [];
    const hasPath = env.some((item) => item.startsWith('PATH='));
    this.config = {
      run: hasPath ? run : { ...run, Env: withEnv(env, [{ name: 'PATH', value: DEFAULT_PATH }]) },
      cmdSet: false,
      author: it.style === 'classic' ? '' : (base?.config.author ?? ''),
    };
  }

  /** An image with the stage's files so far. Its configuration may not be the stage's. */
  get image(): StoredImage | undefined {
    return this.#instructions.image;
  }

  get run(): RunConfig {
    return this.config.run;
  }

  change(run: RunConfig): void {
    this.config = { ...this.config, run: { ...this.config.run, ...run } };
  }

  /** Returns the variables that instructions can use: ENV variables, and the build arguments that they do not hide. */
  environment(): Environment {
    return this.args.environment(environmentOf(this.run));
  }

  /** Returns the command of an instruction that runs nothing: `/bin/sh -c #(nop) …` as in Docker's classic builder. */
  metadataCommand(...words: readonly string[]): string[] {
    return [...shellOf(this.run), ...words];
  }

  /**
   * Completes an instruction that only changed the configuration. `comment` is its text in the image history, such as `ENV A=1`.
   */
  async commitMetadata(comment: string): Promise<void> {
    await this.#instructions.addMetadata(comment, this);
  }

  /** Completes an instruction that changes files: with its result from the cache, or else by `execute`. */
  async commitFiles<Input extends object>(
    resolved: ResolvedInstruction<Input>,
    execute: ExecuteInstruction<Input>,
  ): Promise<void> {
    const { modules, folders, sources: client, signal, style } = this.build;
    const { image: base, report, areFilesNeeded } = this;
    const tools = { base, modules, folders, client, report, signal, areFilesNeeded };
    const makeLayer: LayerInstruction['execute'] = async (containerId, lease) => {
      const changed = await execute(resolved.input, { ...tools, containerId });
      // BuildKit's images have a layer even for an instruction without changes.
      const tree = { ...changed, adopt: true, keepEmpty: style === 'buildkit' };
      return await writeLayer(modules.images.store, base, tree, lease, signal);
    };
    await this.#instructions.addFiles({ ...resolved, execute: makeLayer }, this);
  }

  /** Returns the image of the stage, with its configuration and history. */
  async finish(): Promise<StoredImage | undefined> {
    return await this.#instructions.finish(this.config);
  }
}

function isWithoutCache({ options: { noCache }, dockerfile }: Build, index: number): boolean {
  if (typeof noCache === 'boolean') return noCache;
  const name = dockerfile.stages[index]?.name ?? `stage-${index}`;
  return noCache.some((given) => given.toLowerCase() === name);
}
