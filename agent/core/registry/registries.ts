import { lookup } from 'node:dns/promises';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { ProxyOpts } from '#proto/http/outgoing/proxies.ts';
import type { Digest } from '#proto/image/digest.ts';
import { DEFAULT_DOMAIN, type Reference } from '#proto/image/reference.ts';
import { CLUSTER_DOMAIN } from '#proto/types/access/image-names.ts';
import type { RegistryAuth } from '../engine.ts';
import { type ContentSource, readDocument } from '../image/transfer/source.ts';
import { readCertificates } from './certificates.ts';
import { type FetchedManifest, RegistryClient } from './client.ts';
import { type Endpoint, endpointsOf, type HostLookup, type RegistryOpts } from './endpoints.ts';
import { pullError, RegistryError } from './errors.ts';
import { HttpClient, type HttpOpts } from './http.ts';
import { KnownManifests, type StoredBlobs } from './known-manifests.ts';
import { withMirrors } from './mirrors.ts';
import type { RequestModules } from './requests.ts';
import { type CaLocations, TrustStore } from './trust-store.ts';

export interface RegistriesOpts extends RegistryOpts {
  readonly proxies?: ProxyOpts;
  /** Files and folders with the certificate authorities that this machine trusts. */
  readonly authorities?: CaLocations;
  /** Folders with certificates for individual registries, in Docker's layout `HOST[:PORT]/*.crt`. */
  readonly certificateFolders?: readonly string[];
}

export interface RegistriesModules {
  /** Resolves host names; default: the system's resolver. */
  readonly lookup?: HostLookup;
  readonly clock: RequestModules['clock'];
}

/** Maximum number of HTTP clients with open connections, one for each registry. */
const CLIENTS_MAX = 32;

/** The manifest or index that a reference refers to, and a source for its content. */
export interface ResolvedReference {
  readonly root: FetchedManifest;
  readonly source: ContentSource;
}

export interface ResolveOpts {
  /** Accept any certificate and plain HTTP. */
  readonly isInsecure?: boolean;
  /** If given, a manifest that is in these blobs or was fetched recently is not downloaded again. */
  readonly stored?: StoredBlobs;
}

/**
 * Connects to the registry of an image reference. It tries configured mirrors first and uses plain HTTP where that is
 * allowed.
 */
export class Registries implements Disposable {
  readonly #opts: RegistriesOpts;
  readonly #modules: RegistriesModules;
  readonly #trust: TrustStore;
  readonly #clients = new Map<string, HttpClient>();
  readonly #manifests = new KnownManifests();
  /** The `Retry-After` responses that requests are currently waiting out, each with its registry's domain. */
  readonly #busy = new Map<RegistryError, string>();
  /** HTTP client for addresses that are not registries: remote build contexts, ADD and `docker import`. */
  readonly web: HttpClient;

