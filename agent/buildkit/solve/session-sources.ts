import { ShoalError } from '#proto/base/errors.ts';
import type { Digest } from '#proto/image/digest.ts';
import { isDigest } from '#proto/image/digest.ts';
import type { Platform } from '#proto/image/platform.ts';
import { HOST_PLATFORM, samePlatform } from '#proto/image/platform.ts';
import type { BuildMessages } from '#proto/rpc/h2/buildkit-codec.ts';
import { GrpcError } from '#proto/rpc/h2/status.ts';
import type { BuildSources, NamedContext, NamedImage } from '../../core/build/build-sources.ts';
import { withoutCredentials } from '../../core/build/git/git-url.ts';
import type { Images } from '../../core/image/images.ts';
import { manifestTypeOf } from '../../core/image/oci.ts';
import type { Vertex } from '../builds/vertex.ts';
import { ClientContent } from '../exporters/client-content.ts';
import { receiveFiles } from '../files/receive.ts';
import { TreeUpdate } from '../files/tree-update.ts';
import { wantedPlatforms } from '../platforms.ts';
import { GET_SECRET } from '../session/session-methods.ts';
import type { ClientSession } from '../session/sessions.ts';
import { ForwardedAgent } from '../session/ssh-agent.ts';
import { type ClientFiles, fetchIgnorePatterns } from './dockerfile-source.ts';
import type { FrontendOptions } from './frontend.ts';
import { contextNamed } from './named-contexts.ts';
import { type FetchModules, fetchRemote, parseRemoteSource, type RemoteSource } from './remote-source.ts';
import { type BuildResultsById, resultIdIn } from './results.ts';

export interface SourceModules extends Omit<FetchModules, 'sources'> {
  readonly results: Pick<BuildResultsById, 'find'>;
  readonly images: Pick<Images, 'store' | 'web' | 'fetchForBuild'>;
}

export interface SourceOpts {
  readonly options: FrontendOptions;
  /** LLB definitions by key. An option `context:NAME = input:KEY` refers to one of them. */
  readonly inputs: Readonly<Record<string, BuildMessages['Definition']>>;
  /** Patterns of the .dockerignore file. */
  readonly exclude: readonly string[];
  /** Folder of a context that does not come from the client's disk. */
  readonly remote?: string | undefined;
}

type ClientFolder = [
  title: string,
  dirName: string,
  exclude: readonly string[],
  follow: readonly string[] | undefined,
];

/** Gets what a build needs from the session of its client. Disposal gives back folders and sockets. */
export class SessionSources implements BuildSources, Disposable {
  readonly #client: ClientFiles;
  readonly #modules: SourceModules;
  readonly #opts: SourceOpts;
  readonly #held = new DisposableStack();
  /** Fetched folders. The key is a URL or the folder's name in the session, plus the paths if only some were fetched. */
  readonly #folders = new Map<string, Promise<string>>();
  /** Images of the client by their digest. */
  readonly #layouts = new Map<string, Promise<NamedImage>>();

  constructor(client: ClientFiles, modules: SourceModules, opts: SourceOpts) {
    this.#client = client;
    this.#modules = modules;
    this.#opts = opts;
  }

  [Symbol.dispose](): void {
    this.#held.dispose();
  }

