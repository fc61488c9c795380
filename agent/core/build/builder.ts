import { invalid } from '#proto/base/errors.ts';
import { readDockerfile } from '#proto/dockerfile/instruction-parser.ts';
import type { Dockerfile } from '#proto/dockerfile/instructions.ts';
import type { BuildStyle } from '#proto/dockerfile/style.ts';
import { shortId } from '#proto/image/digest.ts';
import { familiarName, type Reference, withDefaultTag } from '#proto/image/reference.ts';
import type { StoredImage } from '../image/image-table.ts';
import { type BuilderModules, type BuildOptions, randomId } from './build.ts';
import { type BuildSources, NO_SOURCES } from './build-sources.ts';
import type { ImportedCaches } from './cache/imported-caches.ts';
import { CacheSources } from './cache-sources.ts';
import { prepareContext } from './context.ts';
import { BuildFolders } from './folders.ts';
import { InstructionResults } from './instruction-results.ts';
import type { BuildOutput } from './output.ts';
import { localImage, withPlatform } from './platform-images.ts';
import type { BuildReport, InstructionReport, PlannedInstruction } from './report.ts';
import { runStages } from './run-stages.ts';
import { selectTarget, targetPlatform } from './target.ts';

export { remoteContext } from './remote-context.ts';

/** A build whose files and secrets come from its client when they are needed. */
export interface BuildRequest {
  /** Content of the Dockerfile. */
  readonly text: string;
  readonly options: BuildOptions;
  readonly sources: BuildSources;
  readonly report: BuildReport;
  readonly signal: AbortSignal;
  /** Collects the results of the instructions, and protects them from garbage collection until it is disposed. */
  readonly results: InstructionResults;
  /** Caches that the client named. */
  readonly imported?: ImportedCaches;
}

/**
 * Builds an image as BuildKit does and returns it untagged, as build cache.
 * Throws ShoalErrors with BuildKit's messages. Errors in the Dockerfile have a DockerfileError as cause.
 */
export async function solve(
  request: BuildRequest,
  modules: BuilderModules,
): Promise<StoredImage | undefined> {
  const { store } = modules.images;
  using folders = new BuildFolders(store, randomId(modules.random).slice(0, 12));
  const dockerfile = readDockerfile(request.text);
  const { image } = await run('buildkit', { ...request, dockerfile, folders }, modules);
  const { options, results } = request;
  if (!image || !options.platform) return image;
  // The last stage may be `FROM --platform=$BUILDPLATFORM`. As in BuildKit, the result is still for the wanted platform.
  return await withPlatform(store, image, targetPlatform(options), results.lease);
}

/**
 * Builds and tags an image as Docker's classic builder does. `context` is a tar archive, optionally compressed. Throws
 * ShoalErrors with Docker's messages. After a failure, only the images of the successful instructions remain, as build cache.
 */
export async function build(
  context: AsyncIterable<Uint8Array>,
  options: BuildOptions,
  output: BuildOutput,
  signal: AbortSignal,
  modules: BuilderModules,
): Promise<StoredImage> {
  const { store } = modules.images;
  using folders = new BuildFolders(store, randomId(modules.random).slice(0, 12));
  const dockerfile = await prepareContext(context, options, folders.context, store, signal);
  using results = new InstructionResults(modules.cache);
  const report = new ClassicReport(output);
  const sources: BuildSources = { ...NO_SOURCES, context: () => Promise.resolve(folders.context) };
  const request = { options, sources, report, signal, results, dockerfile, folders };
  const { image, warning } = await run('classic', request, modules);
  if (warning !== undefined) await output.text(`${warning}\n`);
  if (!image) throw invalid('No image was generated. Is your Dockerfile empty?');
  await output.text(`Successfully built ${shortId(image.id)}\n`);
  for (const tag of options.tags)
    await output.text(`Successfully tagged ${await tagAs(modules, tag, image)}\n`);
  return image;
}

/** Names an image and returns the name in the form that users type. */
async function tagAs(
  { images: { store } }: Pick<BuilderModules, 'images'>,
  tag: Reference,
  image: StoredImage,
): Promise<string> {
  await store.setName(tag, { image });
  const name = familiarName(withDefaultTag(tag));
  store.event('tag', image.id, { name });
  return name;
}

/** The result of a build; `warning` names the build arguments that no ARG instruction uses. */
interface Solved {
  readonly image: StoredImage | undefined;
  readonly warning?: string;
}

interface PreparedRequest extends Omit<BuildRequest, 'text'> {
  readonly dockerfile: Dockerfile;
  readonly folders: BuildFolders;
}

async function run(style: BuildStyle, request: PreparedRequest, modules: BuilderModules): Promise<Solved> {
  const { options, sources } = request;
  const { store } = modules.images;
  const platform = targetPlatform(options);
  const hasContext = sources.hasNamedContext?.bind(sources);
  const { dockerfile, args } = selectTarget(request.dockerfile, { ...options, style, platform, hasContext });
  const image = await runStages({
    ...request,
    style,
    platform,
    modules,
    dockerfile,
    args,
    cacheSources: new CacheSources(
      store.table,
      style === 'classic' ? knownImages(modules, options.cacheFrom) : undefined,
    ),
  });
  const unused = args.unused();
  if (unused.length === 0) return { image };
  return { image, warning: `[Warning] One or more build-args [${unused.join(' ')}] were not consumed` };
}

/**
 * Returns the local images named by `--cache-from`; undefined if none was named. Missing images are ignored, as the
 * build can do without them.
 */
function knownImages({ images }: BuilderModules, names: readonly string[]): StoredImage[] | undefined {
  if (names.length === 0) return undefined;
  return names.flatMap((name) => localImage(images, name) ?? []);
}

/** Reports a build as the text of Docker's classic builder: `Step 2/5 : RUN make`. */
class ClassicReport implements BuildReport {
  readonly #output: BuildOutput;
  #total = 0;
  #current = 0;

  constructor(output: BuildOutput) {
    this.#output = output;
  }

  planned(instructions: readonly PlannedInstruction[]): void {
    this.#total = instructions.length;
  }

  async begin(instruction: PlannedInstruction): Promise<InstructionReport> {
    const output = this.#output;
    this.#current += 1;
    await output.text(`Step ${this.#current}/${this.#total} : ${instruction.text}\n`);
    return {
      cached: () => output.text(' ---> Using cache\n'),
      output: (stream, text) => (stream === 'stdout' ? output.text(text) : output.errorText(text)),
      note: (text) => output.text(text),
      progress: output.progress,
      completed: (image) => this.#completed(instruction, image),
      failed: () => Promise.resolve(),
    };
  }

  warning(text: string): Promise<void> {
    return this.#output.errorText(`${text}\n`);
  }

  async #completed({ number, total }: PlannedInstruction, image: StoredImage | undefined): Promise<void> {
    await this.#output.text(` ---> ${shortId(image?.id ?? '')}\n`);
    if (number === total && image) await this.#output.built(image.id);
  }
}