  constructor(opts: RegistriesOpts, modules: RegistriesModules) {
    this.#opts = opts;
    this.#modules = modules;
    this.#trust = new TrustStore(opts.authorities ?? { files: [], folders: [] });
    this.web = new HttpClient(this.#httpOpts);
  }

  get #httpOpts(): HttpOpts {
    const { proxies } = this.#opts;
    return { trust: this.#trust, ...(proxies && { proxies }) };
  }

  /** Returns the registry's `Retry-After` response while a request is waiting it out; otherwise undefined. */
  busyAnswer(domain: string): RegistryError | undefined {
    return [...this.#busy].find(([, of]) => of === domain)?.[0];
  }

  /** Returns the digests of the manifests and indexes that registries have served most recently. */
  recentDigests(): Digest[] {
    return this.#manifests.recentDigests();
  }

  /** Fetches the manifest or index that a reference refers to. Errors have Docker's messages. */
  async resolve(
    reference: Reference,
    auth?: RegistryAuth,
    signal?: AbortSignal,
    { isInsecure = false, stored }: ResolveOpts = {},
  ): Promise<ResolvedReference> {
    const tagOrDigest = reference.digest ?? reference.tag ?? 'latest';
    const find = async (digest: Digest): Promise<Buffer | undefined> =>
      digest === (reference.digest ?? digest) ? await this.#manifests.find(digest, stored) : undefined;
    const fetch = async (
      client: RegistryClient,
      behind: readonly RegistryClient[],
    ): Promise<ResolvedReference> => {
      const root = await (stored
        ? client.currentManifest(tagOrDigest, find, signal)
        : client.manifest(tagOrDigest, signal));
      this.#manifests.remember(root.descriptor.digest, root.bytes);
      return { root, source: withMirrors([client, ...behind].map((place) => fromRegistry(place, root))) };
    };
    try {
      const insecure = isInsecure ? [reference.domain] : [];
      return await this.#withFirstEndpoint(reference, 'pull', auth, signal, fetch, { insecure });
    } catch (error) {
      throw pullError(error, reference);
    }
  }

  /** Returns the digest of a tag, and downloads nothing. Throws the response of a busy registry instead of waiting. */
  currentDigest(reference: Reference, auth?: RegistryAuth, signal?: AbortSignal): Promise<Digest> {
    const ask = (client: RegistryClient): Promise<Digest> =>
      client.currentDigest(reference.tag ?? 'latest', signal);
    return this.#withFirstEndpoint(reference, 'pull', auth, signal, ask, { waits: false });
  }

  /** Returns the repository of a reference as a source of image content, after checking that the registry responds. */
  async source(reference: Reference, auth?: RegistryAuth, signal?: AbortSignal): Promise<ContentSource> {
    return await this.#withFirstEndpoint(reference, 'pull', auth, signal, (client, behind) =>
      Promise.resolve(withMirrors([client, ...behind].map((place) => fromRegistry(place)))),
    );
  }

  async tags(reference: Reference, auth?: RegistryAuth, signal?: AbortSignal): Promise<string[]> {
    try {
      return await this.#withFirstEndpoint(reference, 'pull', auth, signal, (client) => client.tags(signal));
    } catch (error) {
      throw pullError(error, reference);
    }
  }

  /**
   * Returns a client for pushing to the repository of a reference. `isInsecure` accepts any certificate and plain HTTP.
   */
  async pushTo(
    reference: Reference,
    auth?: RegistryAuth,
    signal?: AbortSignal,
    isInsecure = false,
  ): Promise<RegistryClient> {
    const insecure = isInsecure ? [reference.domain] : [];
    const work = (client: RegistryClient): Promise<RegistryClient> => Promise.resolve(client);
    return await this.#withFirstEndpoint(reference, 'push', auth, signal, work, { insecure });
  }

  /** `docker login`: throws if the registry does not accept the credentials. */
  async login(auth: RegistryAuth, signal?: AbortSignal): Promise<void> {
    const domain = domainOf(auth.serveraddress);
    try {
      await this.#withFirstEndpoint({ domain, path: '' }, 'push', auth, signal, (client) =>
        client.checkAccess(signal),
      );
    } catch (error) {
      if (!(error instanceof RegistryError) || error.status !== 401) throw error;
      const message = `login attempt to ${error.origin}/v2/ failed with status: 401 Unauthorized`;
      throw new ShoalError('UNAUTHENTICATED', message, { cause: error });
    }
  }

