import { chmodSync, chownSync, existsSync, mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { codeOf, type FailureCode, messageOf, ShoalError } from '#proto/base/errors.ts';
import { logOptions } from '#proto/logs/options.ts';
import type { CoreModules } from '../core-modules.ts';
import { resolverOf, storedCgroupParent } from '../defaults.ts';
import type { ClusterAttachment, MemoryFile, MemoryInputs } from '../engine.ts';
import { STARTING } from '../execs/health-state.ts';
import { prepareSources } from '../files/mount-sources.ts';
import { holdKernelFolders } from '../files/runtime-paths.ts';
import { Cgroup } from '../linux/cgroups/cgroup.ts';
import { maybeLowerIoWeight } from '../linux/cgroups/low-weights.ts';
import { pathsIn, unmountIfMountedAsync } from '../linux/files/mounts.ts';
import { refuseConnections } from '../linux/net/fence.ts';
import { isAlive, setOomScore, signalPid } from '../linux/processes/process.ts';
import type { Supervised } from '../linux/processes/runtime.ts';
import { RuntimeFailure } from '../linux/processes/runtime-failure.ts';
import {
  attachmentSettings,
  dnsNames,
  requestedAddress6,
  requestedAddresses,
  requestedMacAddress,
  resolveEndpoints,
} from '../networks/endpoints.ts';
import { usesHostGateway } from '../networks/etc-files.ts';
import { hasInterfaces } from '../networks/network-record.ts';
import type { LocalNetworks } from '../networks/networks.ts';
import type { Sandbox, SandboxRequest } from '../networks/node-network.ts';
import { publishedPorts } from '../networks/ports.ts';
import { setsNdots } from '../networks/resolv-conf.ts';
import { SandboxCloser } from '../networks/sandbox-closer.ts';
import { requestedCapabilities } from '../oci/capabilities.ts';
import type { OciMount } from '../oci/types.ts';
import { settleBoth } from '../settle-both.ts';
import { maybeAddSocket } from './api-socket.ts';
import type { BundleWriter } from './bundle.ts';
import { cgroupPath } from './bundle.ts';
import type { Container } from './container.ts';
import { emitContainer } from './container-events.ts';
import { fenceContainer } from './fencing.ts';
import { servingUser, writeMemoryFiles, writeVariables, writeWritableFiles } from './memory-files.ts';
import { needsSandbox, userNamespaceOf } from './namespaces.ts';
import { maybeAddNodeFolder } from './node-folder.ts';
import { reachRequestOf } from './reach.ts';
import { type ContainerSpec, type MountPoint, timestamp, ZERO_TIME } from './record.ts';

const SIGKILL = 9;
/** Exit code of a failed start that was not caused by the container's command. */
const OTHER = 128;
const END_WAIT_MS_MAX = 10_000;

export type StarterModules = Pick<
  CoreModules,
  | 'opts'
  | 'clock'
  | 'log'
  | 'cgroups'
  | 'cgroupMoves'
  | 'events'
  | 'helpers'
  | 'attachable'
  | 'logForwarder'
  | 'net'
  | 'networks'
  | 'runtime'
  | 'spawner'
  | 'userNamespace'
  | 'volumeDrivers'
> & {
  readonly rootfs: Pick<
    CoreModules['rootfs'],
    'mount' | 'mountImage' | 'placesLayer' | 'setPlaces' | 'logPath' | 'setLinks'
  >;
};

/** Starts containers, and releases their resources after they have ended. */
export class Starter implements AsyncDisposable {
  readonly #core: StarterModules;
  readonly #bundles: BundleWriter;
  readonly #closer: SandboxCloser;

  constructor(core: StarterModules, modules: { bundles: BundleWriter }) {
    this.#core = core;
    this.#bundles = modules.bundles;
    this.#closer = new SandboxCloser(core);
  }

  /** Waits for network sandboxes that are still being removed. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.#closer[Symbol.asyncDispose]();
  }

  /**
   * Starts a container that has no process, with its secrets and configs. If the start fails, undoes all steps,
   * stores the error in the container's state and throws it.
   */
  async start(container: Container, inputs: MemoryInputs = {}): Promise<void> {
    try {
      await this.#startOrThrow(container, inputs);
    } catch (error) {
      await this.#undo(container);
      const { code, exitCode: reason } = classifyFailure(error);
      // Keep the exit code of the last run: it is more useful than the generic code of the failed start.
      const exitCode = reason === OTHER ? container.run.exitCode || OTHER : reason;
      const status = container.run.startedAt === ZERO_TIME ? 'created' : 'exited';
      container.noteRun({ status, exitCode, error: messageOf(error) });
      throw error instanceof ShoalError ? error : new ShoalError(code, messageOf(error), { cause: error });
    }
  }

  async #startOrThrow(container: Container, inputs: MemoryInputs): Promise<void> {
    const { files = [], variables = [] } = inputs;
    const { runtime, rootfs, cgroupMoves, networks, helpers, volumeDrivers, logForwarder } = this.#core;
    cgroupMoves.prepareMove();
    await logForwarder.requireTarget(container.spec);
    const attachments = await this.#resolveSettings(container);
    const { spec } = container;
    const bundle = runtime.bundle(spec.id);
    if (existsSync(bundle)) runtime.forget(spec.id);
    mkdirSync(join(bundle, 'rootfs'), { recursive: true, mode: 0o700 });
    const users = userNamespaceOf(spec, this.#core);
    if (users) allowTraversal(bundle, users.root.gid);
    const sources = await prepareSources(
      {
        containerId: spec.id,
        mounts: await this.#mountVolumes(container),
        folder: runtime.mountsFolder(spec.id),
      },
      files.map(({ destination }) => destination),
      { rootfs, users, helpers, volumes: volumeDrivers },
    );
    const socket = await maybeAddSocket(spec.id, inputs, this.#core);
    if (usesHostGateway(spec.hostConfig)) await networks.ensure(networks.find('bridge'));
    const [sandbox] = await settleBoth(
      needsSandbox(spec) ? this.#openSandbox(spec, attachments) : Promise.resolve(undefined),
      rootfs.mount(spec.id, spec.imageId, join(bundle, 'rootfs'), users),
    );
    const leftMs = inputs.lease?.();
    if (leftMs) await fenceContainer(spec, sandbox?.netnsPath, leftMs, this.#core);
    if (inputs.isClosed && sandbox?.netnsPath) await refuseConnections(sandbox.netnsPath, this.#core);
    const mounts = [
      ...this.#writeFiles(spec, files),
      ...socket,
      ...maybeAddNodeFolder(bundle, inputs.folder),
    ];
    writeVariables(bundle, variables);
    await this.#bundles.write(spec, { sandbox, sources, mounts, variables });
    const supervised = await this.#create(spec);
    const { OomScoreAdj = 0 } = spec.hostConfig;
    if (users && OomScoreAdj < 0) setOomScore(supervised.init.pid, OomScoreAdj);
    if (spec.extras?.hasLowIoWeight) maybeLowerIoWeight(this.cgroup(spec));
    if (container.io.hasClients) container.io.connect(runtime.attachPath(spec.id));
    await settleBoth(this.#storeRunning(container, supervised, sandbox), this.#startProcess(container));
  }

  #writeFiles(spec: ContainerSpec, files: readonly MemoryFile[]): OciMount[] {
    const { runtime, rootfs } = this.#core;
    const [bundle, users] = [runtime.bundle(spec.id), userNamespaceOf(spec, this.#core)];
    const owned = servingUser(files, spec, join(bundle, 'rootfs'));
    const { writable = [], fixed = [] } = Object.groupBy(owned, ({ isWritable }) =>
      isWritable ? 'writable' : 'fixed',
    );
    const folders = { folder: dirname(rootfs.logPath(spec.id)), mountsFolder: runtime.mountsFolder(spec.id) };
    return [...writeMemoryFiles(bundle, fixed, users), ...writeWritableFiles(folders, writable, users)];
  }

  async #create(spec: ContainerSpec): Promise<Supervised> {
    const { runtime } = this.#core;
    using _folders = holdKernelFolders(join(runtime.bundle(spec.id), 'rootfs'));
    return await runtime.create(this.#supervision(spec));
  }

  /** Returns the container's mounts. Stores the folders that plugins have chosen, which `docker inspect` shows. */
  async #mountVolumes(container: Container): Promise<readonly MountPoint[]> {
    const { id, mounts: before } = container.spec;
    const mounts = await this.#core.volumeDrivers.use(before, id);
    if (mounts.some(({ source }, index) => source !== before[index]?.source))
      container.updateSpec({ mounts });
    return mounts;
  }

  async #startProcess(container: Container): Promise<void> {
    const { runtime, events } = this.#core;
    runtime.start(container.id);
    emitContainer(events, container, 'start');
    // The container's mount namespace keeps its file systems. Unmounting them on the host keeps the mount table short;
    // every entry slows later starts.
    const sources = pathsIn(runtime.mountsFolder(container.id));
    for (const path of [join(runtime.bundle(container.id), 'rootfs'), ...sources])
      await unmountIfMountedAsync(path);
  }

  /**
   * Resolves the container's endpoints and cgroup parent from the current networks and daemon options, and stores them for
   * recovery after a daemon restart. Returns the container's addresses on cluster networks.
   */
  async #resolveSettings(container: Container): Promise<readonly ClusterAttachment[]> {
    const { networks, attachable, opts } = this.#core;
    const { id, endpoints: before, cgroupParent = '' } = container.spec;
    const resolved = await resolveEndpoints(container.spec, networks, async (request) => {
      await this.#closer.closed(id);
      return await attachable.attach(request);
    });
    const settled = { endpoints: resolved.endpoints, cgroupParent: storedCgroupParent(opts) };
    if (!isDeepStrictEqual(settled, { endpoints: before, cgroupParent })) container.updateSpec(settled);
    return resolved.attachments;
  }

  #supervision(spec: ContainerSpec): Parameters<CoreModules['runtime']['create']>[0] {
    const { id, path, config, hostConfig } = spec;
    const keepsLog = logOptions(hostConfig).driver !== 'none';
    return {
      id,
      command: path,
      terminal: config.Tty ?? false,
      stdin: config.OpenStdin ?? false,
      leaveStdinOpen: !config.StdinOnce,
      mapped: userNamespaceOf(spec, this.#core) !== undefined,
      ...(keepsLog ? { logPath: this.#core.rootfs.logPath(id) } : {}),
    };
  }

  /**
   * Stores the running state before the process is started: after a crash in between, the next engine completes the
   * start. The write need not be on disk before the start, because no process survives a crash of the machine.
   */
  #storeRunning(
    container: Container,
    { init, conmon }: Supervised,
    sandbox: Sandbox | undefined,
  ): Promise<void> {
    const { health, sandbox: _before, oomKill: _kill, ...run } = container.run;
    container.limitHits = { earlier: 0, last: 0 };
    return container.saveRun({
      ...run,
      // Keep the results of earlier health checks, as Docker does.
      ...(health ? { health: { ...STARTING, Log: health.Log } } : {}),
      status: 'running',
      init,
      ...(conmon ? { conmon } : {}),
      ...(sandbox ? { sandbox } : {}),
      startedAt: timestamp(this.#core.clock.wallMs()),
      exitCode: 0,
      error: '',
      oomKilled: false,
      stoppedByUser: false,
    });
  }

  async #openSandbox(spec: ContainerSpec, attachments: readonly ClusterAttachment[]): Promise<Sandbox> {
    const { net, networks } = this.#core;
    await this.#closer.closed(spec.id);
    for (const { networkId } of Object.values(spec.endpoints)) {
      const network = networks.get(networkId);
      if (network !== undefined) await networks.ensure(network);
    }
    using newNetwork = await userNamespaceOf(spec, this.#core)?.newNetwork(this.#core.spawner);
    const request = sandboxRequest(spec, attachments, this.#core);
    const sandbox = await net
      .openSandbox(newNetwork ? { ...request, namespace: newNetwork.path } : request)
      .catch(failNetworking);
    for (const { networkId } of sandbox.attachments) this.#networkEvent('connect', networkId, spec);
    return sandbox;
  }

  #networkEvent(action: 'connect' | 'disconnect', networkId: string, spec: ContainerSpec): void {
    const { networks, events } = this.#core;
    const [name] = Object.entries(spec.endpoints).find(([, on]) => on.networkId === networkId) ?? [];
    if (name === undefined || spec.helper) return;
    const type = networks.get(networkId)?.driver ?? 'overlay';
    events.emit('network', action, networkId, { container: spec.id, name, type });
  }

  /** Resolves when the managers know that an ended container has left the networks of the cluster. */
  async leftCluster({ id, spec }: Container): Promise<void> {
    if (Object.values(spec.endpoints).some(({ ofCluster }) => ofCluster)) await this.#closer.closed(id);
  }

  async #undo(container: Container): Promise<void> {
    const init = this.#core.runtime.initOf(container.id);
    if (init) signalPid(init.pid, SIGKILL);
    container.io.finish();
    // Unmount asynchronously, because it syncs the upper layer's whole file system. `releaseResources` logs a failure.
    await unmountIfMountedAsync(join(this.#core.runtime.bundle(container.id), 'rootfs')).catch(
      () => undefined,
    );
    await this.releaseResources(container);
  }

  cgroup(spec: ContainerSpec): Cgroup {
    const { opts, cgroups, clock } = this.#core;
    return new Cgroup({ layout: cgroups, path: cgroupPath(opts, spec) }, { clock });
  }

  /**
   * Releases the resources of an ended container: remaining processes, control group, mounts and network. Continues
   * after a failed step, so that as little as possible remains.
   */
  async releaseResources(container: Container, sandbox = container.run.sandbox): Promise<void> {
    const { spec } = container;
    const { runtime, volumeDrivers, log } = this.#core;
    const steps: readonly [string, () => Promise<void> | void][] = [
      ['processes', () => this.#killAll(spec)],
      ['cgroup', () => this.cgroup(spec).remove()],
      ['bundle', () => runtime.forget(spec.id)],
      ['network', () => (needsSandbox(spec) ? this.#closeSandbox(container, sandbox) : undefined)],
      ['volumes', () => volumeDrivers.release(spec.mounts, spec.id)],
    ];
    for (const [what, act] of steps) {
      try {
        await act();
      } catch (error) {
        log.error('cannot remove a resource of an ended container', { container: spec.id, what, err: error });
      }
    }
  }

  #closeSandbox({ id, spec }: Container, sandbox: Sandbox | undefined): void {
    this.#closer.begin(id);
    for (const { networkId } of sandbox?.attachments ?? []) this.#networkEvent('disconnect', networkId, spec);
  }

  /** Kills the remaining processes of the control group and waits until conmon has ended. */
  async #killAll(spec: ContainerSpec): Promise<void> {
    const { runtime, clock } = this.#core;
    const group = this.cgroup(spec);
    const conmon = runtime.conmonOf(spec.id);
    const deadline = clock.monotonicMs() + END_WAIT_MS_MAX;
    for (;;) {
      const left = group.processes();
      for (const pid of left) signalPid(pid, SIGKILL);
      if (left.length === 0 && !(conmon && isAlive(conmon))) return;
      if (clock.monotonicMs() > deadline) throw new Error(`processes ${left.join(', ')} won't end`);
      await clock.sleep(1);
    }
  }
}

/** Throws the error with Docker's prefix, by which clients tell it from other failures of a start. */
function failNetworking(error: unknown): never {
  throw new ShoalError(codeOf(error), `failed to set up container networking: ${messageOf(error)}`, {
    cause: error,
  });
}

/** Lets the root user of the container's user namespace traverse the bundle, where crun starts the first process. */
function allowTraversal(bundle: string, gid: number): void {
  chownSync(bundle, 0, gid);
  chmodSync(bundle, 0o710);
}

/** Returns a container's sandbox request. `attached`: the addresses of a standalone container on cluster networks. */
function sandboxRequest(
  spec: ContainerSpec,
  attached: readonly ClusterAttachment[],
  { networks, opts }: { networks: Pick<LocalNetworks, 'get'>; opts: Pick<CoreModules['opts'], 'defaults'> },
): SandboxRequest {
  const { config, hostConfig, endpoints, extras } = spec;
  const { Dns: dns, DnsOptions: dnsOptions } = resolverOf(hostConfig, opts.defaults);
  const bridges = Object.entries(endpoints).flatMap(([name, { networkId, config: endpoint }]) => {
    const network = networks.get(networkId);
    return network && hasInterfaces(network) ? [{ name, network, endpoint }] : [];
  });
  return {
    containerId: spec.id,
    names: dnsNames(spec),
    attachments: [
      ...bridges.map(({ name, network, endpoint }) => ({
        networkId: network.id,
        ...requestedAddresses(network, endpoint),
        ...optionalMac(requestedMacAddress(spec, name)),
        ...attachmentSettings(endpoint),
      })),
      ...[...attached, ...(extras?.attachments ?? [])].map((on) => ({
        networkId: on.networkId,
        ...requestedAddress6(endpoints[on.networkName]?.config),
        address: on.address,
        ...optionalMac(requestedMacAddress(spec, on.networkName)),
        ...attachmentSettings(endpoints[on.networkName]?.config ?? { DriverOpts: on.driverOpts ?? null }),
        aliases: on.aliases,
      })),
    ],
    ports: publishedPorts(config, hostConfig),
    mesh: extras?.mesh ?? false,
    ...reachRequestOf(spec),
    ...(extras?.routedService && { routedService: extras.routedService }),
    ...(dns?.length ? { dns } : {}),
    ...(dnsOptions?.length ? { setsNdots: setsNdots(dnsOptions) } : {}),
    ...(requestedCapabilities(hostConfig).includes('CAP_NET_ADMIN') ? {} : { fixedNetwork: true }),
  };
}

function optionalMac(mac: string | undefined): { mac?: string } {
  return mac === undefined ? {} : { mac };
}

/** Maps a failed start to an API error and an exit code. Docker answers 400 if the command cannot be executed. */
function classifyFailure(error: unknown): { code: FailureCode; exitCode: number } {
  if (!(error instanceof RuntimeFailure)) return { code: 'INTERNAL', exitCode: OTHER };
  return { code: error.exitCode === OTHER ? 'INTERNAL' : 'INVALID_ARGUMENT', exitCode: error.exitCode };
}
