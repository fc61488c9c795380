import { invalid } from '#proto/base/errors.ts';
import { parseFilters } from '#proto/http/filters.ts';
import { registryAuth } from '#proto/http/registry-auth.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, boolQuery, emptyReply, json, type Reply, streamReply } from '#proto/http/types.ts';
import { applyChanges } from '../../core/build/changes.ts';
import { importImage } from '../../core/image/archives/import.ts';
import { loadedLines, loadImages } from '../../core/image/archives/load.ts';
import { saveImages } from '../../core/image/archives/save.ts';
import type { Images } from '../../core/image/images.ts';
import { LIST_FILTERS, listImages, PRUNE_FILTERS } from '../../core/image/list.ts';
import { parsePlatform } from '../../core/image/platform.ts';
import { noProgress } from '../../core/image/progress.ts';
import { pruneImages } from '../../core/image/prune.ts';
import { parseReference, type Reference, withDefaultTag } from '../../core/image/reference.ts';
import { removeImage } from '../../core/image/remove.ts';
import { push } from '../../core/registry/push.ts';
import type { Registries } from '../../core/registry/registries.ts';
import { contentAt, parseWebUrl } from '../../core/registry/web.ts';
import { historyShape, inspectShape, summaryShape } from './image-shapes.ts';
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
    route('GET /images/json', 'view', (request) => list(request, images)),
    route('GET /images/get', 'engine', (request) => save(request.query.getAll('names'), images)),
    route('GET /images/{name*}/get', 'engine', ({ ref }) => save([ref], images)),
    route('GET /images/{name*}/json', 'view', ({ ref, version }) =>
      json(inspectShape(store, store.find(ref), version)),
    ),
    route('GET /images/{name*}/history', 'view', ({ ref }) => json(historyShape(store, store.find(ref)))),
    route('POST /images/create', 'engine', (request) => create(request, images)),
    route('POST /images/load', 'engine', (request) => load(request, images)),
    route('POST /images/prune', 'engine', (request) => prune(request, images)),
    route('POST /images/{name*}/push', 'engine', (request) => pushImage(request, modules)),
    route('POST /images/{name*}/tag', 'engine', (request) => tag(request, images)),
    route('DELETE /images/{name*}', 'engine', (request) => remove(request, images)),
  ];
}

function list({ query, version }: ApiRequest, { store }: Images): Reply {
  const filters = parseFilters(query, LIST_FILTERS);
  const opts = { version, sharedSize: boolQuery(query, 'shared-size') };
  const listed = listImages(store, filters, boolQuery(query, 'all'));
  return json(listed.map(({ image, names }) => summaryShape(store, image, names, opts)));
}

function save(names: readonly string[], { store }: Images): Reply {
  const wanted = names.flatMap((name) => name.split(',')).filter((name) => name !== '');
  return streamReply('application/x-tar', saveImages(store, wanted));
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
  const reference = pulledReference(fromImage, query.get('tag') ?? '');
  const auth = registryAuth(headers);
  const platform = platformOf(query);
  return await streamMessages(signal, async (out, stop) => {
    const opts = { auth, platform, progress: out.progress, signal: stop };
    const isAll = reference.tag === undefined && reference.digest === undefined;
    if (isAll) await images.pullAll(reference, opts);
    else await images.pull(reference, opts);
  });
}

function platformOf(query: URLSearchParams): ReturnType<typeof parsePlatform> | undefined {
  const text = query.get('platform') ?? '';
  return text === '' ? undefined : parsePlatform(text);
}

async function importFrom(
  source: string,
  { query, body, signal }: ApiRequest,
  { store, web }: Images,
): Promise<Reply> {
  const url = source === '-' ? undefined : importAddress(source);
  const repository = query.get('repo') ?? '';
  const tag = query.get('tag') ?? '';
  const name = repository === '' ? undefined : withDefaultTag(pulledReference(repository, tag));
  const run = applyChanges({}, query.getAll('changes'));
  return await streamMessages(signal, async (out, stop) => {
    const comment = query.get('message') || `Imported from ${source}`;
    if (url) await out.write({ status: `Downloading from ${url.href}` });
    const archive = url ? contentAt(url, web, out.progress, stop) : body;
    const image = await importImage(store, archive, { run, comment, signal: stop, ...(name && { name }) });
    await out.write({ status: image.id });
  });
}

/** Parses the source URL of `docker import`. Without a scheme, http:// is assumed, as in Docker. */
function importAddress(source: string): URL {
  const url = parseWebUrl(source) ?? parseWebUrl(`http://${source}`);
  if (url) return url;
  throw invalid(`invalid source to import from: ${source}`);
}

async function load({ query, body, signal }: ApiRequest, { store }: Images): Promise<Reply> {
  const platform = platformOf(query);
  const work = async (out: MessageStream, stop: AbortSignal): Promise<void> => {
    const progress = boolQuery(query, 'quiet') ? noProgress : out.progress;
    const loaded = await loadImages(store, body, { platform, progress, signal: stop });
    for (const line of loadedLines(loaded)) await out.write({ stream: `${line}\n` });
  };
  return await streamMessages(signal, work, { alwaysOpens: true });
}

async function prune({ query }: ApiRequest, { store }: Images): Promise<Reply> {
  const { removals, bytes } = await pruneImages(store, parseFilters(query, PRUNE_FILTERS));
  return json({ ImagesDeleted: removals.length > 0 ? removals : null, SpaceReclaimed: bytes });
}

async function pushImage(
  { ref, query, headers, signal }: ApiRequest,
  modules: ImageRouteModules,
): Promise<Reply> {
  const reference = pulledReference(ref, query.get('tag') ?? '');
  const auth = registryAuth(headers);
  const { images, registries } = modules;
  const pushModules = { store: images.store, registries, ...images.transfers };
  return await streamMessages(signal, (out, stop) =>
    push(reference, { auth, progress: out.progress, signal: stop }, pushModules),
  );
}

async function tag({ ref, query }: ApiRequest, { store }: Images): Promise<Reply> {
  const reference = pulledReference(query.get('repo') ?? '', query.get('tag') ?? '');
  if (reference.digest !== undefined) {
    throw invalid('refusing to create a tag with a digest reference');
  }
  await store.tag(ref, reference);
  return emptyReply(201);
}

async function remove({ ref, query }: ApiRequest, { store }: Images): Promise<Reply> {
  const opts = { force: boolQuery(query, 'force'), prune: !boolQuery(query, 'noprune') };
  return json(await removeImage(store, ref, opts));
}
