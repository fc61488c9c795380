import { isDeepStrictEqual } from 'node:util';
import { shortId } from '#proto/image/digest.ts';
import { configPlatform, samePlatform } from '#proto/image/platform.ts';
import type { StoredImage } from '../../image/image-table.ts';
import { type NewImage, withoutEmptyFields, writeImage } from '../../image/write.ts';
import { type Build, randomId } from '../build.ts';
import { type StageConfig, shellOf } from '../instructions/metadata.ts';
import type { InstructionReport } from '../report.ts';
import { keyOf } from './instruction-key.ts';
import type { LayerInstruction, StageInstructions, StageState } from './stage-instructions.ts';

/**
 * The instructions of a stage in Docker's classic builder. Each has an image, and its key covers the image before it
 * and the whole configuration. So any change executes all later instructions.
 */
export class ClassicInstructions implements StageInstructions {
  image: StoredImage | undefined;
  readonly #build: Build;
  /** False with `--no-cache`, and after an instruction that was not in the cache. */
  #usesCache: boolean;

  constructor(build: Build, base: StoredImage | undefined, usesCache: boolean) {
    this.#build = build;
    this.image = base;
    this.#usesCache = usesCache;
  }

  async addMetadata(text: string, stage: StageState): Promise<void> {
    const command = [...shellOf(stage.config.run), '#(nop) ', text];
    const execute = (): Promise<undefined> => Promise.resolve(undefined);
    await this.addFiles({ input: {}, command, text, hasContainer: true, execute }, stage);
  }

  async addFiles(instruction: LayerInstruction, { config, report }: StageState): Promise<void> {
    const { input, command } = instruction;
    const { author } = config;
    const key = keyOf({
      image: this.image?.id ?? this.#build.platform,
      author,
      run: withoutEmptyFields(config.run),
      command,
      input,
    });
    const createdBy = command.join(' ');
    const found = this.#usesCache ? await this.#find(key, createdBy, config) : undefined;
    if (found) {
      this.#advanceTo(found, key);
      return await report.cached();
    }
    this.#usesCache = false;
    await this.#withContainer(instruction.hasContainer ? report : undefined, async (id) => {
      using lease = this.#build.modules.images.store.lease();
      const history = { created_by: createdBy, ...(author !== '' && { author }) };
      this.#advanceTo(
        await this.#write(key, config, { layer: await instruction.execute(id, lease), history }),
        key,
      );
    });
  }

  finish(): Promise<StoredImage | undefined> {
    return Promise.resolve(this.image);
  }

  /** Searches the local images, then the history of the images that `--cache-from` names. */
  async #find(key: string, createdBy: string, config: StageConfig): Promise<StoredImage | undefined> {
    const { modules, cacheSources } = this.#build;
    const local = modules.images.store.table
      .images()
      .findLast((image) => image.cacheKey === key && !image.removed && cacheSources.allows(image));
    if (local) return local;
    const instruction = cacheSources.instruction(this.image, createdBy);
    if (!instruction) return undefined;
    // A history shows neither quotes nor the platform, so an equal history may belong to another image.
    const runs = [instruction.image.config.config ?? {}, config.run].map(withoutEmptyFields);
    const platform = this.image ? configPlatform(this.image.config) : this.#build.platform;
    const isSame =
      isDeepStrictEqual(runs[0], runs[1]) && samePlatform(configPlatform(instruction.image.config), platform);
    if (instruction.isLast && isSame) return await this.#markAsInstruction(key, instruction.image);
    const { history, layer } = instruction;
    return await this.#write(key, config, { layer, history, created: history.created });
  }

  /** Adds the key to a `--cache-from` image that is the result of this instruction, so that later builds find it directly. */
  async #markAsInstruction(cacheKey: string, image: StoredImage): Promise<StoredImage> {
    if (image.cacheKey !== undefined) return image;
    const parent = this.image?.id;
    const known = { ...image, cacheKey, ...(parent !== undefined && { parent }) };
    await this.#build.modules.images.store.table.change((edit) => edit.put(known));
    return known;
  }

  /** Prints the messages about an instruction's intermediate container. `--rm` and `--force-rm` decide whether it is removed. */
  async #withContainer(
    report: InstructionReport | undefined,
    work: (id: string) => Promise<void>,
  ): Promise<void> {
    const { options, modules, signal } = this.#build;
    const id = randomId(modules.random);
    await report?.note(` ---> Running in ${shortId(id)}\n`);
    const removed = ` ---> Removed intermediate container ${shortId(id)}\n`;
    try {
      await work(id);
    } catch (error) {
      if (options.forceRemove && !signal.aborted) await report?.note(removed);
      throw error;
    }
    if (options.remove || options.forceRemove) await report?.note(removed);
  }

  #write(
    cacheKey: string,
    { run }: StageConfig,
    made: Pick<NewImage, 'layer' | 'history' | 'created'>,
  ): Promise<StoredImage> {
    const { modules, results } = this.#build;
    const image = { base: this.image, run, cacheKey, lease: results.lease, ...made };
    return writeImage(modules.images.store, { ...image, platform: this.#build.platform });
  }

  #advanceTo(image: StoredImage, key: string): void {
    this.#build.results.add(key, image);
    this.image = image;
  }
}
