import { chmodSync, chownSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { invalid } from '#proto/base/errors.ts';
import type { RunMount, SecretMount, SshMount } from '#proto/dockerfile/run-mounts.ts';
import { nameOf } from '#proto/image/tar-entry.ts';
import type { RunRequest } from '../../containers/instructions/instruction-runner.ts';
import type { MountPoint } from '../../containers/record.ts';
import type { MemoryFile } from '../../engine.ts';
import { pathInRoot } from '../../linux/files/root-path.ts';
import type { CacheRequest } from '../cache/folders.ts';
import type { Unkeyed } from '../cache/instruction-key.ts';
import type { InstructionTools } from './instruction-tools.ts';

/** Files of the context, a stage or an image. `hash` identifies them, wherever they are. */
export interface MountedFiles {
  readonly hash: string;
  readonly root: Unkeyed<string>;
  readonly path: Unkeyed<string>;
}

type WithoutSource<Type> = Omit<Extract<RunMount, { type: Type }>, 'from' | 'source'>;

type BindMount = WithoutSource<'bind'> & { readonly files: MountedFiles };

type CacheMount = WithoutSource<'cache'> & {
  /** The first content of the cache. */
  readonly files: MountedFiles | undefined;
  /** The caches that the build has emptied. Set with `--no-cache`, which looks up no key. */
  readonly emptied: Unkeyed<Set<string> | undefined>;
};

/** A `--mount` with an absolute target, and with its files in place of `from` and `source`. */
export type ResolvedMount = BindMount | CacheMount | Exclude<RunMount, { type: 'bind' | 'cache' }>;

/** The mounts of a RUN instruction, ready for its container. Disposal unmounts and releases them. */
export type PreparedMounts = Disposable & Pick<RunRequest, 'mounts' | 'files' | 'env' | 'sockets'>;

export async function prepareMounts(
  mounts: readonly ResolvedMount[],
  tools: InstructionTools,
): Promise<PreparedMounts> {
  using stack = new DisposableStack();
  const caches = mounts.filter((mount) => mount.type === 'cache');
  const requests = caches.map((mount) => cacheRequestOf(mount, tools));
  const { paths } = stack.use(await tools.modules.caches.use(requests, tools.signal));
  const points: MountPoint[] = [];
  const files: MemoryFile[] = [];
  const env: string[] = [];
  const sockets: RunRequest['sockets'][number][] = [];
  for (const mount of mounts) {
    switch (mount.type) {
      case 'bind':
        points.push(bindOf(mount, tools, stack));
        break;
      case 'cache':
        points.push(pointOf(paths[caches.indexOf(mount)] as string, mount.target, mount.writable));
        break;
      case 'tmpfs':
        points.push(tmpfsOf(mount));
        break;
      case 'secret': {
        const data = await secretOf(mount, tools);
        const { target: destination, uid, gid, mode } = mount;
        if (data && destination !== undefined) files.push({ destination, data, uid, gid, mode });
        if (mount.env !== undefined) env.push(`${mount.env}=${Buffer.from(data ?? []).toString()}`);
        break;
      }
      case 'ssh': {
        const path = await agentOf(mount, tools);
        if (path === undefined) break;
        points.push(pointOf(path, mount.target, true));
        sockets.push({ ...mount, path });
        break;
      }
    }
  }
  const mountStack = stack.move();
  return { mounts: points, files, env, sockets, [Symbol.dispose]: () => mountStack.dispose() };
}

function pointOf(source: string, destination: string, rw: boolean): MountPoint {
  return { type: 'bind', source, destination, mode: '', rw, propagation: 'rprivate' };
}

/** Unlike the tmpfs of a container, that of an instruction may hold programs and devices. */
function tmpfsOf({ target, writable, sizeBytes }: Extract<RunMount, { type: 'tmpfs' }>): MountPoint {
  const options = [
    'exec',
    'dev',
    ...(writable ? [] : ['ro']),
    ...(sizeBytes === undefined ? [] : [`size=${sizeBytes}`]),
  ];
  return { ...pointOf('', target, writable), type: 'tmpfs', options };
}

function bindOf(
  { files, target, writable }: BindMount,
  { folders }: InstructionTools,
  stack: DisposableStack,
): MountPoint {
  const path = pathInRoot(files.root.value, files.path.value);
  if (!writable) return pointOf(path, target, false);
  const isFolder = statSync(path).isDirectory();
  const view = folders.discardedView(isFolder ? path : dirname(path));
  stack.defer(() => folders.unmount(view));
  if (isFolder) copyOwnerAndMode(path, view);
  return pointOf(isFolder ? view : join(view, basename(path)), target, true);
}

function copyOwnerAndMode(from: string, to: string): void {
  const { uid, gid, mode } = statSync(from);
  chownSync(to, uid, gid);
  chmodSync(to, mode);
}

function cacheRequestOf({ files, emptied, ...mount }: CacheMount, tools: InstructionTools): CacheRequest {
  const seed = files && { hash: files.hash, copyTo: (folder: string) => copySeed(files, folder, tools) };
  return { ...mount, seed, emptied: emptied.value };
}

async function copySeed(
  files: MountedFiles,
  root: string,
  { modules, signal }: InstructionTools,
): Promise<void> {
  const path = pathInRoot(files.root.value, files.path.value);
  if (!statSync(path).isDirectory())
    throw invalid(
      `source ${files.path.value} of a cache mount is a file: name the directory that contains it`,
    );
  copyOwnerAndMode(path, root);
  const source = { root: files.root.value, path: nameOf(files.path.value), unpack: false, exclude: [] };
  const args = { root, dest: '/', sources: [source], mtime: 0, keepOwners: true, style: 'buildkit' } as const;
  await modules.images.store.pool.run('copy', args, { signal });
}

async function secretOf(
  { id, required }: SecretMount,
  { client }: InstructionTools,
): Promise<Uint8Array | undefined> {
  const data = await client.secret(id);
  if (data === undefined && required) throw invalid(`secret ${id}: not found`);
  return data;
}

async function agentOf(
  { id, required }: SshMount,
  { client }: InstructionTools,
): Promise<string | undefined> {
  const socket = await client.sshAgent(id);
  if (socket === undefined && required) throw invalid(`unset ssh forward key ${id}`);
  return socket;
}
