import { refused, ShoalError } from '#proto/base/errors.ts';
import { type Digest, isDigest, sha256Of } from '#proto/image/digest.ts';
import { isTag } from '#proto/image/reference.ts';
import type { RegistryAuth } from '../engine.ts';
import { type Descriptor, MEDIA_TYPES, manifestTypeOf } from '../image/oci.ts';
import type { Scope } from './auth.ts';
import { parseJsonAnswer, RegistryError } from './errors.ts';
import type { HttpRequest, HttpResponse } from './http.ts';
import { RegistryRequests, type RequestModules } from './requests.ts';

/** The supported media types of manifests. */
const ACCEPT = [
  MEDIA_TYPES.ociManifest,
  MEDIA_TYPES.ociIndex,
  MEDIA_TYPES.dockerManifest,
  MEDIA_TYPES.dockerList,
  MEDIA_TYPES.dockerSchema1,
].join(', ');
const TAGS_PAGE = 1000;
const TAGS_MAX = 100_000;
/** Maximum number of pages in a tag list. A registry may choose a smaller page size than requested. */
const TAG_PAGES_MAX = 10_000;

export interface RegistryClientOpts {
  /** Base URL of the registry: `https://HOST`. */
  readonly endpoint: URL;
  /** Path of the repository: `library/busybox`. */
  readonly repository: string;
  readonly credentials?: RegistryAuth | undefined;
}

export interface FetchedManifest {
  readonly descriptor: Descriptor;
  readonly bytes: Buffer;
}

type RepositoryRequest = Omit<HttpRequest, 'url'> & {
  readonly path: string;
  readonly query?: Readonly<Record<string, string>>;
};

/**
 * Client for one repository of a registry (OCI distribution-spec 1.1). Throws RegistryError if the registry refuses a
 * request, UNAVAILABLE if it cannot be reached.
 */
export class RegistryClient {
  readonly #opts: RegistryClientOpts;
  readonly #requests: RegistryRequests;

  constructor(opts: RegistryClientOpts, modules: RequestModules) {
    this.#opts = opts;
    this.#requests = new RegistryRequests(opts.endpoint, opts.credentials ?? {}, modules);
  }

  /** Checks that the registry responds, with or without access, and stores its authentication challenge. */
  async probe(signal?: AbortSignal): Promise<void> {
    await this.#requests.probe(signal);
  }

  /** Checks that the registry accepts the credentials. */
  async checkAccess(signal?: AbortSignal): Promise<void> {
    const response = await this.#request({ method: 'GET', path: '/v2/', signal }, []);
    response.drop();
  }

  /**
   * Returns the manifest of a tag or digest. Gets the digest with HEAD, and downloads the manifest only if `find` does not
   * have it: the default registry counts each GET of a manifest as a pull, but not a HEAD.
   */
  async currentManifest(
    tagOrDigest: string,
    find: (digest: Digest) => Promise<Buffer | undefined>,
    signal?: AbortSignal,
  ): Promise<FetchedManifest> {
    if (isDigest(tagOrDigest) && !(await find(tagOrDigest))) return await this.manifest(tagOrDigest, signal);
    const headers = await this.#manifestHeaders(tagOrDigest, signal);
    const digest = String(headers?.['docker-content-digest']);
    const bytes = isDigest(digest) ? await find(digest) : undefined;
    if (bytes === undefined) return await this.manifest(tagOrDigest, signal);
    const mediaType = manifestTypeOf(bytes, headers?.['content-type']);
    return { descriptor: { mediaType, digest, size: bytes.length }, bytes };
  }

  /** Returns the digest of a tag. Sends only HEAD, which no registry counts as a pull. */
  async currentDigest(tag: string, signal?: AbortSignal): Promise<Digest> {
    const digest = String((await this.#head(tag, signal))['docker-content-digest']);
    if (isDigest(digest)) return digest;
    throw refused('its response to HEAD has no header Docker-Content-Digest');
  }

  async #head(tagOrDigest: string, signal?: AbortSignal): Promise<HttpResponse['headers']> {
    const path = this.#path(`manifests/${tagOrDigest}`);
    const response = await this.#request(
      { method: 'HEAD', path, headers: { accept: ACCEPT }, signal },
      this.#pull(),
    );
    response.drop();
    return response.headers;
  }

