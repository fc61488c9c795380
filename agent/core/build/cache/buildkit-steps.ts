import { isDeepStrictEqual } from 'node:util';
import { configPlatform, formatPlatform } from '#proto/image/platform.ts';
import type { StoredImage } from '../../image/image-table.ts';
import { BUILDKIT_COMMENT, type HistoryEntry } from '../../image/oci.ts';
import { type NewImage, withoutEmptyFields, writeImage } from '../../image/write.ts';
import { type Build, randomId } from '../build.ts';
import type { StepReport } from '../report.ts';
import type { StageConfig } from '../steps/metadata.ts';
import type { StepResult } from './build-cache.ts';
import { datedHistory, type StageLayers } from './stage-layers.ts';
import type { LayerStep, StageState, StageSteps } from './stage-steps.ts';
import { keyOf } from './step-key.ts';

/**
 * The steps of a stage as BuildKit caches them. The key of a step covers its input and the key of the step before it, so a
 * change of the configuration executes only the steps that read it.
 *
 * The result of a step is a hidden image with the layers so far, and one history entry for each step, whose comment is the
 * step's key. It has no configuration: builds with different ones share it, and may export it in their caches.
 */
export class BuildkitSteps implements StageSteps {
  readonly #build: Build;
  readonly #base: StoredImage | undefined;
  #layers: StageLayers;
  #hasSteps = false;

  constructor(build: Build, base: StoredImage | undefined, usesCache: boolean) {
    this.#build = build;
    this.#base = base;
    const platform = formatPlatform(base ? configPlatform(base.config) : build.platform);
    const key = keyOf({ platform, layers: base?.chain.at(-1), project: build.options.project });
    const earlier = base && build.results.stages.get(base.id);
    const layers = earlier ?? { origin: base, step: undefined, key, history: [], usesCache };
    this.#layers = { ...layers, usesCache: usesCache && layers.usesCache };
  }

  get image(): StoredImage | undefined {
    return this.#layers.step ?? this.#layers.origin;
  }

  addMetadata(text: string): Promise<void> {
    this.#add({ created_by: text, comment: BUILDKIT_COMMENT, empty_layer: true });
    return Promise.resolve();
  }

  async addFiles(step: LayerStep, { config: { author }, report }: StageState): Promise<void> {
    const { usesCache, key: before } = this.#layers;
    const key = keyOf({ before, input: step.input });
    const { image, isCached } = await this.#build.results.once(`${key} ${usesCache}`, () =>
      this.#resultOf(key, step, report),
    );
    this.#layers = { ...this.#layers, step: image, key };
    this.#add({ created_by: step.text, comment: BUILDKIT_COMMENT, ...(author !== '' && { author }) });
    if (isCached) await report.cached();
  }

  async finish({ run, author }: StageConfig): Promise<StoredImage | undefined> {
    const base = this.#base;
    const runs = [base?.config.config ?? {}, run].map(withoutEmptyFields);
    if (base && !this.#hasSteps && isDeepStrictEqual(runs[0], runs[1])) return base;
    const { history, created } = datedHistory(this.#layers);
    const image = await this.#write(history, { run, author, created });
    this.#build.results.stages.set(image.id, this.#layers);
    return image;
  }

  #add(entry: HistoryEntry): void {
    this.#hasSteps = true;
    this.#layers = { ...this.#layers, history: [...this.#layers.history, entry] };
  }

  /**
   * If another build executes the same step, waits for it and uses its result. Two results of one step would give one of
   * the images another digest in its next build.
   */
  #resultOf(key: string, step: LayerStep, report: StepReport): Promise<StepResult> {
    const { modules, signal } = this.#build;
    const work = (): Promise<StepResult> => this.#findOrExecute(key, step, report);
    return this.#layers.usesCache
      ? modules.cache.runningSteps.run(key, signal, () => undefined, work)
      : work();
  }

  async #findOrExecute(key: string, step: LayerStep, report: StepReport): Promise<StepResult> {
    const found = this.#layers.usesCache ? await this.#find(key, report) : undefined;
    const image = found ?? (await this.#execute(key, step));
    this.#build.results.add(key, image);
    if (found) this.#addEarlierSteps(found);
    return { image, isCached: found !== undefined };
  }

  /** Returns the newest local result of a step, or else that of an imported cache. */
  async #find(key: string, { progress }: StepReport): Promise<StoredImage | undefined> {
    const { modules, imported, results } = this.#build;
    const images = modules.images.store.table.images();
    const local = images.findLast(({ cacheKey, removed }) => cacheKey === key && !removed);
    if (local) results.lease.add(local.id);
    const place = { origin: this.#layers.origin, layers: (this.image?.chain.length ?? 0) + 1 };
    return local ?? (await imported?.find(key, place, progress));
  }

  /**
   * A cached result may lie on older results of the earlier steps than the newest ones. The stage then continues with these,
   * and an exported cache needs them.
   */
  #addEarlierSteps({ chain }: StoredImage): void {
    if (chain.at(-2) === this.image?.chain.at(-1)) return;
    const { modules, results } = this.#build;
    for (const image of modules.images.store.table.images()) {
      const { cacheKey } = image;
      const isBelow = image.chain.at(-1) === chain[image.chain.length - 1];
      if (isBelow && cacheKey !== undefined && results.images.has(cacheKey)) results.add(cacheKey, image);
    }
  }

  async #execute(cacheKey: string, step: LayerStep): Promise<StoredImage> {
    const { images, random } = this.#build.modules;
    using lease = images.store.lease();
    const layer = await step.execute(randomId(random), lease);
    const history = { created_by: step.text, comment: cacheKey };
    return await this.#write(this.#layers.step?.config.history ?? [], { run: {}, cacheKey, layer, history });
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
