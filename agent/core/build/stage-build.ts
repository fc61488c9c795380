import { createHash } from 'node:crypto';
import { shortId } from '../image/digest.ts';
import type { StoredImage } from '../image/image-table.ts';
import { BUILDKIT_COMMENT, type HistoryEntry } from '../image/oci.ts';
import { formatPlatform, HOST_PLATFORM, samePlatform } from '../image/platform.ts';
import type { RunConfig } from '../image/run-config.ts';
import {
  type NewImage,
  type NewLayer,
  type PackedFile,
  withoutEmptyFields,
  writeImage,
  writeLayer,
} from '../image/write.ts';
import { type Build, randomId } from './build.ts';
import { environmentOf } from './changes.ts';
import type { StageArgs } from './language/build-args.ts';
import type { Environment } from './language/shell-words.ts';
import { type StepReport, UNSEEN_STEP } from './report.ts';
import { type StageConfig, shellOf, withEnv } from './steps/metadata.ts';

type NewStep = Pick<NewImage, 'layer' | 'history' | 'created' | 'author'>;

const DEFAULT_PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin';

/** The current stage of a build: its image so far and the container defaults of that image. */
export class StageBuild {
  readonly build: Build;
  /** Number of the stage in the Dockerfile, from 0. */
  readonly index: number;
  readonly args: StageArgs;
  image: StoredImage | undefined;
  config: StageConfig;
  /** Receives what happens during the current step. */
  report: StepReport = UNSEEN_STEP;
  /** Whether a later step of the build reads the files that the current one leaves. */
  areFilesNeeded = true;
  /** History entries of the steps since `image` that changed no files. Only classic builds write images for such steps. */
  #earlierHistory: readonly HistoryEntry[] = [];
  /** True after a step without a cached result. The later steps of the stage then run without the cache. */
  #cacheMissed = false;
  /** Arguments declared after an ENV variable of the same name. In BuildKit builds they override that variable. */
  readonly #laterArgs = new Set<string>();

  constructor(it: Build, index: number, base: StoredImage | undefined) {
    this.build = it;
    this.index = index;
    this.args = it.args.forStage();
    this.image = base;
    const initial = it.style === 'buildkit' && base === undefined ? { WorkingDir: '/' } : {};
    const run = withoutEmptyFields(base?.config.config ?? initial);
    const env = run.Env ?? [];
    const hasPath = env.some((item) => item.startsWith('PATH='));
    this.config = {
      run: hasPath ? run : { ...run, Env: withEnv(env, [{ name: 'PATH', value: DEFAULT_PATH }]) },
      cmdSet: false,
      author: base?.config.author ?? '',
    };
  }

  get run(): RunConfig {
    return this.config.run;
  }

  change(run: RunConfig): void {
    this.config = { ...this.config, run: { ...this.config.run, ...run } };
  }

  /** Declares an ARG of the stage. BuildKit lets it hide an earlier ENV variable, the classic builder does not. */
  declareArg(name: string, value: string | undefined): void {
    this.args.declare(name, value);
    if (this.build.style === 'buildkit' && this.args.values().has(name)) this.#laterArgs.add(name);
  }

  /** Returns the variables that instructions can use: ENV variables, and the build arguments that they do not hide. */
  environment(): Environment {
    return new Map([...environmentOf(this.run), ...this.visibleArgs()]);
  }

