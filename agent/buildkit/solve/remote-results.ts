import { randomUUID } from 'node:crypto';
import { lstatSync, type Stats } from 'node:fs';
import { open } from 'node:fs/promises';
import { invalid } from '#proto/base/errors.ts';
import type { BuildInput, BuildMessages } from '#proto/rpc/h2/buildkit-codec.ts';
import { GrpcError } from '#proto/rpc/h2/status.ts';
import { withoutCredentials } from '../../core/build/git/git-url.ts';
import { pathInRoot } from '../../core/linux/files/root-path.ts';
import type { BuildRecord } from '../builds/build-record.ts';
import type { ContextTrees } from '../files/context-trees.ts';
import { goMode } from '../files/packets.ts';
import type { Sessions } from '../session/sessions.ts';
import { fetchRemote, type RemoteSource, remoteSourceIn, unsupportedDefinition } from './remote-source.ts';
import { SessionSources, type SourceModules } from './session-sources.ts';

/** Limit on the file bytes in one response. Clients accept messages of up to 16 MiB. */
const READ_BYTES_MAX = 15 * 1024 * 1024;

interface RemoteModules extends SourceModules {
  readonly sessions: Sessions;
  readonly trees: Pick<ContextTrees, 'take'>;
}

interface Fetched extends Disposable {
  /** The build that the files belong to. */
  readonly ref: string;
  readonly root: string;
}

/**
 * Repositories and files that this daemon has fetched for a client, which reads a Dockerfile or bake files from them
 * (`docker buildx bake URL`, `docker build --file URL`). They are deleted with the record of their build.
 */
export class RemoteResults {
  readonly #fetched = new Map<string, Fetched>();

  /** Fetches the remote source of an LLB definition and returns its id. NOT_IMPLEMENTED for other definitions. */
  async add(
    build: BuildRecord,
    definition: BuildMessages['Definition'],
    modules: RemoteModules,
  ): Promise<string> {
    const source = remoteSourceIn(definition);
    if (!source) throw unsupportedDefinition();
    using held = new DisposableStack();
    const { path: folder } = held.use(modules.trees.take());
    const { session: sessionId } = await build.request.promise;
    const session = await modules.sessions.find(sessionId, build.signal);
    const opts = { options: {}, inputs: {}, exclude: [] };
    using client = new SessionSources({ build, session, trees: modules.trees }, modules, opts);
    const root = await build.show(`[internal] load ${nameOf(source)}`, (vertex) =>
      fetchRemote(
        source,
        { folder, progress: vertex.transfer, signal: build.signal },
        { ...modules, sources: client },
      ),
    );
    // If the build was forgotten during the fetch, throw now: nothing would delete the files later.
    build.signal.throwIfAborted();
    const kept = held.move();
    const id = randomUUID();
    this.#fetched.set(id, { ref: build.ref, root, [Symbol.dispose]: () => kept.dispose() });
    return id;
  }

  async read({ ref, path, range }: BuildMessages['ReadFileRequest']): Promise<Buffer> {
    const { file, stats } = this.#find(ref, path);
    const offset = range?.offset ?? 0;
    const length = Math.min(range?.length || stats.size, Math.max(0, stats.size - offset));
    if (length > READ_BYTES_MAX) throw invalid(`${path} is larger than ${READ_BYTES_MAX} bytes`);
    await using handle = await open(file);
    const { buffer, bytesRead } = await handle.read(Buffer.alloc(length), 0, length, offset);
    return buffer.subarray(0, bytesRead);
  }

  stat({ ref, path }: BuildMessages['StatFileRequest']): BuildInput<'Stat'> {
    const { stats } = this.#find(ref, path);
    const mode = goMode(stats.isDirectory() ? 'directory' : 'file', stats.mode & 0o7777);
    return { path: Buffer.from(path), mode, size: stats.size, modTime: Math.round(stats.mtimeMs * 1e6) };
  }

  #find(id: string, path: string): { file: string; stats: Stats } {
    const fetched = this.#fetched.get(id);
    if (!fetched) throw new GrpcError('NOT_FOUND', `no such build result: ${id}`);
    const file = pathInRoot(fetched.root, path);
    const stats = lstatSync(file, { throwIfNoEntry: false });
    if (stats?.isFile() || stats?.isDirectory()) return { file, stats };
    throw new GrpcError('NOT_FOUND', `open ${path}: no such file or directory`);
  }

  forget(ref: string): void {
    for (const [id, fetched] of this.#fetched) {
      if (fetched.ref !== ref) continue;
      fetched[Symbol.dispose]();
      this.#fetched.delete(id);
    }
  }
}

function nameOf(source: RemoteSource): string {
  if ('url' in source) return withoutCredentials(source.url.href);
  return `git source ${withoutCredentials(source.repository.remote)}`;
}
