import { isDeepStrictEqual } from 'node:util';
import { configPlatform, formatPlatform } from '#proto/image/platform.ts';
import type { StoredImage } from '../../image/image-table.ts';
import { BUILDKIT_COMMENT, type HistoryEntry } from '../../image/oci.ts';
import { type NewImage, withoutEmptyFields, writeImage } from '../../image/write.ts';
import { type Build, randomId } from '../build.ts';
import type { StageConfig } from '../instructions/metadata.ts';
import type { InstructionReport } from '../report.ts';
import type { InstructionResult } from './build-cache.ts';
import { keyOf } from './instruction-key.ts';
import type { LayerInstruction, StageInstructions, StageState } from './stage-instructions.ts';
import { datedHistory, type StageLayers } from './stage-layers.ts';

/**
 * The instructions of a stage as BuildKit caches them. The key of an instruction covers its input and the key of the instruction before it, so a
 * change of the configuration executes only the instructions that read it.
 *
 * The result of an instruction is a hidden image with the layers so far, and one history entry for each instruction, whose comment is the
 * instruction's key. It has no configuration: builds with different ones share it, and may export it in their caches.
 */
export class BuildkitInstructions implements StageInstructions {
  readonly #build: Build;
  readonly #base: StoredImage | undefined;
  #layers: StageLayers;
  #hasInstructions = false;

  constructor(build: Build, base: StoredImage | undefined, usesCache: boolean) {
    this.#build = build;
    this.#base = base;
    const platform = formatPlatform(base ? configPlatform(base.config) : build.platform);
    const key = keyOf({ platform, layers: base?.chain.at(-1), project: build.options.project });
    const earlier = base && build.results.stages.get(base.id);
    const layers = earlier ?? { origin: base, result: undefined, key, history: [], usesCache };
    this.#layers = { ...layers, usesCache: usesCache && layers.usesCache };
  }

  get image(): StoredImage | undefined {
    return this.#layers.result ?? this.#layers.origin;
  }

  addMetadata(text: string): Promise<void> {
    this.#add({ created_by: text, comment: BUILDKIT_COMMENT, empty_layer: true });
    return Promise.resolve();
  }

  async addFiles(instruction: LayerInstruction, { config: { author }, report }: StageState): Promise<void> {
    const { usesCache, key: before } = this.#layers;
    const key = keyOf({ before, input: instruction.input });
    const { image, isCached } = await this.#build.results.once(`${key} ${usesCache}`, () =>
      this.#resultOf(key, instruction, report),
    );
    this.#layers = { ...this.#layers, result: image, key };
    this.#add({ created_by: instruction.text, comment: BUILDKIT_COMMENT, ...(author !== '' && { author }) });
    if (isCached) await report.cached();
  }

  async finish({ run, author }: StageConfig): Promise<StoredImage | undefined> {
    const base = this.#base;
    const runs = [base?.config.config ?? {}, run].map(withoutEmptyFields);
    if (base && !this.#hasInstructions && isDeepStrictEqual(runs[0], runs[1])) return base;
    const { history, created } = datedHistory(this.#layers);
    const image = await this.#write(history, { run, author, created });
    this.#build.results.stages.set(image.id, this.#layers);
    return image;
  }

  #add(entry: HistoryEntry): void {
    this.#hasInstructions = true;
    this.#layers = { ...this.#layers, history: [...this.#layers.history, entry] };
  }

  /**
   * If another build executes the same instruction, waits for it and uses its result. Two results of one instruction would give one of
   * the images another digest in its next build.
   */
  #resultOf(
    key: string,
    instruction: LayerInstruction,
    report: InstructionReport,
  ): Promise<InstructionResult> {
    const { modules, signal } = this.#build;
    const work = (): Promise<InstructionResult> => this.#findOrExecute(key, instruction, report);
    return this.#layers.usesCache
      ? modules.cache.runningInstructions.run(key, signal, () => undefined, work)
      : work();
  }

  async #findOrExecute(
    key: string,
    instruction: LayerInstruction,
    report: InstructionReport,
  ): Promise<InstructionResult> {
    const found = this.#layers.usesCache ? await this.#find(key, report) : undefined;
    const image = found ?? (await this.#execute(key, instruction));
    this.#build.results.add(key, image);
    if (found) this.#addEarlierInstructions(found);
    return { image, isCached: found !== undefined };
  }

  /** Returns the newest local result of an instruction, or else that of an imported cache. */
  async #find(key: string, { progress }: InstructionReport): Promise<StoredImage | undefined> {
    const { modules, imported, results } = this.#build;
    const images = modules.images.store.table.images();
    const local = images.findLast(({ cacheKey, removed }) => cacheKey === key && !removed);
    if (local) results.lease.add(local.id);
    const place = { origin: this.#layers.origin, layers: (this.image?.chain.length ?? 0) + 1 };
    return local ?? (await imported?.find(key, place, progress));
  }

  /**
   * A cached result may lie on older results of the earlier instructions than the newest ones. The stage then continues with these,
   * and an exported cache needs them.
   */
  #addEarlierInstructions({ chain }: StoredImage): void {
    if (chain.at(-2) === this.image?.chain.at(-1)) return;
    const { modules, results } = this.#build;
    for (const image of modules.images.store.table.images()) {
      const { cacheKey } = image;
      const isBelow = image.chain.at(-1) === chain[image.chain.length - 1];
      if (isBelow && cacheKey !== undefined && results.images.has(cacheKey)) results.add(cacheKey, image);
    }
  }

  async #execute(cacheKey: string, instruction: LayerInstruction): Promise<StoredImage> {
    const { images, random } = this.#build.modules;
    using lease = images.store.lease();
    const layer = await instruction.execute(randomId(random), lease);
    const history = { created_by: instruction.text, comment: cacheKey };
    return await this.#write(this.#layers.result?.config.history ?? [], {
      run: {},
      cacheKey,
      layer,
      history,
    });
  }

  /** Writes a hidden image with the stage's layers and this history. */
  #write(history: readonly HistoryEntry[], made: Omit<NewImage, 'base'>): Promise<StoredImage> {
    const { modules, results, platform } = this.#build;
    const { image } = this;
    // A cached result may have the layers of the base image in another compression, which its registry does not have.
    const below = this.#layers.origin?.content.layers ?? [];
    const base = image && {
      ...image,
      config: { ...image.config, history: [] },
      content: { ...image.content, layers: [...below, ...image.content.layers.slice(below.length)] },
    };
    const common = { base, platform, earlierHistory: history, hidden: true, lease: results.lease } as const;
    return writeImage(modules.images.store, { ...common, ...made });
  }
}