  /** Sends HEAD; undefined if refused, so that a GET follows: a HEAD error has no reason, and some registries lack HEAD. */
  async #manifestHeaders(
    tagOrDigest: string,
    signal?: AbortSignal,
  ): Promise<HttpResponse['headers'] | undefined> {
    try {
      return await this.#head(tagOrDigest, signal);
    } catch (error) {
      if (error instanceof RegistryError) return undefined;
      throw error;
    }
  }

  /** Fetches a manifest by tag or digest. The digest of a tag is computed from the received bytes. */
  async manifest(tagOrDigest: string, signal?: AbortSignal): Promise<FetchedManifest> {
    const path = this.#path(`manifests/${tagOrDigest}`);
    const response = await this.#request(
      { method: 'GET', path, headers: { accept: ACCEPT }, signal },
      this.#pull(),
    );
    const bytes = await response.bytes();
    const digest = isDigest(tagOrDigest) ? tagOrDigest : sha256Of(bytes);
    if (isDigest(tagOrDigest) && digest.startsWith('sha256:') && sha256Of(bytes) !== digest) {
      throw refused(`manifest verification failed for digest ${digest}`);
    }
    const mediaType = manifestTypeOf(bytes, response.headers['content-type']);
    return { descriptor: { mediaType, digest, size: bytes.length }, bytes };
  }

  async blob(digest: Digest, offset: number, signal?: AbortSignal): Promise<AsyncIterable<Uint8Array>> {
    const headers: Record<string, string> = offset > 0 ? { range: `bytes=${offset}-` } : {};
    const path = this.#path(`blobs/${digest}`);
    const response = await this.#request({ method: 'GET', path, headers, signal }, this.#pull());
    // A server without support for range requests sends the whole blob: skip the bytes that are already stored.
    return response.status === 206 ? response.body : from(response.body, offset);
  }

  /** Returns the size of a blob in bytes; undefined if the repository does not have it. */
  async blobSize(digest: Digest, signal?: AbortSignal): Promise<number | undefined> {
    const path = this.#path(`blobs/${digest}`);
    try {
      const response = await this.#request({ method: 'HEAD', path, signal }, this.#push());
      response.drop();
      return Number(response.headers['content-length'] ?? 0);
    } catch (error) {
      if (error instanceof ShoalError && error.code === 'NOT_FOUND') return undefined;
      throw error;
    }
  }

  /**
   * Mounts a blob from another repository of the same registry. If that is not possible, the registry may open an
   * upload and this returns its URL: use it for the upload, or cancel it.
   */
  async mount(digest: Digest, fromRepository: string, signal?: AbortSignal): Promise<URL | undefined> {
    const query = { mount: digest, from: fromRepository };
    const response = await this.#openUpload(query, [`repository:${fromRepository}:pull`], signal);
    return response.status === 201 ? undefined : this.#locationOf(response);
  }

  async #openUpload(
    query: Readonly<Record<string, string>>,
    scopes: readonly Scope[],
    signal?: AbortSignal,
  ): Promise<HttpResponse> {
    const path = this.#path('blobs/uploads/');
    const headers = { 'content-length': '0' };
    const response = await this.#request({ method: 'POST', path, query, headers, signal }, [
      ...this.#push(),
      ...scopes,
    ]);
    response.drop();
    return response;
  }

  /**
   * Cancels an open upload, so that the registry can delete its data. Registries also delete abandoned uploads after
   * some time.
   */
  async cancel(upload: URL, signal?: AbortSignal): Promise<void> {
    const scope = `repository:${this.#opts.repository}:delete`;
    const done = await this.#requests
      .send({ method: 'DELETE', url: upload, signal }, [scope])
      .catch(() => undefined);
    done?.drop();
  }

  /** Uploads a blob, through an upload that is already open or a new one. */
  async upload(
    { digest, size }: Pick<Descriptor, 'digest' | 'size'>,
    body: NonNullable<HttpRequest['body']>,
    { signal, opened }: { readonly signal?: AbortSignal | undefined; readonly opened?: URL | undefined } = {},
  ): Promise<void> {
    const url = new URL(opened ?? this.#locationOf(await this.#openUpload({}, [], signal)));
    // Append the parameter to the text of the query: the registry may have signed the rest in its exact form.
    url.search += `${url.search === '' ? '' : '&'}digest=${encodeURIComponent(digest)}`;
    const headers = { 'content-type': 'application/octet-stream', 'content-length': String(size) };
    const done = await this.#requests.send({ method: 'PUT', url, headers, body, signal }, this.#push());
    done.drop();
  }

  /** Uploads a manifest under a tag or its digest. */
  async putManifest(
    tagOrDigest: string,
    bytes: Uint8Array,
    mediaType: string,
    signal?: AbortSignal,
  ): Promise<void> {
    const headers = { 'content-type': mediaType, 'content-length': String(bytes.length) };
    const path = this.#path(`manifests/${tagOrDigest}`);
    const response = await this.#request({ method: 'PUT', path, headers, body: bytes, signal }, this.#push());
    response.drop();
  }

  async tags(signal?: AbortSignal): Promise<string[]> {
    const tags: string[] = [];
    let next: URL | undefined = new URL(`${this.#path('tags/list')}?n=${TAGS_PAGE}`, this.#opts.endpoint);
    for (let page = 0; next && page < TAG_PAGES_MAX && tags.length < TAGS_MAX; page++) {
      const response: HttpResponse = await this.#requests.send(
        { method: 'GET', url: next, signal },
        this.#pull(),
      );
      tags.push(...tagsIn(await response.bytes()));
      next = nextPage(response.headers['link'], next);
    }
    return tags;
  }

  #path(rest: string): string {
    return `/v2/${this.#opts.repository}/${rest}`;
  }

  #pull(): Scope[] {
    return [`repository:${this.#opts.repository}:pull`];
  }

  #push(): Scope[] {
    return [`repository:${this.#opts.repository}:pull,push`];
  }

  #locationOf(response: HttpResponse): URL {
    const { location } = response.headers;
    const url = location === undefined ? undefined : URL.parse(location, this.#opts.endpoint.href);
    if (!url)
      throw new ShoalError('UNAVAILABLE', 'the registry returned no valid upload URL in its Location header');
    return url;
  }

  async #request(
    { path, query = {}, ...request }: RepositoryRequest,
    scopes: readonly Scope[],
  ): Promise<HttpResponse> {
    const url = new URL(path, this.#opts.endpoint);
    for (const [name, value] of Object.entries(query)) url.searchParams.set(name, value);
    return await this.#requests.send({ ...request, url }, scopes);
  }
}

/** Returns the URL of the next page from a `Link` header (RFC 8288); undefined on the last page. */
export function nextPage(link: string | string[] | undefined, page: URL): URL | undefined {
  const links = [link ?? []]
    .flat()
    .join(', ')
    .matchAll(/<([^>]*)>([^<]*)/g);
  const next = [...links].find(([, , params = '']) =>
    /;\s*rel\s*=\s*("([^"]* )?next[" ]|next\b)/i.test(params),
  );
  return next?.[1] === undefined ? undefined : (URL.parse(next[1], page.href) ?? undefined);
}

/** Returns the tags in one page of the tag list, without invalid ones, as those could not be pulled. */
function tagsIn(bytes: Buffer): string[] {
  const list = parseJsonAnswer(bytes)['tags'] ?? [];
  return Array.isArray(list) ? list.filter((tag) => typeof tag === 'string' && isTag(tag)) : [];
}

/** Skips the first `offset` bytes of a stream. */
async function* from(chunks: AsyncIterable<Uint8Array>, offset: number): AsyncGenerator<Uint8Array> {
  let skip = offset;
  for await (const chunk of chunks) {
    if (chunk.length > skip) yield chunk.subarray(skip);
    skip = Math.max(0, skip - chunk.length);
  }
}
