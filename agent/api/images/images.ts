import { invalid, ShoalError } from '#proto/base/errors.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import { parseFilters } from '#proto/http/filters.ts';
import { fieldNames } from '#proto/http/json-names.ts';
import { registryAuth } from '#proto/http/registry-auth.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, boolQuery, emptyReply, json, type Reply, streamReply } from '#proto/http/types.ts';
import type { Platform } from '#proto/image/platform.ts';
import { configPlatform, parsePlatform } from '#proto/image/platform.ts';
import {
  familiarRepository,
  parseReference,
  type Reference,
  withDefaultTag,
} from '#proto/image/reference.ts';
import { applyChanges } from '../../core/build/changes.ts';
import { importImage } from '../../core/image/archives/import.ts';
import { loadedLines, loadImages } from '../../core/image/archives/load.ts';
import { saveImages } from '../../core/image/archives/save.ts';
import type { Images } from '../../core/image/images.ts';
import { LIST_FILTERS, listImages, PRUNE_FILTERS } from '../../core/image/list.ts';
import { noProgress } from '../../core/image/progress.ts';
import { pruneImages } from '../../core/image/prune.ts';
import { removeImage } from '../../core/image/remove.ts';
import { removeVariants } from '../../core/image/remove-variants.ts';
import { findForPlatform } from '../../core/image/variants.ts';
import { push } from '../../core/registry/push.ts';
import type { Registries } from '../../core/registry/registries.ts';
import { contentAt, parseWebUrl } from '../../core/registry/web.ts';
import { historyShape, inspectShape, sharedLayers, summaryShape } from './image-shapes.ts';
import { manifestFields } from './manifest-shapes.ts';
import { type MessageStream, streamMessages } from './message-stream.ts';

export interface ImageRouteModules {
  readonly images: Images;
  readonly registries: Registries;
}

/** Returns the routes below /images. */
export function imageRoutes(modules: ImageRouteModules): Route[] {
  const { images } = modules;
  const { store } = images;
  return [
    route('GET /images/json', 'engine', (request) => list(request, images)),
    route('GET /images/get', 'engine', (request) => save(request.query.getAll('names'), request, images)),
    route('GET /images/{name*}/get', 'engine', (request) => save([request.ref], request, images)),
    route('GET /images/{name*}/json', 'view', (request) => inspect(request, images)),
    route('GET /images/{name*}/history', 'engine', async ({ ref, query }) =>
      json(historyShape(store, await findForPlatform(store, ref, platformQuery(query)))),
    ),
    route('POST /images/create', 'engine', (request) => create(request, images)),
    route('POST /images/load', 'engine', (request) => load(request, images)),
    route('POST /images/prune', 'engine', (request) => prune(request, images)),
    route('POST /images/{name*}/push', 'engine', (request) => pushImage(request, modules)),
    route('POST /images/{name*}/tag', 'engine', (request) => tag(request, images)),
    route('DELETE /images/{name*}', 'engine', (request) => remove(request, images)),
  ];
}

/** Up to API 1.40 the parameter `filter` is a pattern of names. */
const NAME_FILTER_MINOR_MAX = 40;
/** The API versions that added the parameter `manifests` to the list and to inspect, and `identity`, which implies it. */
const MANIFESTS_MINOR_MIN = { list: 47, inspect: 48, identity: 54 } as const;
/** Before API 1.46, clients sent `platform` with a push although it had no meaning. */
const PUSH_PLATFORM_MINOR_MIN = 46;

function list({ query, version }: ApiRequest, { store }: Images): Reply {
  const { minor } = version;
  const filters = new Map(parseFilters(query, LIST_FILTERS));
  const pattern = minor <= NAME_FILTER_MINOR_MAX && query.get('filter');
  if (pattern) filters.set('reference', [...(filters.get('reference') ?? []), pattern]);
  const withManifests =
    (minor >= MANIFESTS_MINOR_MIN.list && boolQuery(query, 'manifests')) ||
    (minor >= MANIFESTS_MINOR_MIN.identity && boolQuery(query, 'identity'));
  const opts = { version, shared: boolQuery(query, 'shared-size') ? sharedLayers(store) : undefined };
  const shapes = listImages(store, filters, boolQuery(query, 'all')).map(({ image, names }) => ({
    ...summaryShape(store, image, names, opts),
    ...(withManifests && manifestFields(store, image, minor)),
  }));
  return json(shapes);
}

