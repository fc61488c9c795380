import { invalid } from '#proto/base/errors.ts';
import type { MountPoint } from '../../containers/record.ts';
import type { MemoryFile } from '../../engine.ts';
import { pathInRoot } from '../../linux/files/root-path.ts';
import type { RunMount, SecretMount, SshMount } from '../language/run-mounts.ts';
import { contextFolder, filesFrom } from '../sources.ts';
import type { StageBuild } from '../stage-build.ts';
import { workdirIn } from './workdir.ts';

/** The mounts of a RUN step, ready for its container. Disposal unmounts and releases them. */
export interface PreparedMounts extends Disposable {
  readonly mounts: readonly MountPoint[];
  readonly files: readonly MemoryFile[];
  readonly env: readonly string[];
}

type SourceMount = Extract<RunMount, { type: 'bind' | 'cache' }>;

/**
 * Returns the cache keys of the mounts: their options, and for bind mounts a hash of the files. The content of secrets is
 * not included.
 */
export async function mountKeys(stage: StageBuild, mounts: readonly RunMount[]): Promise<string[]> {
  const keys: string[] = [];
  for (const mount of mounts) {
    const files = mount.type === 'bind' ? await hashOf(stage, mount) : '';
    keys.push(`--mount=${JSON.stringify(mount)}${files}`);
  }
  return keys;
}

async function hashOf(stage: StageBuild, mount: SourceMount): Promise<string> {
  using source = await sourceOf(stage, mount);
  const { modules, signal } = stage.build;
  const wanted = { root: source.root, path: mount.source || '.', isContext: mount.from === undefined };
  const { found } = await modules.images.store.pool.run('hash', { sources: [wanted] }, { signal });
  return found.map(({ hash }) => hash).join();
}

export async function prepareMounts(stage: StageBuild, mounts: readonly RunMount[]): Promise<PreparedMounts> {
  using stack = new DisposableStack();
  const points: MountPoint[] = [];
  const files: MemoryFile[] = [];
  const env: string[] = [];
  for (const mount of mounts) {
    switch (mount.type) {
      case 'bind':
        points.push(await bindOf(stage, mount, stack));
        break;
      case 'cache':
        points.push(await cacheOf(stage, mount, stack));
        break;
      case 'tmpfs': {
        const options = mount.sizeBytes === undefined ? [] : [`size=${mount.sizeBytes}`];
        points.push({ ...pointOf(stage, '', mount.target, true), type: 'tmpfs', options });
        break;
      }
      case 'secret': {
        const data = await secretOf(stage, mount);
        if (data && mount.target !== undefined) files.push(fileOf(stage, mount.target, mount, data));
        if (data && mount.env !== undefined) env.push(`${mount.env}=${Buffer.from(data).toString()}`);
        break;
      }
      case 'ssh': {
        const socket = await agentOf(stage, mount);
        if (socket !== undefined) points.push(pointOf(stage, socket, mount.target, true));
        // As in BuildKit, SSH_AUTH_SOCK names the first ssh mount, and is set even if the client offers no agent.
        if (!env.some((item) => item.startsWith('SSH_AUTH_SOCK='))) env.push(`SSH_AUTH_SOCK=${mount.target}`);
        break;
      }
    }
  }
  const mountStack = stack.move();
  return { mounts: points, files, env, [Symbol.dispose]: () => mountStack.dispose() };
}

function pointOf(stage: StageBuild, source: string, target: string, rw: boolean): MountPoint {
  const destination = workdirIn(stage.run.WorkingDir, target);
  return { type: 'bind', source, destination, mode: '', rw, propagation: 'rprivate' };
}

async function bindOf(stage: StageBuild, mount: SourceMount, stack: DisposableStack): Promise<MountPoint> {
  const source = stack.use(await sourceOf(stage, mount));
  const path = pathInRoot(source.root, mount.source);
  if (!mount.writable) return pointOf(stage, path, mount.target, false);
  const { folders } = stage.build;
  const view = folders.discardedView(path);
  stack.defer(() => folders.unmount(view));
  return pointOf(stage, view, mount.target, true);
}

async function cacheOf(
  stage: StageBuild,
  mount: Extract<RunMount, { type: 'cache' }>,
  stack: DisposableStack,
): Promise<MountPoint> {
  const { modules, signal, options } = stage.build;
  const id = options.cacheNamespace === undefined ? mount.id : `${options.cacheNamespace}/${mount.id}`;
  const cache = await modules.caches.use(id, mount, signal);
  stack.defer(() => cache.release());
  if (cache.isNew && mount.from !== undefined) {
    using source = await sourceOf(stage, mount);
    const copied = { root: source.root, path: mount.source || '.', unpack: false, exclude: [] };
    const args = { root: cache.path, dest: '/', sources: [copied], mtime: 0, style: stage.build.style };
    await modules.images.store.pool.run('copy', args, { signal });
  }
  return pointOf(stage, cache.path, mount.target, mount.writable);
}

async function sourceOf(
  stage: StageBuild,
  { from, source }: SourceMount,
): Promise<Disposable & { readonly root: string }> {
  const { folders } = stage.build;
  const nothing = { [Symbol.dispose]: () => undefined };
  if (from === undefined) return { root: await contextFolder(stage.build, [source]), ...nothing };
  const found = await filesFrom(stage, from);
  if ('folder' in found) return { root: found.folder, ...nothing };
  const root = folders.mount(await folders.lowersOf(found.image));
  return { root, [Symbol.dispose]: () => folders.unmount(root) };
}

async function secretOf(
  { build }: StageBuild,
  { id, required }: SecretMount,
): Promise<Uint8Array | undefined> {
  const data = await build.sources.secret(id);
  if (data === undefined && required) throw invalid(`secret ${id}: not found`);
  return data;
}

async function agentOf({ build }: StageBuild, { id, required }: SshMount): Promise<string | undefined> {
  const socket = await build.sources.sshAgent(id);
  if (socket === undefined && required) throw invalid(`unset ssh forward key ${id}`);
  return socket;
}

function fileOf(
  stage: StageBuild,
  target: string,
  { uid, gid, mode }: SecretMount,
  data: Uint8Array,
): MemoryFile {
  return { destination: workdirIn(stage.run.WorkingDir, target), data, uid, gid, mode };
}
