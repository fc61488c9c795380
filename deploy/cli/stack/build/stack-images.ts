import type { DeploymentRequest, NamedJson, StackJson, StackPlanView } from '#proto/api/stacks.ts';
import { SOURCES_LABEL } from '#proto/api/stacks.ts';
import { BASES_LABEL, formatBases } from '#proto/types/build-bases.ts';
import type { StackBuild } from '../../compose/builds.ts';
import type { StackClient } from '../stack-client.ts';
import type { BuildOrder } from './build-order.ts';
import type { Recipe } from './recipe.ts';
import {
  buildFor,
  buildNamed,
  imageMountsOf,
  imageOf,
  withBuiltImages,
  withImages,
  withPlannedImages,
} from './run-builds.ts';
import { joined, type Sources, sourcesReader, type View } from './sources.ts';
import { type Comparison, type Consumer, compareSources, NOT_COMPARED } from './unchanged.ts';

export interface StackImagesOpts {
  readonly order: BuildOrder;
  /** The start of the names of new images. */
  readonly prefix: string;
  /** The short names of the services that are built anew, without the cache. */
  readonly rebuild: readonly string[];
  /** The user's Docker builds. Unless it pulls, its bases may be older than those of the cluster. */
  readonly buildsElsewhere?: boolean;
}

interface BuildConsumer extends Consumer {
  readonly recipes: readonly Recipe[];
}

/** Decides which services of a stack keep their built images, and which builds have to run for the others. */
export class StackImages {
  readonly #opts: StackImagesOpts;
  readonly #builds: readonly StackBuild[];
  readonly #read: SourcesReader;
  #consumers: readonly BuildConsumer[] = [];
  #comparison: Comparison = NOT_COMPARED;
  /** The full names of the services that keep their images. */
  #kept: ReadonlySet<string> = new Set();

  constructor(opts: StackImagesOpts) {
    this.#opts = opts;
    this.#read = sourcesReader(opts.order);
    this.#builds = [...opts.order.keys()].flatMap(({ services }) => services);
  }

