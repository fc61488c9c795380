import { codeOf, messageOf, ShoalError } from '#proto/base/errors.ts';
import { configPlatform } from '#proto/image/platform.ts';
import {
  familiarName,
  parseReference,
  type Reference,
  withDefaultTag,
  withoutTagIfDigest,
} from '#proto/image/reference.ts';
import type { ContentPeers, LocalTag, PeerTags, RegistryAuth, ResolvedImage } from '../engine.ts';
import { classifyRegistryError } from '../registry/errors.ts';
import type { Registries, ResolvedReference } from '../registry/registries.ts';
import {
  bestTag,
  fallbackWarning,
  isAuthoritative,
  type KnownTag,
  workerTagRefusal,
  workerThatSetTag,
} from './cluster/tag-choice.ts';
import type { ImageStore } from './image-store.ts';
import { localTag } from './lookup.ts';
import { indexPlatforms, isIndexType, parseImageConfig, parseManifest } from './oci.ts';
import { once } from './transfer/single-flight.ts';

export interface ResolverModules {
  readonly store: ImageStore;
  readonly registries: Pick<Registries, 'resolve' | 'busyAnswer'>;
  /** The other nodes of the cluster; undefined if this node is not in a cluster. */
  readonly peers?: Pick<ContentPeers, 'findTags' | 'allowsWorkerImages'>;
}

/**
 * The purpose of a lookup decides whether the registry or a tag in the cluster is used.
 * - `pin`: for a service. A tag built on this node or a manager wins. If the registry fails, any known tag is used.
 * - `inspect`: like `pin`, but the response cannot carry a warning, so a tag that was pulled earlier is never used.
 * - `pull`: the registry comes first. A tag that was pulled earlier is used only if the registry is unreachable.
 * - `build`: like `pull`, but a tag built on a manager wins.
 * - `task`: like `build`, but no user can be warned, so workers' tags are not used.
 */
type Purpose = 'pin' | 'inspect' | 'pull' | 'build' | 'task';

export interface LookupOpts {
  readonly purpose: Purpose;
  readonly auth?: RegistryAuth | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Id of the manager that got the user's request, if that is another node. Its tag takes precedence over this node's. */
  readonly via?: string | undefined;
}

/** The answer of the registry, or a tag in the cluster. */
export type Lookup = { readonly registry: ResolvedReference } | { readonly tag: KnownTag };

/**
 * Timeout of the registry request if a node already has a digest for the tag. About a third of the callers' timeout for
 * pinning an image.
 */
const REFRESH_MS_MAX = 5_000;
/**
 * After a registry times out, known tags are resolved without it for this long. A stack deployment that cannot reach the
 * registry then waits once, not once per service.
 */
const SILENCE_MS = 30_000;

/** Resolves image references to digests, through this node, the managers, the registry and the workers. */
export class Resolver {
  readonly #modules: ResolverModules;
  /** The registry that timed out most recently. */
  #silent: { readonly domain: string; readonly sinceMs: number } | undefined;

  constructor(modules: ResolverModules) {
    this.#modules = modules;
  }

