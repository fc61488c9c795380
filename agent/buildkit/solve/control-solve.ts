import { timerWithoutStalls } from '#proto/base/clock.ts';
import { invalid } from '#proto/base/errors.ts';
import type { BuildTerms } from '#proto/http/types.ts';
import type { Digest } from '#proto/image/digest.ts';
import type { BuildMessages } from '#proto/rpc/h2/buildkit-codec.ts';
import { errorOfStatus } from '#proto/rpc/h2/status.ts';
import type { StoredImage } from '../../core/image/image-table.ts';
import type { Images } from '../../core/image/images.ts';
import type { BuildRecord } from '../builds/build-record.ts';
import { cachesOf } from '../caches/cache-options.ts';
import { exportCaches, ownLayers, withInlineCache } from '../caches/export-caches.ts';
import { exportArchive } from '../exporters/archive-exporter.ts';
import { exportToClient } from '../exporters/client-exporters.ts';
import { type BuiltImages, exportedImageOf } from '../exporters/exported-image.ts';
import { type ExporterResponse, exportImage } from '../exporters/image-exporter.ts';
import { checkExporter, epochIn, imageOptionsOf, isOn } from '../exporters/image-options.ts';
import type { VariantModules } from '../exporters/image-variant.ts';
import type { ClientSession } from '../session/sessions.ts';
import { type FrontendModules, solveDockerfile } from './dockerfile-frontend.ts';
import type { FrontendOptions } from './frontend.ts';
import type { BuildResult } from './results.ts';
import { exportersOf } from './unsupported-requests.ts';

type SolveRequest = BuildMessages['SolveRequest'];
type Exporter = BuildMessages['Typed'];

/** Carries out a build from its request to the export of its result, and returns what the exporters tell the client. */
export async function controlSolve(
  build: BuildRecord,
  request: SolveRequest,
  modules: FrontendModules,
): Promise<ExporterResponse> {
  const { frontend, frontendAttrs: options, frontendInputs: inputs } = request;
  const { exports: caches } = cachesOf(request);
  const exporters = exportersOf(request);
  for (const { type, attrs } of exporters)
    for (const warning of checkExporter(type, attrs, epochOf(options))) build.warn(warning);
  const result =
    frontend === ''
      ? await returnedResult(build, modules)
      : await solveDockerfile(build, { frontend, options, inputs, cacheImports: [] }, modules);
  if (request.internal || result === undefined) return {};
  using instructions = result.instructions;
  const session = await modules.sessions.find(request.session, build.signal);
  return await exportAll(build, { ...result, instructions }, { exporters, caches, session }, modules);
}

interface Targets {
  readonly exporters: readonly Exporter[];
  readonly caches: ReturnType<typeof cachesOf>['exports'];
  readonly session: ClientSession;
}

/** Gives the result to all exporters, then writes the caches. */
async function exportAll(
  build: BuildRecord,
  result: BuildResult,
  { exporters, caches, session }: Targets,
  { images, terms }: FrontendModules,
): Promise<ExporterResponse> {
  const { store } = images;
  using lease = store.lease();
  const modules = { store, lease, signal: build.signal };
  const built = await builtImages(result, caches, modules);
  let response: ExporterResponse = {};
  for (const [number, exporter] of exporters.entries()) {
    const output = { ...exporter, number, session, receiver: terms?.receiver };
    response = { ...response, ...(await exportResult(build, built, output, images, modules)) };
  }
  const { image, variants, instructions } = result;
  const cacheable = { images: variants.length > 0 ? variants : image ? [image] : [], instructions };
  return { ...response, ...(await exportCaches({ build, session }, caches, cacheable, images)) };
}

/** Returns the images of a build, with an inline cache if the client asked for one; undefined if it made no image. */
async function builtImages(
  { image, variants, instructions }: BuildResult,
  caches: Targets['caches'],
  { store, lease }: VariantModules,
): Promise<BuiltImages | undefined> {
  if (!image) return undefined;
  const own = new Set(ownLayers([...instructions.images]).map(({ digest }) => digest));
  const isOwn = (layer: Digest): boolean => own.has(layer);
  if (!caches.some(({ type }) => type === 'inline')) return { image, variants, isOwn };
  const withCache = (one: StoredImage): Promise<StoredImage> =>
    withInlineCache(one, instructions, store, lease);
  if (variants.length === 0) return { image: await withCache(image), variants, isOwn };
  const all = await Promise.all(variants.map(withCache));
  return { image: all[variants.indexOf(image)] ?? image, variants: all, isOwn };
}

/** Returns SOURCE_DATE_EPOCH, the build argument that fixes the timestamps of images for reproducible builds. */
function epochOf(options: FrontendOptions): string | undefined {
  return options['build-arg:SOURCE_DATE_EPOCH'];
}

/** How long a build without a frontend waits for the client's first call to the gateway, which clients make at once. */
const GATEWAY_WAIT_MS = 10_000;

/** Waits for the result that the client returns after it has directed the build itself. */
async function returnedResult(
  build: BuildRecord,
  { results, clock }: FrontendModules,
): Promise<BuildResult | undefined> {
  const cancelTimer = timerWithoutStalls(clock, GATEWAY_WAIT_MS, () => {
    if (!build.isDirected)
      build.returned.reject(invalid('the request names no frontend: use the frontend dockerfile.v0'));
  });
  const { result, error } = await build.returned.promise.finally(cancelTimer);
  if (error && error.code !== 0) throw errorOfStatus(error.code, error.message, error.details);
  const id = result?.ref?.id ?? '';
  return id === '' ? undefined : results.find(id);
}

interface Output extends Exporter {
  readonly number: number;
  readonly session: ClientSession;
  readonly receiver: BuildTerms['receiver'];
}

async function exportResult(
  build: BuildRecord,
  built: BuiltImages | undefined,
  { type, attrs, number, session, receiver }: Output,
  images: Images,
  modules: VariantModules,
): Promise<ExporterResponse> {
  const epoch = epochOf(build.options);
  if (type === 'local' || type === 'tar') {
    const all = built ? (built.variants.length > 0 ? built.variants : [built.image]) : [];
    const isIndex = built !== undefined && built.variants.length > 0;
    // As in BuildKit, `platform-split` has no effect on an archive.
    const isSplit = type === 'local' && 'platform-split' in attrs ? isOn(attrs, 'platform-split') : isIndex;
    const target = { session, kind: type, number, isSplit, epoch: epochIn(attrs, epoch) } as const;
    await exportToClient(build, all, target, images.store);
    return {};
  }
  if (!built) throw invalid('No image was generated. Is your Dockerfile empty?');
  const exported = await exportedImageOf(built, imageOptionsOf(attrs, epoch), modules);
  if (type === 'oci' || type === 'docker')
    return await exportArchive(build, exported, { session, kind: type, number, attrs }, images.store);
  return await exportImage(build, exported, { session, attrs, receiver }, images);
}