async function inspect({ ref, query, version }: ApiRequest, { store }: Images): Promise<Reply> {
  const platform = platformQuery(query);
  const withManifests = version.minor >= MANIFESTS_MINOR_MIN.inspect && boolQuery(query, 'manifests');
  if (withManifests && platform)
    throw invalid('conflicting options: manifests and platform options cannot both be set');
  const names = store.table.namesOf(store.resolve(ref));
  const image = await findForPlatform(store, ref, platform);
  return json({
    ...inspectShape(store, image, names, version),
    ...(withManifests && manifestFields(store, image, version.minor, ref)),
  });
}

function save(names: readonly string[], request: ApiRequest, { store }: Images): Reply {
  const wanted = names.flatMap((name) => name.split(',')).filter((name) => name !== '');
  return streamReply('application/x-tar', saveImages(store, wanted, archivePlatforms(request)));
}

async function create(request: ApiRequest, images: Images): Promise<Reply> {
  const { query } = request;
  const fromImage = query.get('fromImage');
  if (fromImage !== null && fromImage !== '') return await pull(request, fromImage, images);
  const source = query.get('fromSrc');
  if (source === null) throw invalid('expected the query parameter fromImage or fromSrc');
  return await importFrom(source, request, images);
}

/**
 * Combines the query parameters `fromImage` and `tag` (a tag or a digest) into a reference. If the result has neither tag
 * nor digest, a pull fetches all tags.
 */
function pulledReference(fromImage: string, tag: string): Reference {
  const reference = parseReference(fromImage);
  if (tag === '') return reference;
  const { domain, path } = reference;
  return parseReference(`${domain}/${path}${tag.includes(':') ? '@' : ':'}${tag}`);
}

async function pull(
  { query, headers, signal }: ApiRequest,
  fromImage: string,
  images: Images,
): Promise<Reply> {
  // Old clients end the name with a colon to pull all tags.
  const reference = pulledReference(fromImage.replace(/:$/, ''), query.get('tag') ?? '');
  if (familiarRepository(reference) === 'scratch')
    throw new ShoalError('FORBIDDEN', "'scratch' is a reserved name");
  const auth = registryAuth(headers);
  const platform = platformQuery(query);
  return await streamMessages(signal, async (out, stop) => {
    const opts = { auth, platform, progress: out.progress, signal: stop };
    const isAll = reference.tag === undefined && reference.digest === undefined;
    if (isAll) await images.pullAll(reference, opts);
    else await images.pull(reference, opts);
  });
}

async function importFrom(
  source: string,
  { query, body, signal }: ApiRequest,
  { store, web }: Images,
): Promise<Reply> {
  const url = source === '-' ? undefined : importAddress(source);
  const repository = query.get('repo') ?? '';
  const tag = query.get('tag') ?? '';
  const name = repository === '' ? undefined : newTag(repository, tag);
  const platform = platformQuery(query);
  const run = applyChanges({}, query.getAll('changes'));
  return await streamMessages(signal, async (out, stop) => {
    const comment = query.get('message') || `Imported from ${source}`;
    if (url) await out.write({ status: `Downloading from ${url.href}` });
    const archive = url ? contentAt(url, web, out.progress, stop) : body;
    const image = await importImage(store, archive, {
      run,
      comment,
      platform,
      signal: stop,
      ...(name && { name }),
    });
    await out.write({ status: image.id });
  });
}

/** Parses the source URL of `docker import`. Without a scheme, http:// is assumed, as in Docker. */
function importAddress(source: string): URL {
  const url = parseWebUrl(source) ?? parseWebUrl(`http://${source}`);
  if (url) return url;
  throw invalid(`invalid source to import from: ${source}`);
}

async function load(request: ApiRequest, { store }: Images): Promise<Reply> {
  const { query, body, signal } = request;
  const platforms = archivePlatforms(request);
  const work = async (out: MessageStream, stop: AbortSignal): Promise<void> => {
    const progress = boolQuery(query, 'quiet', true) ? noProgress : out.progress;
    const loaded = await loadImages(store, body, { platforms, progress, signal: stop });
    for (const line of loadedLines(loaded)) await out.write({ stream: `${line}\n` });
  };
  return await streamMessages(signal, work, { alwaysOpens: true });
}