  /** Resolves a reference for a service or a client. Throws the errors of `lookUp`. */
  async resolve(reference: string, opts: LookupOpts): Promise<ResolvedImage> {
    const own = localTag(this.#modules.store.table, reference);
    const isTag = own?.taggedAtMs !== undefined;
    if (own && (!isTag || (isAuthoritative(own) && opts.via === undefined))) return own;
    const found = await this.lookUp(withDefaultTag(parseReference(reference)), opts, own);
    if ('tag' in found) return found.tag;
    return { ...found.registry.root.descriptor, platforms: await platformsAt(found.registry, opts.signal) };
  }

  /** Resolves a reference without its registry. A worker counts only for a digest, because it can give any image any tag. */
  async resolveInCluster(reference: string, opts: LookupOpts): Promise<ResolvedImage | undefined> {
    const own = localTag(this.#modules.store.table, reference);
    if (own && isAuthoritative(own) && opts.via === undefined) return own;
    const wanted = withDefaultTag(parseReference(reference));
    const tags: KnownTag[] = [...(own ? [own] : []), ...(await this.#tagsOf('manager', wanted, opts)).tags];
    if (wanted.digest !== undefined) return tags[0] ?? (await this.#tagsOf('worker', wanted, opts)).tags[0];
    const originals = tags.filter(({ copiedFrom }) => copiedFrom === undefined);
    return originals.find((tag) => isAuthoritative(tag) && tag.holderId === opts.via) ?? bestTag(originals);
  }

  /**
   * Returns the tags that this node and the managers have set for a name. A digest in the name is ignored. The tags of the role
   * `worker` tell only where a build cache may be.
   */
  async builtTags(
    reference: string,
    signal: AbortSignal | undefined,
    role: 'manager' | 'worker' = 'manager',
  ): Promise<KnownTag[]> {
    const { digest: _, ...name } = parseReference(reference);
    const wanted = withDefaultTag(name);
    const own = localTag(this.#modules.store.table, familiarName(wanted));
    const { tags } = await this.#tagsOf(role, wanted, { purpose: 'pin', signal });
    return role === 'worker' ? [...tags] : [...(own ? [own] : []), ...tags].filter(isAuthoritative);
  }

  /** Returns the warning of `resolve` if the tag resolves to this digest only because a worker says so. */
  async workerWarning(reference: string, digest: string, opts: LookupOpts): Promise<string | undefined> {
    const own = localTag(this.#modules.store.table, reference);
    if (own?.digest === digest && workerThatSetTag(own) === undefined) return undefined;
    const wanted = withDefaultTag(parseReference(reference));
    const tags = [...(own ? [own] : []), ...(await this.#tagsOf('manager', wanted, opts)).tags];
    if (tags.some(isAuthoritative)) return undefined;
    tags.push(...(await this.#tagsOf('worker', wanted, opts)).tags);
    const best = bestTag(tags);
    if (best?.digest !== digest || workerThatSetTag(best) === undefined) return undefined;
    return (await this.resolve(reference, opts)).warning;
  }

  /**
   * Looks a name up in the registry and the cluster. `own` is this node's tag, if it is a candidate. Throws the registry's
   * error with Docker's message, or FAILED_PRECONDITION if the best tag is a worker's and may not be used.
   */
  async lookUp(wanted: Reference, opts: LookupOpts, own?: LocalTag): Promise<Lookup> {
    const managers = once(() => this.#tagsOf('manager', wanted, opts));
    const trusted = async (): Promise<KnownTag[]> => [...(own ? [own] : []), ...(await managers()).tags];
    // A digest cannot move, so a manager that has the image answers for the registry, which a built image is not in.
    const [holder] = opts.purpose === 'pin' && wanted.digest !== undefined ? await trusted() : [];
    if (holder) return { tag: holder };
    if (opts.purpose !== 'pull') {
      const built = (await trusted()).filter(isAuthoritative);
      const tag = built.find(({ holderId }) => holderId === opts.via) ?? bestTag(built);
      if (tag) return { tag };
    }
    const known = once(async () => [
      ...(await trusted()),
      ...(await this.#tagsOf('worker', wanted, opts)).tags,
    ]);
    const usable = async (): Promise<KnownTag | undefined> =>
      bestTag((await known()).filter((tag) => wanted.digest !== undefined || this.#accepts(tag)));
    try {
      return { registry: await this.#askRegistry(wanted, usable, opts) };
    } catch (error) {
      opts.signal?.throwIfAborted();
      // A refused tag only explains the failure. It neither shortens the wait for the registry, nor hides a usable tag.
      const tag = (await usable()) ?? bestTag(await known());
      if (tag === undefined) throw withSilentManagers(error, (await managers()).silent, wanted, opts);
      return this.#standIn(wanted, tag, error, opts);
    }
  }

  #accepts(tag: KnownTag): boolean {
    return workerThatSetTag(tag) === undefined || (this.#modules.peers?.allowsWorkerImages() ?? true);
  }

  async #tagsOf(role: 'manager' | 'worker', wanted: Reference, { signal }: LookupOpts): Promise<PeerTags> {
    const name = familiarName(withoutTagIfDigest(wanted));
    const { tags = [], silent = [] } = (await this.#modules.peers?.findTags(name, role, signal)) ?? {};
    return {
      tags: tags.filter(({ digest }) => wanted.digest === undefined || digest === wanted.digest),
      silent,
    };
  }

  /** Falls back to `tag`, with a warning, after the registry failed with `error`. Throws if the tag may not be used. */
  #standIn(wanted: Reference, tag: KnownTag, error: unknown, opts: LookupOpts): Lookup {
    // Any node may provide an image that is requested by digest, because the content is verified.
    if (wanted.digest !== undefined) return { tag };
    const failure = classifyRegistryError(error, wanted, opts.auth);
    if (!mayStandIn(tag, failure === 'unreachable', opts.purpose)) throw error;
    const [image, worker] = [familiarName(wanted), workerThatSetTag(tag)];
    const facts = { failure, pinned: `${image}@${tag.digest}`, canWarn: opts.purpose !== 'task' };
    const refusal = worker && workerTagRefusal({ ...facts, isAllowed: this.#accepts(tag) });
    if (refusal) {
      const message = `image ${image} of ${worker} is not used, because ${refusal}. Its registry gave none: ${messageOf(error)}`;
      throw new ShoalError('FAILED_PRECONDITION', message, { cause: error, subcode: 'worker-tag' });
    }
    const warning = fallbackWarning(image, tag, messageOf(error));
    this.#modules.store.modules.log.warn('an image is taken from a node instead of its registry', {
      warning,
    });
    return { tag: { ...tag, warning, registryError: messageOf(error) } };
  }

  /** Asks the registry. If a node knows the tag, the registry has `REFRESH_MS_MAX` for its answer. */
  async #askRegistry(
    wanted: Reference,
    known: () => Promise<KnownTag | undefined>,
    { auth, signal, purpose }: LookupOpts,
  ): Promise<ResolvedReference> {
    const { registries, store } = this.#modules;
    const { domain } = wanted;
    const isLimited = async (): Promise<boolean> => {
      const tag = await known();
      // If the tag cannot serve as a fallback, a pull would fail without the registry, so it keeps waiting.
      return tag !== undefined && (purpose === 'inspect' || mayStandIn(tag, true, purpose));
    };
    if (this.#isSilent(domain) && (await isLimited())) throw noAnswer(domain);
    const ended = new AbortController();
    const stop = signal ? AbortSignal.any([signal, ended.signal]) : ended.signal;
    const answer = registries.resolve(withoutTagIfDigest(wanted), auth, stop, { stored: store.blobs });
    const late = store.modules.clock.sleep(REFRESH_MS_MAX, stop).then(async () => {
      return (await isLimited()) ? 'late' : await answer;
    });
    // Race against a timer: an abort signal alone cannot interrupt a DNS lookup.
    const first = await Promise.race([answer, late]).catch((error: unknown) => {
      ended.abort();
      throw error;
    });
    const busy = registries.busyAnswer(domain);
    ended.abort();
    if (first !== 'late') return first;
    if (busy) throw busy;
    this.#silent = { domain, sinceMs: store.modules.clock.monotonicMs() };
    throw noAnswer(domain);
  }

  #isSilent(domain: string): boolean {
    const { clock } = this.#modules.store.modules;
    return this.#silent?.domain === domain && clock.monotonicMs() - this.#silent.sinceMs < SILENCE_MS;
  }
}

/** Adds to a registry's error that the image may be one that was built on a manager. */
function withSilentManagers(
  error: unknown,
  silent: PeerTags['silent'],
  wanted: Reference,
  { auth }: LookupOpts,
): unknown {
  if (silent.length === 0 || classifyRegistryError(error, wanted, auth) === 'refused') return error;
  const managers = silent.map(({ nodeId, cause }) => `${nodeId} (${cause})`);
  const hint = `No response came from manager ${managers.join(', ')}: if the image was built there, try again when it responds`;
  return new ShoalError(codeOf(error), `${messageOf(error)}. ${hint}`, {
    cause: (error as Error).cause ?? error,
  });
}

function noAnswer(domain: string): ShoalError {
  return new ShoalError('UNAVAILABLE', `registry ${domain} did not respond in ${REFRESH_MS_MAX / 1000} s`);
}

/** Whether a tag may replace the registry's answer. Only pulled tags are restricted, because they may be outdated. */
function mayStandIn({ mayHaveMoved, holder }: KnownTag, isUnreachable: boolean, purpose: Purpose): boolean {
  if (!mayHaveMoved || purpose === 'pin') return true;
  return purpose !== 'inspect' && isUnreachable && holder !== undefined;
}

/** Returns the platforms in an index, or the platform in the config of a single image. */
async function platformsAt(
  { root: { descriptor, bytes }, source }: ResolvedReference,
  signal: AbortSignal | undefined,
): Promise<ResolvedImage['platforms']> {
  if (isIndexType(descriptor.mediaType)) return indexPlatforms(bytes);
  const { config } = parseManifest(bytes);
  return [configPlatform(parseImageConfig(await source.document(config.digest, false, signal)))];
}
