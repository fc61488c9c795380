import { closeSync, constants, existsSync, fchownSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { invalid, refused, ShoalError } from '#proto/base/errors.ts';
import { withoutPrefixLength } from '#proto/base/ip.ts';
import { withCdiEdits, withReadOnlyAfterHooks } from '../cdi/edits.ts';
import { requestedEdits } from '../cdi/requests.ts';
import type { CoreModules } from '../core-modules.ts';
import { type EngineOpts, engineGroup, resolverOf } from '../defaults.ts';
import { accountsIn } from '../files/accounts.ts';
import type { MountSource } from '../files/mount-sources.ts';
import { openWithoutWaiting } from '../linux/files/handle.ts';
import { maybeReadText } from '../linux/files/maybe-read.ts';
import { isWithin, mountOf } from '../linux/files/mounts.ts';
import type { Machine } from '../linux/machine.ts';
import { applicableProfile, hasAppArmor, loadDefaultProfile } from '../linux/security/apparmor.ts';
import { DEFAULT_PROFILE } from '../linux/security/default-profile.ts';
import { MS, mount } from '../linux/sys.ts';
import { hostsFile, type NetworkFacts, resolvFile } from '../networks/etc-files.ts';
import { linkedHosts, linkVariables, requireRunningLinks, runningLinks } from '../networks/links.ts';
import type { AttachmentInfo, Sandbox } from '../networks/node-network.ts';
import { machineResolvConf, RESOLV_CONF } from '../networks/resolv-conf.ts';
import { requestedCapabilities } from '../oci/capabilities.ts';
import { type ContainerPlan, ociConfig } from '../oci/config.ts';
import { accessOption, bindMount, replacesDev, sharedMemory, tmpfsMount } from '../oci/mounts.ts';
import { withPlacesInRoot } from '../oci/places.ts';
import { appArmorProfile, seccompChoice, wantsDefaultProfile } from '../oci/security.ts';
import type { OciConfig, OciMount } from '../oci/types.ts';
import { resolveUser } from '../oci/user.ts';
import type { HostConfig } from './container-types.ts';
import {
  containerToJoin,
  existingToJoin,
  namespacesOf,
  networkOwnerOf,
  userNamespaceOf,
} from './namespaces.ts';
import type { ContainerSpec, MountPoint } from './record.ts';

type Modules = Pick<
  CoreModules,
  'opts' | 'log' | 'machine' | 'containers' | 'networks' | 'seccomp' | 'runtime' | 'userNamespace' | 'cdi'
>;

const INIT_PROGRAMS = [
  '/usr/bin/catatonit',
  '/usr/libexec/podman/catatonit',
  '/usr/bin/tini-static',
  '/usr/bin/docker-init',
];
const INIT_PLACE = '/sbin/docker-init';
const REWRITE = constants.O_WRONLY | constants.O_CREAT | constants.O_TRUNC;

/** The network sandbox and mounts that `Starter` has prepared for a container. */
interface Prepared {
  readonly sandbox: Sandbox | undefined;
  readonly sources: readonly MountSource[];
  /** Added to the mounts of the spec. */
  readonly mounts: readonly OciMount[];
  /** Added to the environment of the spec. */
  readonly variables: readonly string[];
}

/** Returns the control group path of a container, below the root of each hierarchy. */
export function cgroupPath(
  { instance }: Pick<EngineOpts, 'instance'>,
  { id, hostConfig, cgroupParent }: ContainerSpec,
): string {
  const parent = hostConfig.CgroupParent;
  if (parent) return `/${parent.replace(/^\/+/, '')}/${id}`;
  return `${cgroupParent || engineGroup({ instance })}/${id}`;
}

/** Returns the AppArmor profile with which a container starts; undefined for none. */
export function profileOf(hostConfig: HostConfig, defaults: EngineOpts['defaults']): string | undefined {
  if (!hasAppArmor()) return undefined;
  return defaults?.container?.apparmor && wantsDefaultProfile(hostConfig)
    ? DEFAULT_PROFILE
    : appArmorProfile(hostConfig);
}

/** Writes the files that crun needs to create a container whose root file system is already mounted in its bundle. */
export class BundleWriter {
  readonly #modules: Modules;

  constructor(modules: Modules) {
    this.#modules = modules;
  }

  async write(spec: ContainerSpec, prepared: Prepared): Promise<void> {
    const { opts, runtime } = this.#modules;
    if (profileOf(spec.hostConfig, opts.defaults) === DEFAULT_PROFILE)
      await loadDefaultProfile(runtime.bundle(spec.id));
    const config = this.#config(spec, prepared, await this.#seccomp(spec));
    writeFileSync(join(runtime.bundle(spec.id), 'config.json'), JSON.stringify(config));
  }

  /** Returns the container's compiled seccomp filter in base64; undefined for an unconfined container. */
  async #seccomp(spec: ContainerSpec): Promise<string | undefined> {
    const { machine, seccomp } = this.#modules;
    const wanted = requestedCapabilities(spec.hostConfig);
    const choice = machine.seccomp ? seccompChoice(spec.hostConfig, wanted) : 'unconfined';
    if (choice === 'unconfined') return undefined;
    return choice === 'default' ? seccomp.forCapabilities(wanted) : seccomp.forProfile(choice);
  }

  #config(spec: ContainerSpec, prepared: Prepared, filter: string | undefined): OciConfig {
    const { opts, machine, containers, cdi } = this.#modules;
    const { config, hostConfig } = spec;
    const { sandbox, variables } = prepared;
    const withInit = hostConfig.Init ?? opts.defaults?.container?.init ?? false;
    const command = [spec.path, ...spec.args];
    const propagation = rootPropagation(spec.mounts);
    const users = userNamespaceOf(spec, this.#modules);
    const fromLinks = linkVariables(spec.name, requireRunningLinks(spec, containers));
    const named = profileOf(hostConfig, opts.defaults);
    const profile = named === undefined ? undefined : applicableProfile(named);
    const root = join(this.#modules.runtime.bundle(spec.id), 'rootfs');
    const requested = this.#requestedMounts(spec, prepared);
    const plan: ContainerPlan = {
      config: { ...config, Env: [...fromLinks, ...(config.Env ?? []), ...variables] },
      hostConfig,
      args: withInit ? [INIT_PLACE, '--', ...command] : command,
      hostname: this.hostnameOf(spec),
      user: resolveUser(config.User ?? '', hostConfig.GroupAdd ?? [], accountsIn(root)),
      namespaces: namespacesOf(spec, sandbox, containers, users),
      mounts: [
        ...this.#sharedMemory(spec),
        ...this.#etcFiles(spec, sandbox),
        ...(withInit ? [bindMount(initProgram(), INIT_PLACE, ['bind', 'ro'])] : []),
        ...requested.map(({ mount }) => mount),
      ],
      cgroupsPath: cgroupPath(opts, spec),
      machine,
      ...(filter === undefined ? {} : { seccomp: filter }),
      ...(profile === undefined ? {} : { apparmorProfile: profile }),
      ...(propagation === undefined ? {} : { rootfsPropagation: propagation }),
      ...(users === undefined ? {} : { idMaps: users.maps }),
    };
    const edits = requestedEdits(hostConfig, () => cdi.read());
    const untrusted = requested.filter(({ isTrusted }) => !isTrusted).map(({ mount }) => mount);
    return withReadOnlyAfterHooks(
      withPlacesInRoot(edits.reduce(withCdiEdits, ociConfig(plan)), root, untrusted),
    );
  }

  /** Returns the mounts of the spec, and its secrets and configs. A trusted one may replace the runtime's own paths. */
  #requestedMounts(
    spec: ContainerSpec,
    { sources, mounts }: Prepared,
  ): { mount: OciMount; isTrusted: boolean }[] {
    return [
      ...spec.mounts
        .filter(({ type }) => type === 'tmpfs')
        .map(({ destination, options = [] }) => ({
          mount: tmpfsMount(destination, options),
          // With `tmpcopyup`, crun fills the tmpfs with the image's files.
          isTrusted: !isWithin(destination, '/proc') && !options.includes('tmpcopyup'),
        })),
      ...sources.map((source) => ({
        mount: ociMount(source, this.#modules.machine),
        isTrusted: this.isOfHost(source.point),
      })),
      ...mounts.map((mount) => ({ mount, isTrusted: false })),
    ];
  }

  /** Whether the source of a mount is a path that the host's administrator has chosen. */
  protected isOfHost({ type }: MountPoint): boolean {
    return type === 'bind';
  }

  /**
   * Returns the hostname. A container that joins another container's network namespace inherits its hostname. Commands can
   * still run in it after the other was removed.
   */
  hostnameOf({ config, hostConfig }: ContainerSpec): string {
    const { machine, containers } = this.#modules;
    const other = existingToJoin(hostConfig.NetworkMode, containers);
    return config.Hostname || (other ? this.hostnameOf(other.spec) : machine.hostname);
  }

  #sharedMemory(spec: ContainerSpec): OciMount[] {
    const { IpcMode = 'private', ShmSize = 0 } = spec.hostConfig;
    const { containers, runtime } = this.#modules;
    const other = containerToJoin(IpcMode, containers);
    const options = ['rbind', 'rw', 'nosuid', 'noexec', 'nodev'];
    if (IpcMode === 'none') return [];
    if (IpcMode === 'host') return [bindMount('/dev/shm', '/dev/shm', options)];
    if (other) return [bindMount(this.#sharedMemoryOf(other.spec), '/dev/shm', options)];
    if (IpcMode !== 'shareable') return replacesDev(spec.mounts) ? [] : [sharedMemory(ShmSize)];
    const folder = join(runtime.bundle(spec.id), 'shm');
    mkdirSync(folder);
    const owner = userNamespaceOf(spec, this.#modules)?.root ?? { uid: 0, gid: 0 };
    const data = `mode=1777,size=${ShmSize},uid=${owner.uid},gid=${owner.gid}`;
    mount('shm', folder, 'tmpfs', MS.NOSUID | MS.NODEV | MS.NOEXEC, data);
    return [bindMount(folder, '/dev/shm', options)];
  }

  /** Returns the host folder of a running container's /dev/shm. Throws INVALID_ARGUMENT if it does not share it. */
  #sharedMemoryOf({ id, hostConfig: { IpcMode } }: ContainerSpec): string {
    const { containers, runtime } = this.#modules;
    if (IpcMode === 'host') return '/dev/shm';
    if (IpcMode === 'shareable') return join(runtime.bundle(id), 'shm');
    const other = containerToJoin(IpcMode, containers);
    if (other) return this.#sharedMemoryOf(other.spec);
    throw invalid(
      `failed to join IPC namespace: container ${id}: non-shareable IPC (hint: create that container with --ipc=shareable)`,
    );
  }

  #etcFiles(spec: ContainerSpec, sandbox: Sandbox | undefined): OciMount[] {
    const { containers, runtime } = this.#modules;
    const owner = networkOwnerOf(spec, containers);
    const folder = runtime.bundle(owner.id);
    if (owner === spec) this.writeEtcFiles(spec, sandbox);
    const options = ['rbind', 'rprivate'];
    return ['hosts', 'hostname', 'resolv.conf']
      .filter((file) => existsSync(join(folder, file)))
      .map((file) => bindMount(join(folder, file), `/etc/${file}`, options));
  }

  /**
   * Writes /etc/hosts, /etc/hostname and /etc/resolv.conf. Also called when a running container joins or leaves a
   * network.
   */
  writeEtcFiles(spec: ContainerSpec, sandbox: Sandbox | undefined): void {
    const folder = this.#modules.runtime.bundle(spec.id);
    const { defaults } = this.#modules.opts;
    const network: NetworkFacts = {
      host: spec.hostConfig.NetworkMode === 'host',
      addresses: (sandbox?.attachments ?? []).flatMap(addressesOf),
      hostGateways: hostGatewaysOf(this.#modules),
      links: linkedHosts(runningLinks(spec, this.#modules.containers)),
      ...(sandbox?.nameserver === undefined ? {} : { nameserver: sandbox.nameserver }),
      ...(sandbox?.forwarder === undefined ? {} : { forwarder: sandbox.forwarder }),
    };
    const hostConfig = { ...spec.hostConfig, ...resolverOf(spec.hostConfig, defaults) };
    const machine = network.host ? (maybeReadText(RESOLV_CONF) ?? '') : machineResolvConf();
    const resolv = resolvFile({ hostConfig }, network, machine);
    const owner = userNamespaceOf(spec, this.#modules)?.root;
    const write = (name: string, text: string): void => {
      const fd = openWithoutWaiting(join(folder, name), REWRITE);
      if (fd === undefined)
        return this.#modules.log.warn('cannot update a file of a container that holds a lease on it', {
          container: spec.id,
          file: `/etc/${name}`,
        });
      try {
        writeFileSync(fd, text);
        if (owner) fchownSync(fd, owner.uid, owner.gid);
      } finally {
        closeSync(fd);
      }
    };
    write('hosts', hostsFile(spec, network, maybeReadText('/etc/hosts') ?? ''));
    write('hostname', `${this.hostnameOf(spec)}\n`);
    write('resolv.conf', resolv);
  }
}

/** Returns the addresses that `host-gateway` stands for in extra hosts, IPv4 first. */
export function hostGatewaysOf({ opts, networks }: Pick<Modules, 'opts' | 'networks'>): string[] {
  if (opts.defaults?.hostGateway) return [opts.defaults.hostGateway];
  const { gateway, ipv6 } = networks.find('bridge');
  return [gateway ?? [], ipv6?.gateway ?? []].flat();
}

/** Returns IPv4 and IPv6 address without their prefix lengths. */
function addressesOf({ address, ipv6 }: AttachmentInfo): string[] {
  return [address, ipv6?.address ?? ''].filter(Boolean).map((cidr) => withoutPrefixLength(cidr));
}

function ociMount({ point, source, isFile, restrictions }: MountSource, machine: Machine): OciMount {
  if (point.type === 'image') return bindMount(source, point.destination, ['rbind', 'ro', 'rprivate']);
  const bind = point.nonRecursive ? 'bind' : 'rbind';
  const propagation = point.propagation || 'rprivate';
  // A file has no submounts, and crun refuses a recursive read-only option (`rro`) for a file.
  return bindMount(source, point.destination, [
    bind,
    accessOption(isFile ? { rw: point.rw, nonRecursive: true } : point, machine),
    ...restrictions,
    // crun binds recursively if any option is recursive.
    point.nonRecursive ? propagation.replace(/^r/, '') : propagation,
  ]);
}

/** Returns the mount propagation that the container's root needs so that `shared` and `slave` mounts work. */
function rootPropagation(mounts: readonly MountPoint[]): string | undefined {
  const wanted = mounts.map(({ propagation }) => propagation.replace(/^r/, ''));
  const shared = mounts.filter((_mount, index) => wanted[index] === 'shared');
  for (const { source } of shared) {
    const under = mountOf(source);
    if (under?.propagation !== 'shared')
      throw new ShoalError(
        'INTERNAL',
        `path ${source} is mounted on ${under?.target ?? '/'} but it is not a shared mount`,
      );
  }
  if (shared.length > 0) return 'shared';
  return wanted.includes('slave') ? 'rslave' : undefined;
}

function initProgram(): string {
  const found = INIT_PROGRAMS.find((path) => existsSync(path));
  if (found) return found;
  throw refused('docker-init: no init program on this machine: install catatonit, or run without --init');
}
