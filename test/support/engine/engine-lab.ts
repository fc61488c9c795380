import { execFileSync } from 'node:child_process';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { HostConfig } from '#agent/core/containers/container-types.ts';
import type { EngineOpts } from '#agent/core/defaults.ts';
import type { ImageSource } from '#agent/core/files/rootfs.ts';
import type { ContainerConfig } from '#agent/core/image/container-config.ts';
import { readCgroupLayout } from '#agent/core/linux/cgroups/cgroup-layout.ts';
import { readMounts, unmountUnder } from '#agent/core/linux/files/mounts.ts';
import { type Engine, openEngine } from '#agent/core/open-engine.ts';
import { systemClock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { nullLog } from '#proto/base/log.ts';
import { systemRandom } from '#proto/base/random.ts';
import { HOST_PLATFORM } from '#proto/image/platform.ts';
import { namesIn, runningProcesses } from '../processes.ts';
import { waitFor } from '../wait-for.ts';
import { BareNetwork } from './bare-network.ts';

/** Names under which the busybox image is found. */
const NAMES = ['busybox', 'busybox:latest', 'alpine:3.10'];

const MANIFEST = {
  mediaType: 'application/vnd.oci.image.manifest.v1+json',
  digest: `sha256:${'b'.repeat(64)}`,
  size: 1,
  platform: HOST_PLATFORM,
} as const;

type LabOpts = Pick<EngineOpts, 'fileSilenceMsMax' | 'defaults' | 'idMaps'>;

/** One engine with its own folders, a busybox image, and a data plane without network devices. */
export class EngineLab implements AsyncDisposable {
  readonly folder: string;
  readonly network: BareNetwork;
  readonly images: ImageSource;
  readonly held = new Map<string, Set<string>>();
  /** More images by name, each with its layers above busybox, top first. */
  readonly derived = new Map<string, readonly string[]>();
  readonly instance: string;
  engine!: Engine;
  readonly #opts: LabOpts;

  private constructor(folder: string, opts: LabOpts) {
    this.#opts = opts;
    this.folder = folder;
    this.instance = this.folder.slice(this.folder.lastIndexOf('/') + 1);
    this.network = new BareNetwork(join(this.folder, 'ns'));
    if (!existsSync(join(folder, 'busybox'))) makeBusyboxRoot(join(folder, 'busybox'));
    this.images = this.#imageSource();
  }

  static open(name: string, opts: LabOpts = {}): Promise<EngineLab> {
    return EngineLab.at(mkdtempSync(join(tmpdir(), `shoal-test-${name}-`)), opts);
  }

  /** Opens an engine in a folder that another EngineLab, perhaps in another process, has used before. */
  static async at(folder: string, opts: LabOpts = {}): Promise<EngineLab> {
    const lab = new EngineLab(folder, opts);
    await lab.openEngine();
    return lab;
  }

  async openEngine(): Promise<Engine> {
    this.engine = await openEngine(
      {
        dataRoot: join(this.folder, 'data'),
        execRoot: join(this.folder, 'run'),
        instance: this.instance,
        spawnWorkers: 2,
        pluginFolders: [join(this.folder, 'plugins')],
        cdiFolders: [join(this.folder, 'cdi')],
        journalSocket: join(this.folder, 'journal'),
        ...this.#opts,
      },
      { clock: systemClock, random: systemRandom, log: nullLog, images: this.images, net: this.network },
    );
    return this.engine;
  }

  /** Creates a container of the busybox image with the given `Cmd` and other settings. */
  async create(
    config: Partial<ContainerConfig>,
    hostConfig: HostConfig = {},
    name?: string,
  ): Promise<string> {
    const { id } = await this.engine.containers.create(name, {
      config: { Image: 'busybox', ...config },
      hostConfig: { NetworkMode: 'none', ...hostConfig },
      endpoints: {},
    });
    return id;
  }

  async run(config: Partial<ContainerConfig>, hostConfig: HostConfig = {}, name?: string): Promise<string> {
    const id = await this.create(config, hostConfig, name);
    await this.engine.containers.start(id);
    return id;
  }

  /** Runs a shell command in a new container; returns its exit code and output. */
  async shell(
    line: string,
    config: Partial<ContainerConfig> = {},
    hostConfig: HostConfig = {},
  ): Promise<{ code: number; out: string; err: string }> {
    const id = await this.run({ Cmd: ['sh', '-c', line], ...config }, hostConfig);
    const { exitCode } = await this.engine.containers.wait(id, 'not-running');
    const output = await this.said(id);
    await this.engine.containers.remove(id, { volumes: true });
    return { code: exitCode, ...output };
  }

  /** Resolves when the container has printed this text within one line. */
  async untilSaid(id: string, text: string): Promise<void> {
    const lines = this.engine.containers.logs(id, { stdout: true, stderr: true, follow: true });
    for await (const records of lines) if (records.some(({ data }) => data.includes(text))) return;
    throw new Error(`container ${id} ended without saying ${text}`);
  }

  /** Returns the container's output so far. */
  async said(id: string): Promise<{ out: string; err: string }> {
    const text = { stdout: '', stderr: '' };
    for await (const records of this.engine.containers.logs(id, {
      stdout: true,
      stderr: true,
      follow: false,
    }))
      for (const { stream, data } of records) text[stream] += data.toString();
    return { out: text.stdout, err: text.stderr };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { id } of this.engine.containers.all())
      await this.engine.containers.remove(id, { force: true, volumes: true }).catch(() => undefined);
    await this.engine[Symbol.asyncDispose]();
    this.destroy();
    // conmon ends some milliseconds after its container. Whatever stays longer fails the test.
    await waitFor('nothing is left', () => leftoversOf(this.instance).length === 0).catch(() => undefined);
  }

  /** Cleans up after an engine that was already closed or killed. */
  destroy(): void {
    unmountUnder(this.folder);
    rmSync(this.folder, { recursive: true, force: true });
  }

  #imageSource(): ImageSource {
    const config = { Env: ['PATH=/bin', 'FROM_IMAGE=yes'], Cmd: ['sh'] };
    return {
      resolve: (reference) => {
        if (NAMES.includes(reference) || reference === 'sha256:busybox')
          return { id: 'sha256:busybox', config, platform: HOST_PLATFORM, manifest: MANIFEST };
        if (this.derived.has(reference)) return { id: reference, config, platform: HOST_PLATFORM };
        throw new ShoalError(
          'NOT_FOUND',
          `No such image: ${reference.includes(':') ? reference : `${reference}:latest`}`,
        );
      },
      parent: () => undefined,
      bytes: () => statSync('/bin/busybox').size,
      layers: (image) => [...(this.derived.get(image) ?? []), join(this.folder, 'busybox')],
      hold: (image, holder) => void this.held.set(image, (this.held.get(image) ?? new Set()).add(holder)),
      unpacked: () => Promise.resolve(),
      release: (image, holder) => void this.held.get(image)?.delete(holder),
    };
  }
}

