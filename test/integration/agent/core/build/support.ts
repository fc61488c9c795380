import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import type { BuilderModules, BuildOptions } from '#agent/core/build/build.ts';
import { build } from '#agent/core/build/builder.ts';
import { BuildCache } from '#agent/core/build/cache/build-cache.ts';
import { CacheFolders } from '#agent/core/build/cache/folders.ts';
import type { CacheRule } from '#agent/core/build/cache/records.ts';
import type { BuildOutput } from '#agent/core/build/output.ts';
import type {
  InstructionResult,
  InstructionRunner,
  RunRequest,
} from '#agent/core/containers/instructions/instruction-runner.ts';
import { setAttributes, writeMemoryFiles } from '#agent/core/containers/memory-files.ts';
import { accountsIn } from '#agent/core/files/accounts.ts';
import type { ImageStore } from '#agent/core/image/image-store.ts';
import type { StoredImage } from '#agent/core/image/image-table.ts';
import { Images } from '#agent/core/image/images.ts';
import type { Progress } from '#agent/core/image/progress.ts';
import { fixHybridCgroups, holdHybridCgroups } from '#agent/core/linux/cgroups/cgroup-layout.ts';
import { unmountIfMounted } from '#agent/core/linux/files/mounts.ts';
import { mountOverlay } from '#agent/core/linux/files/overlay.ts';
import type { OciMount } from '#agent/core/oci/types.ts';
import { resolveUser } from '#agent/core/oci/user.ts';
import { Registries, type RegistriesOpts } from '#agent/core/registry/registries.ts';
import { systemClock } from '#proto/base/clock.ts';
import { nullLog } from '#proto/base/log.ts';
import { systemRandom } from '#proto/base/random.ts';
import { parseReference } from '#proto/image/reference.ts';
import { type Item, makeImage, openStore, tarOf, temporaryFolder } from '../image/support.ts';

const CAPABILITIES = [
  'CAP_CHOWN',
  'CAP_DAC_OVERRIDE',
  'CAP_FOWNER',
  'CAP_SETUID',
  'CAP_SETGID',
  'CAP_KILL',
  'CAP_MKNOD',
];

// Not after each test: those of one file run at the same time.
const hierarchies = holdHybridCgroups();
process.once('exit', () => hierarchies[Symbol.dispose]());

/** Runs build instructions directly with crun, in a temporary folder. */
export class CrunRunner implements InstructionRunner {
  readonly #root: string;
  readonly requests: RunRequest[] = [];

  constructor(t: ExecutionContext) {
    this.#root = temporaryFolder(t);
  }