  /** Reads the sources, and asks the manager what the services were built from. Until then, no service keeps its images. */
  async compare({ Services }: StackJson, stack: Pick<StackClient, 'ask'>): Promise<void> {
    this.#consumers = Services.flatMap((service) => this.#consumerOf(service) ?? []);
    if (this.#consumers.length === 0) return;
    this.#comparison = await compareSources(stack, this.#consumers);
    const forced = this.#consumers.filter(({ recipes }) =>
      [...this.#withNeeds(recipes)].some(this.#isForced),
    );
    this.#kept = this.#comparison.unchanged.difference(new Set(forced.map(({ name }) => name)));
  }

  /**
   * A member of the project can give any image the label of any sources. So if the plan gives such an image other settings,
   * which may be an administrator's, it is built again. The plan replaces its tasks in any case.
   */
  distrust({ NewContainers = [] }: Pick<StackPlanView, 'NewContainers'>): void {
    const doubted = NewContainers.filter((name) => this.#comparison.present.get(name)?.IsOfMember);
    this.#kept = this.#kept.difference(new Set(doubted));
  }

  /** The builds that have to run. They include those that they need, whose tags this manager may lack. */
  get order(): BuildOrder {
    const open = this.#consumers.filter(({ name }) => !this.#kept.has(name));
    const wanted = this.#withNeeds(open.flatMap(({ recipes }) => recipes));
    const runs = new Map([...wanted].map((recipe) => [recipe, this.#toRun(recipe)]));
    const runOf = (recipe: Recipe): Recipe => runs.get(recipe) as Recipe;
    const entries = [...this.#opts.order].filter(([recipe]) => wanted.has(recipe));
    return new Map(entries.map(([recipe, needs]) => [runOf(recipe), needs.map(runOf)]));
  }

  /** Whether the builds read only the files that their Dockerfiles name. */
  get knowsSources(): boolean {
    return this.#consumers.every((each) => this.#comparison.labelOf(each, { Image: '', Mounts: {} }));
  }

  /** The short names of the services whose builds have to run. */
  get unbuilt(): string[] {
    return [...this.order.keys()].flatMap(({ services }) => services.map(({ service }) => service));
  }

  /** Returns the request for a plan before the builds. Labels stay as they are, so that it shows only certain changes. */
  planned(request: DeploymentRequest): DeploymentRequest {
    const open = request.Services.filter(
      (each) => !this.#kept.has(each.Name) && buildFor(each, this.#builds),
    );
    const { Services } = withPlannedImages(request, this.#builds, this.#opts.prefix);
    const labelled = Services.map((service) => withLabels(service, this.#presentLabels(service.Name)));
    return {
      ...request,
      Services: labelled.map(this.#withKeptImages),
      Unbuilt: [...(request.Unbuilt ?? []), ...open.map(({ Name }) => Name)],
    };
  }

  /** Returns the request with the kept images, and with the results of `runBuilds` for `order`. */
  built(request: DeploymentRequest, images: ReadonlyMap<string, string>): DeploymentRequest {
    const read = sourcesReader(this.#opts.order);
    const Services = withBuiltImages(request, this.#builds, images).Services.map((service) => {
      const labels = this.#kept.has(service.Name)
        ? this.#presentLabels(service.Name)
        : this.#newLabels(service, read);
      return this.#withKeptImages(withLabels(service, labels));
    });
    return { ...request, Services };
  }

  #consumerOf(service: NamedJson): BuildConsumer | undefined {
    const own = buildFor(service, this.#builds);
    const mounts = Object.entries(imageMountsOf(service)).flatMap(([target, source]) => {
      const build = buildNamed(source, this.#builds);
      return build === undefined ? [] : { target, build };
    });
    const builds = [...(own ? [own] : []), ...mounts.map(({ build }) => build)];
    if (builds.length === 0) return undefined;
    const recipes = builds.flatMap((build) =>
      [...this.#opts.order.keys()].filter(({ services }) => services.includes(build)),
    );
    const names = { hash: builds.map(({ image }) => image).join(), bases: [] };
    const read = (view: View): Sources | undefined =>
      joined([names, ...recipes.map((each) => this.#read(each, view))]);
    const sources = { sources: read('portable'), otherSources: () => [read('lenient')] };
    const targets = mounts.map(({ target }) => target);
    return { name: service.Name, runsBuild: own !== undefined, targets, recipes, ...sources };
  }

  /** The sources are unknown if files have changed since `compare`: the build may have read either version. */
  #newLabels(service: NamedJson, read: SourcesReader): BuildLabels {
    const consumer = this.#consumers.find(({ name }) => name === service.Name);
    if (consumer === undefined) return {};
    const [Image, Mounts] = [imageOf(service), imageMountsOf(service)];
    const isSame = consumer.recipes.every((recipe) => read(recipe)?.hash === this.#read(recipe)?.hash);
    const Sources = isSame ? this.#comparison.labelOf(consumer, { Image, Mounts }) : undefined;
    const knowsBases =
      Sources && (!this.#opts.buildsElsewhere || consumer.sources?.bases.every(({ Pull }) => Pull));
    const bases = knowsBases ? this.#comparison.basesOf(consumer) : null;
    const built = [
      ...(consumer.runsBuild ? [Image] : []),
      ...consumer.targets.map((target) => Mounts[target] ?? ''),
    ];
    return { Sources, Bases: formatBases(new Map(built.map((image) => [image.replace(/^.*@/, ''), bases]))) };
  }

  #presentLabels(name: string): BuildLabels {
    const isBuilt = this.#consumers.some((consumer) => consumer.name === name);
    return (isBuilt && this.#comparison.present.get(name)) || {};
  }

  readonly #withKeptImages = (service: NamedJson): NamedJson => {
    const consumer = this.#consumers.find(({ name }) => name === service.Name);
    const present = this.#comparison.present.get(service.Name);
    if (consumer === undefined || present === undefined || !this.#kept.has(service.Name)) return service;
    return withImages(service, consumer.runsBuild ? present.Image : undefined, ({ Target }) =>
      consumer.targets.includes(String(Target)) ? present.Mounts[String(Target)] : undefined,
    );
  };

  readonly #isForced = ({ services }: Recipe): boolean =>
    services.some(({ service }) => this.#opts.rebuild.includes(service));

  #toRun(recipe: Recipe): Recipe {
    return this.#isForced(recipe) ? { ...recipe, build: { ...recipe.build, no_cache: true } } : recipe;
  }

  #withNeeds(recipes: readonly Recipe[]): Set<Recipe> {
    const reached = new Set(recipes);
    for (const recipe of reached) for (const next of this.#opts.order.get(recipe) ?? []) reached.add(next);
    return reached;
  }
}

interface BuildLabels {
  readonly Sources?: string | undefined;
  readonly Bases?: string;
}

function withLabels(service: NamedJson, { Sources, Bases }: BuildLabels): NamedJson {
  const labels = { ...(Sources && { [SOURCES_LABEL]: Sources }), ...(Bases && { [BASES_LABEL]: Bases }) };
  return Sources || Bases ? { ...service, Labels: { ...service.Labels, ...labels } } : service;
}

type SourcesReader = ReturnType<typeof sourcesReader>;