  async context(paths: readonly string[] | undefined): Promise<string> {
    if (this.#opts.remote !== undefined) return this.#opts.remote;
    const wanted = paths?.map((path) => path.replace(/^(\.?\/)+/, ''));
    const follow = wanted?.some(needsWholeContext) ? undefined : wanted;
    return await this.#fetch('load build context', 'context', this.#opts.exclude, follow);
  }

  hasNamedContext(name: string, platform: Platform): boolean {
    return contextNamed(name, platform, this.#opts.options) !== undefined;
  }

  async namedContext(name: string, platform: Platform): Promise<NamedContext | undefined> {
    const source = contextNamed(name, platform, this.#opts.options);
    if (source === undefined) return undefined;
    const [, kind = '', value = ''] = /^(local|docker-image|input):(?:\/\/)?(.*)$/.exec(source) ?? [];
    if (kind === 'docker-image') return { image: value };
    if (kind === 'local') {
      const exclude = await fetchIgnorePatterns(this.#client, value);
      return { folder: await this.#fetch(`[context ${name}] load from client`, value, exclude, undefined) };
    }
    if (kind === 'input') return this.#result(name, value);
    const remote = parseRemoteSource(source);
    if (remote) return { folder: await this.#remote(name, source, remote) };
    const layout = parseOciLayoutAddress(source.replace(/^oci-layout:(\/\/)?/, ''));
    if (layout) return await this.#layout(name, layout);
    throw new ShoalError(
      'NOT_IMPLEMENTED',
      `build context ${name}: ${source} is not supported by this daemon`,
    );
  }

  /** Returns the result of another build of the same client, such as a linked target of `docker buildx bake`. */
  #result(name: string, key: string): NamedContext {
    const definition = this.#opts.inputs[key];
    const id = definition && resultIdIn(definition);
    if (id === undefined)
      throw new ShoalError(
        'NOT_IMPLEMENTED',
        `build context ${name}: only results of this daemon are supported`,
      );
    const { image, variants } = this.#modules.results.find(id);
    return image
      ? { image: image.id, variants: variants.map((variant) => variant.id) }
      : { folder: this.#held.use(this.#client.trees.take()).path };
  }

  #layout(name: string, layout: OciLayout): Promise<NamedImage> {
    const { build, session } = this.#client;
    const platforms = wantedPlatforms(this.#opts.options['platform']);
    const image =
      this.#layouts.get(layout.digest) ??
      build.show(`[context ${name}] OCI load from client`, (vertex) =>
        fetchLayout(layout, { session, platforms, vertex, signal: build.signal }, this.#modules.images),
      );
    this.#layouts.set(layout.digest, image);
    return image;
  }

  /** Fetches a remote source, once per address, and returns the folder with its files. */
  #remote(name: string, address: string, source: RemoteSource): Promise<string> {
    const folder =
      this.#folders.get(address) ??
      this.#client.build.show(`[context ${name}] ${withoutCredentials(address)}`, (vertex) => {
        const tree = this.#held.use(this.#client.trees.take());
        const opts = { folder: tree.path, progress: vertex.transfer, signal: this.#client.build.signal };
        return fetchRemote(source, opts, { ...this.#modules, sources: this });
      });
    this.#folders.set(address, folder);
    return folder;
  }

  #fetch(...wanted: ClientFolder): Promise<string> {
    const [, dirName, , follow = []] = wanted;
    const key = [dirName, ...follow].join('\n');
    const folder = this.#folders.get(dirName) ?? this.#folders.get(key) ?? this.#receive(...wanted);
    this.#folders.set(key, folder);
    return folder;
  }

  async #receive(...[title, dirName, exclude, follow]: ClientFolder): Promise<string> {
    const { build, session, trees } = this.#client;
    const tree = this.#held.use(trees.take(session.sharedKey && `${session.sharedKey}\n${dirName}`));
    const name = title.startsWith('[') ? title : `[internal] ${title}`;
    await build.show(name, async (vertex) => {
      const line = 'transferring context:';
      const bytes = await receiveFiles(session, { dirName, exclude, follow }, new TreeUpdate(tree.path), {
        signal: build.signal,
        progress: (soFar) => vertex.progress(line, soFar),
      });
      vertex.progress(line, bytes, { isDone: true });
    });
    return tree.path;
  }

  async secret(id: string): Promise<Uint8Array | undefined> {
    const { session, build } = this.#client;
    if (!session.offers(GET_SECRET)) return undefined;
    try {
      const { data } = await session.call(GET_SECRET, { id }, { signal: build.signal });
      // protobufjs decodes an empty secret as an array.
      return Buffer.from(data);
    } catch (error) {
      if (error instanceof GrpcError && ['NOT_FOUND', 'UNIMPLEMENTED'].includes(error.code)) return undefined;
      throw error;
    }
  }

  async sshAgent(id: string): Promise<string | undefined> {
    const agent = await ForwardedAgent.open(this.#client.session, id);
    return agent && this.#held.use(agent).path;
  }
}

/** An image in a folder of the client: `--build-context NAME=oci-layout://FOLDER`. */
export interface OciLayout {
  /** Name by which the client serves the folder. */
  readonly store: string;
  readonly digest: Digest;
}

/** Parses `STORE@DIGEST`, possibly with a tag. Undefined if it has no valid digest. Pure. */
function parseOciLayoutAddress(address: string): OciLayout | undefined {
  const [, store, digest = ''] = /^([^@:]+)(?::[^@]*)?@(.+)$/.exec(address) ?? [];
  return store !== undefined && isDigest(digest) ? { store, digest } : undefined;
}

interface LayoutOpts {
  readonly session: ClientSession;
  readonly platforms: readonly Platform[];
  readonly vertex: Vertex;
  readonly signal: AbortSignal;
}

/** Fetches the image for each platform from the client. The images are hidden: only builds can use them. */
async function fetchLayout(
  { store, digest }: OciLayout,
  { session, platforms, vertex, signal }: LayoutOpts,
  images: Pick<Images, 'fetchForBuild'>,
): Promise<NamedImage> {
  const source = new ClientContent(session, `oci:${store}`, signal);
  const bytes = await source.document(digest);
  const target = { mediaType: manifestTypeOf(bytes, undefined), digest, size: bytes.length };
  const variants: Digest[] = [];
  for (const platform of platforms) {
    const opts = { source, platform, progress: vertex.transfer, signal };
    variants.push((await images.fetchForBuild(target, opts)).id);
  }
  const host = platforms.findIndex((platform) => samePlatform(platform, HOST_PLATFORM));
  return { image: variants[Math.max(0, host)] as Digest, variants };
}

/**
 * Docker's client reads the wanted paths as patterns of .dockerignore, and so misses the files of some sources of COPY.
 * It takes a first `!` for an exception, drops outer blanks, and misreads `^`, `[*]`, `[?]` and `**` within a name.
 */
function needsWholeContext(path: string): boolean {
  return path === '' || path === '.' || /^[!\s]|\s$|(?<!\[)\^|\[[^\]]*[*?]|[^/]\*\*|\*\*[^/]/.test(path);
}