  async run(request: RunRequest): Promise<InstructionResult> {
    fixHybridCgroups();
    this.requests.push(request);
    const id = `shoal-test-${request.id.slice(0, 12)}`;
    const bundle = join(this.#root, id);
    const rootfs = join(bundle, 'rootfs');
    mkdirSync(rootfs, { recursive: true });
    // Mount points for crun are in a separate layer, so that they do not count as changes of the instruction.
    const init = join(this.#root, 'init');
    for (const name of ['dev', 'proc']) mkdirSync(join(init, name), { recursive: true });
    mountOverlay({ lowers: [init, ...request.lowers], writable: request }, rootfs);
    try {
      mkdirSync(join(rootfs, request.workdir), { recursive: true });
      for (const socket of request.sockets) setAttributes(socket.path, socket, undefined);
      const config = configOf(request, rootfs, writeMemoryFiles(bundle, request.files, undefined));
      writeFileSync(join(bundle, 'config.json'), JSON.stringify(config));
      const crun = [`--root=${this.#root}/crun`, '--cgroup-manager=disabled'];
      const kill = (): void => void spawn('crun', [...crun, 'delete', '--force', id], { stdio: 'ignore' });
      return await finished(
        spawn('crun', [...crun, 'run', '--bundle', bundle, id], { stdio: 'pipe' }),
        request,
        kill,
      );
    } finally {
      unmountIfMounted(rootfs);
      rmSync(bundle, { recursive: true, force: true });
    }
  }
}

function configOf(request: RunRequest, rootfs: string, files: readonly OciMount[]): object {
  const { home: _home, ...user } = resolveUser(request.user, [], accountsIn(rootfs));
  return {
    ociVersion: '1.0.2',
    process: {
      user,
      args: request.args,
      env: request.env,
      cwd: request.workdir,
      capabilities: { bounding: CAPABILITIES, effective: CAPABILITIES, permitted: CAPABILITIES },
    },
    root: { path: rootfs },
    hostname: request.id.slice(0, 12),
    mounts: [
      { destination: '/proc', type: 'proc', source: 'proc' },
      { destination: '/dev', type: 'tmpfs', source: 'tmpfs', options: ['nosuid', 'mode=755'] },
      ...request.mounts.map(({ type, source, destination, rw }) =>
        type === 'tmpfs'
          ? { destination, type, source: 'tmpfs' }
          : { destination, type, source, options: ['rbind', rw ? 'rw' : 'ro'] },
      ),
      ...files,
    ],
    linux: { namespaces: ['pid', 'network', 'ipc', 'uts', 'mount'].map((type) => ({ type })) },
  };
}

async function finished(
  child: ChildProcessWithoutNullStreams,
  request: RunRequest,
  kill: () => void,
): Promise<InstructionResult> {
  request.signal.addEventListener('abort', kill, { once: true });
  child.stdin.end();
  const exited = once(child, 'exit');
  const pump = async (stream: 'stdout' | 'stderr'): Promise<void> => {
    for await (const data of child[stream]) await request.output(stream, data as Buffer);
  };
  await Promise.all([pump('stdout'), pump('stderr')]);
  const [code] = (await exited) as [number | null];
  request.signal.removeEventListener('abort', kill);
  request.signal.throwIfAborted();
  return { exitCode: code ?? 137 };
}

const APPLETS = [
  'sh',
  'cat',
  'echo',
  'ls',
  'mkdir',
  'mktemp',
  'chmod',
  'chown',
  'rm',
  'id',
  'touch',
  'ln',
  'stat',
  'env',
  'pwd',
  'sleep',
  'yes',
  'true',
  'false',
  'sed',
  'setsid',
];

/** Files of a minimal system: busybox, two users and /tmp. */
export const BUSYBOX: readonly Item[] = [
  { name: 'bin', type: 'directory', mode: 0o755 },
  { name: 'bin/busybox', content: readFileSync('/bin/busybox'), mode: 0o755 },
  ...APPLETS.map((name): Item => ({ name: `bin/${name}`, type: 'symlink', linkName: 'busybox' })),
  { name: 'etc/passwd', content: 'root:x:0:0:root:/root:/bin/sh\nweb:x:101:102::/:/bin/sh\n' },
  { name: 'etc/group', content: 'root:x:0:\nweb:x:102:\nother:x:200:\n' },
  { name: 'tmp', type: 'directory', mode: 0o1777 },
  { name: 'proc', type: 'directory', mode: 0o755 },
];

/** Collects the output of a build. */
export class Lines implements BuildOutput {
  said = '';
  errors = '';
  readonly ids: string[] = [];
  readonly pulls: Progress[] = [];

  text(text: string): Promise<void> {
    this.said += text;
    return Promise.resolve();
  }

  errorText(text: string): Promise<void> {
    this.errors += text;
    return Promise.resolve();
  }

  progress = (progress: Progress): void => void this.pulls.push(progress);

  built(imageId: string): Promise<void> {
    this.ids.push(imageId);
    return Promise.resolve();
  }

  /** Returns the output lines with ids replaced by `<1>`, `<2>`, … in the order of their first appearance. */
  lines(): string[] {
    const known: string[] = [];
    const text = this.said.replace(/\b[0-9a-f]{12}\b/g, (id) => {
      if (!known.includes(id)) known.push(id);
      return `<${known.indexOf(id) + 1}>`;
    });
    return text.split('\n').slice(0, -1);
  }
}

export interface Bench {
  readonly store: ImageStore;
  readonly images: Images;
  readonly runner: CrunRunner;
  readonly base: StoredImage;
  readonly modules: BuilderModules;
}

export interface BenchOpts extends RegistriesOpts {
  readonly cacheRules?: readonly CacheRule[];
}

/** Creates a store with the image `busybox:latest` and the modules that a build needs. */
export async function openBench(t: ExecutionContext, opts: BenchOpts = {}): Promise<Bench> {
  const store = await openStore(t);
  const registries = new Registries(opts, { clock: systemClock });
  t.teardown(() => registries[Symbol.dispose]());
  const images = new Images({ store, registries });
  const runner = new CrunRunner(t);
  const shared = { clock: systemClock, random: systemRandom, log: nullLog };
  const caches = new CacheFolders(join(store.root, 'build-cache'), shared);
  const cacheOpts = { rules: opts.cacheRules ?? [], collectAfterMs: 0 };
  const cache = new BuildCache(cacheOpts, { ...shared, store }, [caches]);
  t.teardown(() => cache[Symbol.asyncDispose]());
  const base = await makeImage(store, { files: BUSYBOX, name: 'busybox', run: { Cmd: ['sh'] } });
  return {
    store,
    images,
    runner,
    base,
    modules: { ...shared, images, runner, caches, cache },
  };
}

export type Files = Readonly<Record<string, string | Buffer | Item>>;

/** Returns a build context with these files and their parent folders. */
export function contextOf(dockerfile: string, files: Files = {}): Buffer {
  const items = Object.entries(files).map(([name, file]): Item => {
    if (typeof file === 'string' || Buffer.isBuffer(file)) return { name, content: file };
    return { ...file, name };
  });
  return tarOf({ name: 'Dockerfile', content: dockerfile }, ...items);
}

async function* once_(bytes: Buffer): AsyncGenerator<Uint8Array> {
  yield bytes;
}

export interface Built {
  readonly image: StoredImage;
  readonly out: Lines;
}

export const DEFAULTS: BuildOptions = {
  tags: [],
  buildArgs: new Map(),
  labels: {},
  noCache: false,
  cacheFrom: [],
  pull: false,
  remove: true,
  forceRemove: false,
  network: 'default',
  host: {},
  auths: {},
};

/** Runs a build and returns its image or error together with the output. */
export async function buildOf(
  bench: Bench,
  context: Buffer,
  options: Partial<Omit<BuildOptions, 'tags'>> & { tags?: string[] } = {},
  more: { out?: Lines; signal?: AbortSignal } = {},
): Promise<Built> {
  const { out = new Lines(), signal = new AbortController().signal } = more;
  const all = { ...DEFAULTS, ...options, tags: (options.tags ?? []).map(parseReference) };
  const image = await build(once_(context), all, out, signal, bench.modules);
  return { image, out };
}

/** Returns the content of a file as a container of the image sees it; undefined if it does not exist. */
export function fileIn(bench: Bench, image: StoredImage, path: string): string | undefined {
  for (const layer of bench.store.layers(image.id)) {
    try {
      return readFileSync(join(layer, path), 'utf8');
    } catch {
      // The file may be in a lower layer.
    }
  }
  return undefined;
}

/** Returns what builds have left behind: folders, mounts and trees that are not layers. Expected to be empty. */
export function leftovers(bench: Bench): string[] {
  const { root } = bench.store;
  const builds = readdirSync(join(root, 'build'));
  const trees = readdirSync(join(root, 'l')).filter((name) => name.startsWith('new-'));
  const mounts = readFileSync('/proc/self/mountinfo', 'utf8')
    .split('\n')
    .filter((line) => line.includes(root));
  return [...builds, ...trees, ...readdirSync(join(root, 'tmp')), ...mounts];
}