  /** Returns the build arguments that no ENV variable hides. */
  visibleArgs(): Map<string, string> {
    const env = environmentOf(this.run);
    return new Map([...this.args.values()].filter(([name]) => !env.has(name) || this.#laterArgs.has(name)));
  }

  /** Sets the container defaults. `variables` are the ENV names just set, which now override earlier ARGs. */
  configure(config: StageConfig, variables: readonly string[]): void {
    this.config = config;
    for (const name of variables) this.#laterArgs.delete(name);
  }

  /** Returns the command of a step that runs nothing: `/bin/sh -c #(nop) …` as in Docker's classic builder. */
  metadataCommand(...words: readonly string[]): string[] {
    return [...shellOf(this.run), ...words];
  }

  /**
   * Completes a step that only changed the configuration. `comment` is its text in the image history, such as `ENV A=1`.
   */
  async commitMetadata(comment: string): Promise<void> {
    if (this.build.style === 'buildkit') {
      const created = new Date(this.build.modules.clock.wallMs()).toISOString();
      const entry = { created, created_by: comment, comment: BUILDKIT_COMMENT, empty_layer: true };
      this.#earlierHistory = [...this.#earlierHistory, entry];
      return;
    }
    const command = this.metadataCommand('#(nop) ', comment);
    if (await this.fromCache(command)) return;
    await this.withContainerMessages(() => this.commit(command, comment));
  }

  /**
   * Prints the messages of Docker's classic builder about a step's intermediate container. `--rm` and `--force-rm` decide
   * whether its removal is reported.
   */
  async withContainerMessages(work: (id: string) => Promise<void>): Promise<void> {
    const { report } = this;
    const { options, modules, signal } = this.build;
    const id = randomId(modules.random);
    await report.note(` ---> Running in ${shortId(id)}\n`);
    const reportRemoved = (): Promise<void> =>
      report.note(` ---> Removed intermediate container ${shortId(id)}\n`);
    try {
      await work(id);
    } catch (error) {
      if (options.forceRemove && !signal.aborted) await reportRemoved();
      throw error;
    }
    if (options.remove || options.forceRemove) await reportRemoved();
  }

  /** Writes an image for the configuration changes that are in no image yet. Returns the image of the stage. */
  async finish(): Promise<StoredImage | undefined> {
    if (this.build.style === 'classic' || this.#isWritten()) return this.image;
    const command = ['#(config)'];
    if (!(await this.fromCache(command))) await this.#write(command, { author: this.config.author });
    return this.image;
  }

  /** True if the stage's image has its configuration and history, or if the stage is empty. */
  #isWritten(): boolean {
    if (this.#earlierHistory.length > 0) return false;
    if (this.image === undefined) return true;
    const written = withoutEmptyFields(this.image.config.config ?? {});
    return JSON.stringify(written) === JSON.stringify(withoutEmptyFields(this.run));
  }

  /** Looks up this step on the current image in the cache and continues from its result. Returns false on a cache miss. */
  async fromCache(command: readonly string[]): Promise<boolean> {
    if (this.#cacheMissed || this.#isWithoutCache()) return false;
    const key = this.#cacheKeyOf(command);
    const found =
      this.#findLocalStep(key) ??
      (await this.#importCachedStep(command)) ??
      (await this.build.imported?.find(key, this.image, this.report.progress));
    if (!found) {
      this.#cacheMissed = true;
      return false;
    }
    this.#advanceTo(found, key);
    await this.report.cached();
    return true;
  }

  /** True if `--no-cache` applies to the stage. */
  #isWithoutCache(): boolean {
    const { options, dockerfile } = this.build;
    if (typeof options.noCache === 'boolean') return options.noCache;
    return options.noCache.includes(dockerfile.stages[this.index]?.name ?? `stage-${this.index}`);
  }

  /**
   * Searches the local images for the step. With `--cache-from`, only steps that led to one of the named images count.
   */
  #findLocalStep(key: string): StoredImage | undefined {
    const { modules, cacheSources } = this.build;
    const found = modules.images.store.table
      .images()
      .find(({ cacheKey, removed }) => cacheKey === key && !removed);
    return found && cacheSources.allows(found) ? found : undefined;
  }

  async #importCachedStep(command: readonly string[]): Promise<StoredImage | undefined> {
    const step = this.build.cacheSources.step(this.image, command.join(' '));
    if (!step) return undefined;
    if (step.isLast) return await this.#markAsStep(command, step.image);
    const { history, layer } = step;
    return await this.#writeImage(command, { layer, history, created: history.created });
  }

  /**
   * Adds the cache key to a `--cache-from` image that equals the result of this step, so that later builds find it
   * directly.
   */
  async #markAsStep(command: readonly string[], image: StoredImage): Promise<StoredImage> {
    if (image.cacheKey !== undefined) return image;
    const parent = this.image?.id;
    const known = { ...image, cacheKey: this.#cacheKeyOf(command), ...(parent !== undefined && { parent }) };
    await this.build.modules.images.store.table.change((edit) => edit.put(known));
    return known;
  }

  /**
   * Creates the image of a completed step. `command` identifies it in the cache and in the history of classic builds;
   * `text` is its history in BuildKit's form.
   */
  async commit(command: readonly string[], text: string, layer?: NewLayer): Promise<void> {
    const { author } = this.config;
    const historyFields =
      this.build.style === 'buildkit'
        ? { created_by: text, comment: BUILDKIT_COMMENT }
        : { created_by: command.join(' ') };
    const history = { ...historyFields, ...(author !== '' && { author }) };
    await this.#write(command, { layer, history });
  }

  /** Completes a step that wrote files: `tree` becomes a layer. BuildKit's images have a layer even without changes. */
  async commitFiles(
    command: readonly string[],
    text: string,
    tree: string,
    packed?: PackedFile,
  ): Promise<void> {
    const { modules, signal, style } = this.build;
    const { store } = modules.images;
    using lease = store.lease();
    const made = { tree, adopt: true, keepEmpty: style === 'buildkit', packed };
    await this.commit(command, text, await writeLayer(store, this.image, made, lease, signal));
  }

  async #write(command: readonly string[], made: NewStep): Promise<void> {
    const key = this.#cacheKeyOf(command);
    this.#advanceTo(await this.#writeImage(command, made), key);
  }

  async #writeImage(command: readonly string[], made: NewStep): Promise<StoredImage> {
    const { modules, results, platform } = this.build;
    const cacheKey = this.#cacheKeyOf(command);
    const hidden = this.build.style === 'buildkit' ? (true as const) : undefined;
    const base = { hidden, platform, base: this.image, run: this.run, earlierHistory: this.#earlierHistory };
    return await writeImage(modules.images.store, { ...base, cacheKey, lease: results.lease, ...made });
  }

  #advanceTo(image: StoredImage, key: string): void {
    this.build.results.add(key, image);
    this.image = image;
    this.#earlierHistory = [];
  }

  /**
   * Returns the cache key of a step: a hash of the command and the image that it starts from, including author and
   * container defaults.
   */
  #cacheKeyOf(command: readonly string[]): string {
    const { platform } = this.build;
    // Without a base image, the key must include the platform, or builds for different platforms would share it.
    const scratch = samePlatform(platform, HOST_PLATFORM) ? '' : formatPlatform(platform);
    const parts = [
      this.image?.id ?? scratch,
      command,
      this.config.author,
      withoutEmptyFields(this.run),
      ...this.#earlierHistory.map((entry) => entry.created_by),
    ];
    return createHash('sha256').update(JSON.stringify(parts)).digest('hex');
  }
}
