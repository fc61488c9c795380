import { join } from 'node:path';
import { parseBoolean } from '#proto/base/text.ts';
import type { BuildMessages } from '#proto/rpc/h2/buildkit-codec.ts';
import { withInvalidArgument } from '../../core/build/build.ts';
import { parseGitUrl, withoutCredentials } from '../../core/build/git/git-url.ts';
import { contextArchive, remoteContext } from '../../core/build/remote-context.ts';
import { spoolToFile } from '../../core/image/archives/spool.ts';
import { pathInRoot } from '../../core/linux/files/root-path.ts';
import type { Vertex } from '../builds/vertex.ts';
import type { BuildkitModules } from '../modules.ts';
import { PULL_UPLOAD } from '../session/session-methods.ts';
import type { ClientFiles } from './dockerfile-source.ts';
import { fetchRemote, type RemoteSource, remoteSourceIn, unsupportedDefinition } from './remote-source.ts';
import type { BuildResultsById } from './results.ts';
import { SessionSources, type SourceOpts } from './session-sources.ts';

/** A build context that is not a folder of the client. Disposal deletes it. */
export interface RemoteContext extends Disposable {
  readonly path: string;
  /** The folder that instructions read: `path`, or the folder in it that the option `contextsubdir` names. */
  readonly files: string;
}

type Modules = BuildkitModules & { readonly results: BuildResultsById };

/** Name of the frontend input in which `docker buildx bake URL` passes the build context. */
const CONTEXT_INPUT = 'context';

/** Matches the URL by which a client refers to the data on its standard input. */
const UPLOAD = /^http:\/\/buildkit-session(\/.*)$/;

/**
 * Fetches the context that a client names by an address, or sends on its standard input or as the body of its request: a Git
 * repository, an archive or a Dockerfile. Undefined if the context is a folder of the client.
 */
export async function fetchRemoteContext(
  client: ClientFiles,
  { options, inputs }: Pick<SourceOpts, 'options' | 'inputs'>,
  modules: Modules,
): Promise<RemoteContext | undefined> {
  const address = options[options['contextkey'] ?? 'context'] ?? '';
  const definition = address === '' ? inputs[CONTEXT_INPUT] : undefined;
  const { build, trees } = client;
  const upload = build.upload ?? (UPLOAD.test(address) ? uploaded(client, address) : undefined);
  if (address === '' && !definition && !upload) return undefined;
  const { store } = modules.images;
  const { signal } = build;
  using stack = new DisposableStack();
  const folder = stack.use(trees.take()).path;
  using sources = new SessionSources(client, modules, { options, inputs: {}, exclude: [] });
  const name = upload ? '' : ` ${withoutCredentials(address)}`;
  const path = await build.show(`[internal] load remote build context${name}`.trimEnd(), async (vertex) => {
    const all = { ...modules, sources };
    const source = definition ? sourceOf(definition) : repositoryAt(address, options);
    if (source) return await fetchRemote(source, { folder, progress: vertex.transfer, signal }, all);
    const chunks = upload
      ? contextArchive(upload, 'the uploaded context')
      : remoteContext(address, vertex.transfer, signal, all);
    await using archive = await spoolToFile(store, counted(chunks, vertex), signal);
    const args = {
      archive: archive.path,
      target: join(folder, 'context'),
      owner: { uid: 0, gid: 0 },
      asChroot: true,
    };
    await store.pool.run('extract', args, { signal });
    return args.target;
  });
  const files = pathInRoot(path, options['contextsubdir'] ?? '');
  const held = stack.move();
  return { path, files, [Symbol.dispose]: () => held.dispose() };
}

function sourceOf(definition: BuildMessages['Definition']): RemoteSource {
  const source = remoteSourceIn(definition);
  if (source) return source;
  throw unsupportedDefinition();
}

function repositoryAt(address: string, options: SourceOpts['options']): RemoteSource | undefined {
  const repository = withInvalidArgument(() => parseGitUrl(address, true));
  const keepGitDir = parseBoolean(options['build-arg:BUILDKIT_CONTEXT_KEEP_GIT_DIR'] ?? '');
  return repository && { repository: keepGitDir ? { ...repository, keepGitDir } : repository };
}

async function* uploaded({ session, build }: ClientFiles, address: string): AsyncGenerator<Uint8Array> {
  const [, path = ''] = UPLOAD.exec(address) ?? [];
  const metadata = { urlpath: path, urlhost: 'buildkit-session' };
  const exchange = session.open(PULL_UPLOAD, { metadata, signal: build.signal });
  exchange.end();
  for await (const { data } of exchange.received) yield data;
}

async function* counted(chunks: AsyncIterable<Uint8Array>, vertex: Vertex): AsyncGenerator<Uint8Array> {
  const line = 'transferring context:';
  let bytes = 0;
  for await (const chunk of chunks) {
    bytes += chunk.length;
    vertex.progress(line, bytes);
    yield chunk;
  }
  vertex.progress(line, bytes, { isDone: true });
}