  /**
   * Runs `work` with the first endpoint that responds. If a mirror fails, the next endpoint is tried. For a mirror,
   * `work` also gets the clients of the remaining endpoints (`behind`), to fetch content that the mirror lacks.
   */
  async #withFirstEndpoint<T>(
    { domain, path }: Reference,
    use: 'pull' | 'push',
    credentials: RegistryAuth | undefined,
    signal: AbortSignal | undefined,
    work: (client: RegistryClient, behind: readonly RegistryClient[]) => Promise<T>,
    { insecure = [], waits = true }: { readonly insecure?: readonly string[]; readonly waits?: boolean } = {},
  ): Promise<T> {
    if (domain === CLUSTER_DOMAIN)
      throw new ShoalError(
        'NOT_FOUND',
        `${domain}/${path} has no registry: such images are built or tagged on a manager`,
      );
    let failure: unknown;
    let isAnswered = false;
    const { lookup = systemLookup } = this.#modules;
    const opts = { ...this.#opts, insecure: [...(this.#opts.insecure ?? []), ...insecure] };
    const endpoints = await endpointsOf(domain, opts, use, lookup);
    for (const [at, endpoint] of endpoints.entries()) {
      let isThere = false;
      try {
        const client = this.#clientOf(endpoint, { domain, path }, credentials, waits);
        await client.probe(signal);
        isThere = true;
        const behind = endpoint.mirror ? endpoints.slice(at + 1) : [];
        return await work(
          client,
          behind.map((next) => this.#clientOf(next, { domain, path }, credentials, waits)),
        );
      } catch (error) {
        signal?.throwIfAborted();
        // Keep the registry's error response: it says more than the failure of the plain HTTP attempt that follows.
        if (!isAnswered) failure = error;
        isAnswered ||= error instanceof RegistryError && !endpoint.mirror;
        if (isThere && !endpoint.mirror) break;
      }
    }
    throw failure;
  }

  #clientOf(
    endpoint: Endpoint,
    { domain, path: repository }: Reference,
    credentials: RegistryAuth | undefined,
    waits: boolean,
  ): RegistryClient {
    const http = this.#httpOf(endpoint);
    // Credentials for the registry must not be sent to a mirror.
    const shown = endpoint.mirror ? undefined : credentials;
    const onBusy = (answer: RegistryError): Disposable => {
      if (!waits) throw answer;
      this.#busy.set(answer, domain);
      return { [Symbol.dispose]: () => void this.#busy.delete(answer) };
    };
    return new RegistryClient(
      { endpoint: endpoint.url, repository, credentials: shown },
      { send: http.send, clock: this.#modules.clock, onBusy },
    );
  }

  #httpOf({ url, insecure }: Endpoint): HttpClient {
    const { host } = url;
    // As in Docker, certificate files are ignored for insecure registries.
    const certificates = readCertificates(insecure ? [] : (this.#opts.certificateFolders ?? []), host);
    const key = JSON.stringify([insecure, host, certificates]);
    const cached = this.#clients.get(key);
    if (cached) return cached;
    const created = new HttpClient({ ...this.#httpOpts, insecure, registry: { host, certificates } });
    this.#clients.set(key, created);
    if (this.#clients.size > CLIENTS_MAX) this.#forget([...this.#clients.keys()][0] as string);
    return created;
  }

  /** Drops a client. Its running requests complete; idle connections close after their timeout. */
  #forget(key: string): void {
    this.#clients.delete(key);
  }

  [Symbol.dispose](): void {
    for (const http of [this.web, ...this.#clients.values()]) http[Symbol.dispose]();
    this.#clients.clear();
  }
}

/** An unknown host name is not an error here: the connection attempt reports it. */
async function systemLookup(name: string): Promise<string[]> {
  const found = await lookup(name, { all: true }).catch(() => []);
  return found.map(({ address }) => address);
}

/** Returns a repository as a source of image content. `root` is a manifest that was already fetched. */
function fromRegistry(client: RegistryClient, root?: FetchedManifest): ContentSource {
  return {
    async document(digest: Digest, isManifest: boolean, signal) {
      if (root?.descriptor.digest === digest) return root.bytes;
      if (isManifest) return (await client.manifest(digest, signal)).bytes;
      return await readDocument(await client.blob(digest, 0, signal));
    },
    blob: (digest, offset, signal) => client.blob(digest, offset, signal),
  };
}

/**
 * Returns the registry host for the server address of `docker login`, which is a host name or URL. An empty address
 * means the default registry.
 */
function domainOf(address: string | undefined): string {
  if (address === undefined || address === '') return DEFAULT_DOMAIN;
  const host = address.replace(/^https?:\/\//, '').replace(/\/.*$/, '');
  if (host === '') throw invalid(`invalid registry address: ${address}`);
  return host === 'index.docker.io' || host === 'registry-1.docker.io' ? DEFAULT_DOMAIN : host;
}