function makeBusyboxRoot(root: string): void {
  for (const folder of ['bin', 'etc', 'tmp', 'root', 'data', 'mnt', 'opt'])
    mkdirSync(join(root, folder), { recursive: true });
  copyFileSync('/bin/busybox', join(root, 'bin/busybox'));
  for (const name of execFileSync('/bin/busybox', ['--list']).toString().trim().split('\n'))
    if (name !== 'busybox') symlinkSync('busybox', join(root, 'bin', name));
  writeFileSync(
    join(root, 'etc/passwd'),
    'root:x:0:0:root:/root:/bin/sh\ndaemon:x:1:1:daemon:/usr/sbin:/bin/false\n',
  );
  writeFileSync(join(root, 'etc/group'), 'root:x:0:root\ndaemon:x:1:\nstaff:x:50:\n');
  writeFileSync(join(root, 'data/from-image'), 'content of the image\n');
}

/** Returns the mounts, control groups and processes whose name contains `mark`. */
export function leftoversOf(mark: string): string[] {
  const mounts = readMounts().filter(({ target }) => target.includes(mark));
  const groups = readCgroupLayout().roots.flatMap((root) =>
    namesIn(join(root, 'shoal'))
      .filter((name) => name.includes(mark))
      .map((name) => join(root, 'shoal', name)),
  );
  const processes = runningProcesses().filter(({ command }) => command.includes(mark));
  return [
    ...mounts.map(({ target }) => `mount ${target}`),
    ...groups,
    ...processes.map(({ pid }) => `process ${pid}`),
  ];
}
