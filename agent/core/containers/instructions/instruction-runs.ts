import { existsSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { messageOf, ShoalError } from '#proto/base/errors.ts';
import { randomName } from '#proto/base/random-name.ts';
import type { CoreModules } from '../../core-modules.ts';
import { EventBus } from '../../events.ts';
import { ContainerIo } from '../../execs/io.ts';
import { accountsIn } from '../../files/accounts.ts';
import { RuntimeLayers, SANDBOX_PATHS } from '../../files/runtime-paths.ts';
import type { ContainerConfig } from '../../image/container-config.ts';
import { roomForImages } from '../../image/disk.ts';
import { maybeLowerIoWeight } from '../../linux/cgroups/low-weights.ts';
import { mappedLayers, mountOverlayAsync } from '../../linux/files/overlay.ts';
import { RoomWatch } from '../../linux/files/room-watch.ts';
import { pathInRoot } from '../../linux/files/root-path.ts';
import { readExit } from '../../linux/processes/exit-watch.ts';
import { signalProcess } from '../../linux/processes/process.ts';
import type { UserNamespace } from '../../linux/security/user-namespace.ts';
import { hostsFile } from '../../networks/etc-files.ts';
import { bindMount } from '../../oci/mounts.ts';
import { resolveUser } from '../../oci/user.ts';
import { BundleWriter, hostGatewaysOf } from '../bundle.ts';
import { checkUserNamespace } from '../conflicts.ts';
import { Container, type ContainerStorage } from '../container.ts';
import type { Creator } from '../creator.ts';
import { setAttributes } from '../memory-files.ts';
import type { ContainerRun } from '../record.ts';
import { type ContainerSpec, NEW_RUN, timestamp } from '../record.ts';
import { completedHostConfig } from '../settings.ts';
import { Starter } from '../starter.ts';
import { BuildsGroup, type InstructionPlace } from './builds-group.ts';
import type { InstructionResult, InstructionRunner, RunRequest } from './instruction-runner.ts';

const SIGKILL = 9;
/**
 * Maximum attempts to read the exit code, one per millisecond. conmon writes the code just before it exits, which can be
 * after the container's output has ended.
 */
const EXIT_CODE_TRIES_MAX = 2_000;
const FORGETFUL: ContainerStorage = {
  write: () => undefined,
  committed: () => Promise.resolve(),
  commitSync: () => undefined,
};

/** Runs build instructions in containers that are neither listed nor stored. The classic builder may keep them afterwards. */
export class InstructionRuns implements InstructionRunner {
  readonly #core: CoreModules;
  readonly #creator: Pick<Creator, 'restore'>;
  readonly #builds: BuildsGroup;
  #sandboxLayers: RuntimeLayers | undefined;

  constructor(core: CoreModules, modules: { creator: Pick<Creator, 'restore'> }) {
    this.#core = core;
    this.#creator = modules.creator;
    this.#builds = new BuildsGroup(core);
  }

  async run(request: RunRequest): Promise<InstructionResult> {
    using room = new RoomWatch({ folder: request.upper, roomOf: roomForImages, errorOf: noRoom }, this.#core);
    const signal = AbortSignal.any([request.signal, room.signal]);
    signal.throwIfAborted();
    const { hostConfig } = this.#spec(request);
    using place = this.#builds.enter(request.host);
    const container = this.#container({ ...request, host: place.host });
    const result = await this.#run({ ...request, signal }, container, place);
    // A kept container may be started much later, so it has only the requested limits.
    const kept = { spec: { ...container.spec, hostConfig }, run: container.run };
    await keepContainer(kept, request, result.exitCode, { core: this.#core, creator: this.#creator });
    return result;
  }

  async #run(request: RunRequest, container: Container, place: InstructionPlace): Promise<InstructionResult> {
    const starter = this.#starter(request);
    const attachment = container.io.attach(undefined);
    const kill = (): void => {
      container.io.stopWaitingForClients();
      if (container.run.init) signalProcess(container.run.init, SIGKILL);
    };
    for (const socket of request.sockets) setAttributes(socket.path, socket, this.#core.userNamespace);
    await place.start(() => starter.start(container, { files: request.files }));
    const group = starter.cgroup(container.spec);
    maybeLowerIoWeight(group);
    request.signal.addEventListener('abort', kill, { once: true });
    try {
      if (request.signal.aborted) kill();
      for await (const { stream, data } of attachment.output) await request.output(stream, data);
      const exitCode = await this.#exitCode(container.id);
      request.signal.throwIfAborted();
      const { Memory: limitBytes, MemorySwap = 0 } = container.spec.hostConfig;
      const wasKilled = group.oomKills() > 0 || this.#core.runtime.hasOomKill(container.id);
      if (!wasKilled || !limitBytes) return { exitCode };
      const swapBytes = Math.max(0, MemorySwap - limitBytes);
      return { exitCode, outOfMemory: { limitBytes, swapBytes, isRequested: Boolean(request.host.Memory) } };
    } finally {
      request.signal.removeEventListener('abort', kill);
      kill();
      await starter.releaseResources(container);
    }
  }

  async #exitCode(id: string): Promise<number> {
    const { runtime, clock } = this.#core;
    for (let tries = 0; tries < EXIT_CODE_TRIES_MAX; tries += 1) {
      const exit = readExit(runtime.exitFolder, id);
      if (exit) return exit.code;
      await clock.sleep(1);
    }
    throw new ShoalError(
      'INTERNAL',
      `build step ${id.slice(0, 12)} ended without an exit code: run the build again`,
    );
  }

  #container(request: RunRequest): Container {
    const io = new ContainerIo({ stdinOnce: false });
    return new Container({ spec: this.#spec(request), run: NEW_RUN }, { io, storage: FORGETFUL });
  }

  #spec(request: RunRequest): ContainerSpec {
    const { machine, clock, networks, opts } = this.#core;
    const isSandbox = request.style === 'buildkit';
    // As in Docker, the daemon's defaults for containers apply only to the instructions of the classic builder.
    const defaults = isSandbox ? undefined : opts.defaults;
    const [path = '', ...args] = request.args;
    const NetworkMode = request.network === '' || request.network === 'default' ? 'bridge' : request.network;
    const LogConfig = { Type: 'none' };
    if (this.#core.userNamespace) checkUserNamespace({ NetworkMode });
    const record = /^container:/.test(NetworkMode) ? undefined : networks.find(NetworkMode);
    return {
      id: request.id,
      name: `build-${request.id.slice(0, 12)}`,
      createdAt: timestamp(clock.wallMs()),
      imageId: '',
      config: {
        Image: '',
        // A name without a value removes the variable that containers get by default.
        Env: isSandbox ? ['HOSTNAME', ...request.env] : request.env,
        User: request.user,
        WorkingDir: request.workdir,
        Hostname: request.hostname ?? (isSandbox ? SANDBOX_HOSTNAME : request.id.slice(0, 12)),
      },
      hostConfig: completedHostConfig(
        { ...request.host, NetworkMode, LogConfig, Init: false },
        machine,
        defaults,
      ),
      path,
      args,
      mounts: request.mounts,
      buildStep: request.project === undefined ? {} : { project: request.project },
      endpoints: record ? { [record.name]: { networkId: record.id, config: null } } : {},
    };
  }

  #runtimeLayers(style: RunRequest['style']): RuntimeLayers {
    const { rootfs, opts } = this.#core;
    if (style === 'classic') return rootfs.runtimeLayers;
    this.#sandboxLayers ??= new RuntimeLayers(join(opts.dataRoot, 'sandbox-mount-points'), SANDBOX_PATHS);
    return this.#sandboxLayers;
  }

  /** Returns a starter that uses the instruction's folders as root file system and emits no events. */
  #starter({ lowers, upper, work, style }: RunRequest): Starter {
    const layers = {
      lowers: this.#runtimeLayers(style).around(lowers, `${work}-init`),
      writable: { upper, work },
    };
    const rootfs = {
      mount: (_id: string, _image: string, target: string, users?: UserNamespace) =>
        mountOverlayAsync(users ? mappedLayers(layers, users) : layers, target),
      mountImage: () => undefined,
      placesLayer: () => '',
      setPlaces: () => undefined,
      setLinks: () => undefined,
      logPath: () => '',
    };
    const core = { ...this.#core, rootfs, events: new EventBus(this.#core) };
    return new Starter(core, {
      bundles: new (style === 'buildkit' ? SandboxBundleWriter : BundleWriter)(core),
    });
  }
}

function noRoom(lacking: string): ShoalError {
  return new ShoalError(
    'RESOURCE_EXHAUSTED',
    `no space left on device: the build step was stopped, because this node keeps the remaining ${lacking} of its disk for containers. Free some (see "shoal df"), or build on another machine with "shoal deploy --build-on CONTEXT"`,
  );
}

type Modules = Pick<CoreModules, 'clock' | 'containers' | 'log' | 'random' | 'rootfs' | 'state'>;

/**
 * Keeps the container of a build instruction, with the instruction's files, so that users can inspect it (`docker ps -a`, `docker cp`).
 * Docker's classic builder does so after a failure unless the build has `--force-rm`, and after a success with
 * `--rm=false`. If keeping it fails, the instruction still has its own result.
 */
async function keepContainer(
  { spec, run }: Pick<Container, 'spec' | 'run'>,
  { image, args, upper, copyChanges }: RunRequest,
  exitCode: number,
  { core, creator }: { readonly core: Modules; readonly creator: Pick<Creator, 'restore'> },
): Promise<void> {
  if (image === undefined || (exitCode === 0 && !copyChanges)) return;
  const { clock, containers, log, random, rootfs, state } = core;
  const name = randomName(random, (word) => containers.hasName(word));
  const config = { ...image.config, ...spec.config, Image: image.id, Cmd: args, Entrypoint: null };
  const keptSpec: ContainerSpec = { ...spec, name, imageId: image.id, config };
  const finishedAt = timestamp(clock.wallMs());
  const ended: ContainerRun = {
    ...NEW_RUN,
    status: 'exited',
    startedAt: run.startedAt,
    finishedAt,
    exitCode,
  };
  containers.reserve(name, spec.id);
  try {
    await rootfs.create(spec.id, [image.id]);
    if (exitCode === 0) await copyChanges?.(rootfs.upper(spec.id));
    else {
      rmSync(rootfs.upper(spec.id), { recursive: true });
      renameSync(upper, rootfs.upper(spec.id));
    }
    state.putContainer(keptSpec, ended);
    await state.committed();
    creator.restore(keptSpec, ended);
  } catch (error) {
    log.warn('cannot keep the container of a build step', { id: spec.id, reason: messageOf(error) });
    containers.releaseName(name);
    state.deleteContainer(spec.id);
    await rootfs.remove(spec.id, [image.id]);
  }
}

/*
 * BuildKit runs instructions in a sandbox that differs from a container: /etc/hosts and /etc/resolv.conf are read-only,
 * /etc/hostname is a file of the image like any other, and there is no /.dockerenv.
 */

const SANDBOX_HOSTNAME = 'buildkitsandbox';

const MOUNTED_FILES = ['hosts', 'resolv.conf'];

/** Creates the missing folders of the working directory for the instruction's user. No process runs in `root` yet. */
function makeWorkdir(root: string, { WorkingDir = '/', User = '' }: ContainerConfig): void {
  if (User === '') return;
  const missing: string[] = [];
  for (let path = pathInRoot(root, WorkingDir); !existsSync(path); path = dirname(path))
    missing.unshift(path);
  if (missing.length === 0) return;
  const { uid, gid } = resolveUser(User, [], accountsIn(root));
  for (const path of missing) {
    mkdirSync(path);
    setAttributes(path, { uid, gid, mode: 0o755 }, undefined);
  }
}

class SandboxBundleWriter extends BundleWriter {
  readonly #core: CoreModules;

  constructor(core: CoreModules) {
    super(core);
    this.#core = core;
  }

  override write(...[spec, prepared]: Parameters<BundleWriter['write']>): Promise<void> {
    const folder = this.#core.runtime.bundle(spec.id);
    // The daemon's user cannot create files through the mapped mount of a user namespace; crun then makes the folder.
    if (!this.#core.userNamespace) makeWorkdir(join(folder, 'rootfs'), spec.config);
    const readOnly = MOUNTED_FILES.map((file) =>
      bindMount(join(folder, file), `/etc/${file}`, ['rbind', 'rprivate', 'ro']),
    ).filter(({ destination }) => !spec.mounts.some((own) => own.destination === destination));
    return super.write(spec, { ...prepared, mounts: [...readOnly, ...prepared.mounts] });
  }

  /** The bind mounts of an instruction have the files of its context, of a stage or of a cache. */
  protected override isOfHost(): boolean {
    return false;
  }

  override writeEtcFiles(...[spec, network]: Parameters<BundleWriter['writeEtcFiles']>): void {
    super.writeEtcFiles(spec, network);
    const folder = this.#core.runtime.bundle(spec.id);
    const own = `127.0.0.1\tlocalhost ${this.hostnameOf(spec)}\n::1\tlocalhost ip6-localhost ip6-loopback`;
    const facts = { host: true, addresses: [], hostGateways: hostGatewaysOf(this.#core) };
    writeFileSync(join(folder, 'hosts'), hostsFile(spec, facts, own));
    rmSync(join(folder, 'hostname'), { force: true });
  }
}