async function prune({ query }: ApiRequest, { store, kept }: Images): Promise<Reply> {
  const filters = parseFilters(query, PRUNE_FILTERS);
  await kept.tryRefresh();
  const { removals, bytes } = await pruneImages(store, filters);
  return json({ ImagesDeleted: removals.length > 0 ? removals : null, SpaceReclaimed: bytes });
}

async function pushImage(
  { ref, query, headers, version, signal }: ApiRequest,
  modules: ImageRouteModules,
): Promise<Reply> {
  const reference = pulledReference(ref, query.get('tag') ?? '');
  const auth = registryAuth(headers);
  const platform = version.minor >= PUSH_PLATFORM_MINOR_MIN ? platformQuery(query) : undefined;
  const { images, registries } = modules;
  const pushModules = { store: images.store, registries, ...images.transfers };
  return await streamMessages(signal, (out, stop) =>
    push(reference, { auth, platform, progress: out.progress, signal: stop }, pushModules),
  );
}

async function tag({ ref, query }: ApiRequest, { store }: Images): Promise<Reply> {
  await store.tag(ref, newTag(query.get('repo') ?? '', query.get('tag') ?? ''));
  return emptyReply(201);
}

/** Combines the query parameters `repo` and `tag` into a name that an image may get. */
function newTag(repository: string, tag: string): Reference {
  const reference = pulledReference(repository, tag);
  if (reference.digest !== undefined) throw invalid('refusing to create a tag with a digest reference');
  if (familiarRepository(reference) === 'sha256')
    throw invalid('refusing to create an ambiguous tag using digest algorithm as name');
  return withDefaultTag(reference);
}

async function remove({ ref, query }: ApiRequest, { store, kept }: Images): Promise<Reply> {
  const opts = { force: boolQuery(query, 'force'), prune: !boolQuery(query, 'noprune') };
  // The API names this parameter `platforms`. Ignoring the singular of the other routes would delete the wrong image.
  const platforms = [...platformsQuery(query, 'platforms'), ...platformsQuery(query)];
  await kept.tryRefresh();
  if (platforms.length > 0) return json(await removeVariants(store, ref, platforms, opts));
  return json(await removeImage(store, ref, opts));
}

/** From API 1.52, save and load take several platforms. */
const SEVERAL_MINOR_MIN = 52;

const spelled = fieldNames(['os', 'architecture', 'variant']);

/** Returns the platforms in a repeatable parameter. Each is an OCI platform in JSON, or `os/arch[/variant]`. */
function platformsQuery(query: URLSearchParams, name = 'platform'): Platform[] {
  return query
    .getAll(name)
    .filter((text) => text !== '' && text !== 'null')
    .map((text) => (text.startsWith('{') ? platformOfJson(text) : parsePlatform(text)));
}

/** Returns the parameter `platform` of a request that takes one at most. */
function platformQuery(query: URLSearchParams): Platform | undefined {
  const [platform, ...more] = platformsQuery(query);
  if (more.length > 0) throw invalid('multiple platform parameters not supported');
  return platform;
}

/** Returns the platforms of a request to save or load images. */
function archivePlatforms({ query, version }: Pick<ApiRequest, 'query' | 'version'>): Platform[] {
  if (version.minor >= SEVERAL_MINOR_MIN) return platformsQuery(query);
  const platform = platformQuery(query);
  return platform ? [platform] : [];
}

function platformOfJson(text: string): Platform {
  const parsed = maybeParseJson(text);
  const { os, architecture, variant } = isJsonObject(parsed) ? spelled(parsed) : {};
  const fields = [os ?? '', architecture ?? '', variant ?? ''];
  if (!isJsonObject(parsed) || !fields.every((field) => typeof field === 'string'))
    throw invalid(`failed to parse platform: expected a JSON object of strings, got ${text}`);
  const [system, processor, version = ''] = fields.map((field) => field.toLowerCase());
  if (!system || !processor) throw invalid('both OS and Architecture must be provided');
  return configPlatform({ os: system, architecture: processor, variant: version });
}
