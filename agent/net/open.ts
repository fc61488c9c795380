import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock } from '#proto/base/clock.ts';
import type { ConditionReporter } from '#proto/base/conditions.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import { linuxFirewallPrograms } from '../core/linux/net/firewall-programs.ts';
import { closeForwarding } from '../core/linux/net/forwarding.ts';
import type { LocalNetwork, NodeNetwork } from '../core/networks/node-network.ts';
import type { SocketStore } from './dns/resolver.ts';
import { FirewallWatch } from './firewall-watch.ts';
import { devicesToTrust } from './firewalld.ts';
import { hasOtherInstances } from './firewalls.ts';
import { forgetFormerEncryption, refuseFormerEncryption } from './former-encryption.ts';
import { HostGrants } from './host-grants.ts';
import { type InstanceModules, Obstacles, removeInstance, removeLeftovers } from './kernel/instances.ts';
import type { TableSupport } from './kernel/probe.ts';
import { LinuxNodeNetwork } from './linux-node-network.ts';
import { linuxNetMachine, type NetMachine } from './net-machine.ts';
import { netnsDir, recordsDir } from './places.ts';
import { bridgeDevice } from './plan/local.ts';
import { type InstanceNames, instanceNames } from './plan/names.ts';
import { remedyFor } from './plan/state/kernel-features.ts';
import { PortProxy } from './proxy/port-proxy.ts';
import { NetworkRecords } from './records.ts';
import { RefusalRecorder } from './refusals/recorder.ts';
import { openNodeResolver } from './resolve.ts';
import { ParentDevices } from './vlan.ts';
import { DesiredNetworkState } from './wanted.ts';
import { type DeviceOpts, WireguardDevice } from './wireguard/device.ts';
import { WireguardTunnel } from './wireguard/tunnel.ts';

export interface NodeNetworkOpts {
  /** Distinguishes several daemons on one machine; '' for a single one. */
  readonly instance: string;
  /** Directory for state that is valid until the machine restarts. Namespaces are files in its subdirectory `netns`. */
  readonly execRoot: string;
  /** File that stores which services have used the mesh addresses; without it, a new daemon does not know them. */
  readonly slotsFile?: string;
  /** Ports of the machine, such as `2377/tcp`, that pass its other firewalls. */
  readonly allowedPorts?: readonly string[] | undefined;
  /** Remove all networks when the daemon ends. By default containers keep their network while the daemon restarts. */
  readonly teardown?: boolean;
  /**
   * `off` (the default) disables the packet filter for bridged frames. `leave` keeps it for another program that needs
   * it; then a container on a bridge cannot reach itself through its own published port.
   */
  readonly bridgeNetfilter?: 'off' | 'leave';
}

export interface NodeNetworkModules {
  readonly clock: Clock;
  readonly log: Log;
  readonly random: Random;
  readonly conditions: ConditionReporter;
  /**
   * Source address of this node's VXLAN packets; undefined while the node is not in a swarm. Called before every
   * change.
   */
  readonly dataPathAddr: () => string | undefined;
  /** Keeps the sockets of the resolver open while the daemon restarts. */
  readonly socketStore?: SocketStore;
  /** By default the machine that this process runs on. */
  readonly machine?: NetMachine;
}

/**
 * Opens the network of the node in whose namespace this process runs. The resolver answers at once, but network objects are
 * not changed until `recover` or the first change.
 */
export async function openNodeNetwork(
  opts: NodeNetworkOpts,
  modules: NodeNetworkModules,
): Promise<NodeNetwork> {
  checkNodeNetwork(opts);
  forgetFormerEncryption(recordsDir(opts));
  const names = instanceNames(opts.instance);
  const machine = modules.machine ?? linuxNetMachine(modules);
  // The probe runs while the rest of the daemon starts.
  void machine.tableSupport().then((support) => logMissing(support, modules.log));
  const records = new NetworkRecords(recordsDir(opts));
  await takeOver(opts.instance, records, { ...modules, machine });
  const wanted = new DesiredNetworkState(records);
  const refusals = new RefusalRecorder(
    { names, netnsDir: netnsDir(opts) },
    { ...modules, commands: machine.commands, records },
  );
  const network = new LinuxNodeNetwork(
    {
      names,
      netnsDir: netnsDir(opts),
      dynamicPorts: dynamicPorts(),
      bridgeNetfilter: opts.bridgeNetfilter ?? 'off',
      allowedPorts: opts.allowedPorts,
      slotsFile: opts.slotsFile,
    },
    {
      ...modules,
      machine,
      wanted,
      refusals,
      wireguard: new WireguardTunnel(wireguardOf(opts), modules),
      proxy: proxyOf(opts, modules),
      obstacles: new Obstacles(names, { ...modules, machine }),
      ...(opts.teardown ? { atEnd: () => teardownNodeNetwork(opts, modules) } : {}),
    },
  );
  const hostGrants = new HostGrants(
    { directory: join(recordsDir(opts), 'hosts') },
    { ...modules, sandboxes: wanted.sandboxes, apply: () => network.applyResolvedHosts() },
  );
  wanted.resolvedHosts = () => hostGrants.current();
  const directory = (): LinuxNodeNetwork['directory'] => network.directory;
  network.setResolver(
    await openNodeResolver(names, { ...modules, directory, resolvedNames: refusals.names, hostGrants }),
  );
  const programs = linuxFirewallPrograms(modules);
  const devices = (): string[] => devicesToTrust(names, bridgesOf(names, wanted.locals.values()));
  network.setFirewallWatch(
    new FirewallWatch(names, {
      ...modules,
      programs,
      devices,
      ingressPorts: () => wanted.openIngressPorts,
      repair: () => hostGrants.expire().then(() => network.repair()),
    }),
  );
  return network;
}

/** Throws FAILED_PRECONDITION if this release cannot take over the network of running containers. Changes nothing. */
export function checkNodeNetwork(opts: Pick<NodeNetworkOpts, 'execRoot'>): void {
  refuseFormerEncryption(recordsDir(opts), netnsDir(opts));
}

/** Removes everything that an instance created in this namespace, whether its daemon runs or not. */
export async function teardownNodeNetwork(
  opts: Pick<NodeNetworkOpts, 'instance' | 'execRoot'>,
  modules: Pick<NodeNetworkModules, 'clock' | 'log'>,
): Promise<void> {
  const names = instanceNames(opts.instance);
  const bridges = bridgesOf(names, new NetworkRecords(recordsDir(opts)).read().locals);
  await using machine = linuxNetMachine(modules);
  await proxyOf(opts, modules).end();
  await maybeCloseForwarding(names, modules);
  const problem = await removeInstance(names, { netnsDir: netnsDir(opts), bridges }, { ...modules, machine });
  await new WireguardDevice(wireguardOf(opts), modules).removeGroup();
  await new ParentDevices({ mark: names.table }, machine).releaseAll();
  rmSync(recordsDir(opts), { recursive: true, force: true });
  rmSync(netnsDir(opts), { recursive: true, force: true });
  // Another instance may have been removed at the same time.
  await maybeCloseForwarding(names, modules);
  if (problem !== undefined) throw new ShoalError('UNAVAILABLE', `cannot remove the network: ${problem}`);
}

/** Call this before an instance's table is removed: without any table, the machine would route between its other networks. */
async function maybeCloseForwarding(
  names: InstanceNames,
  modules: Pick<NodeNetworkModules, 'clock' | 'log'>,
): Promise<void> {
  if (!(await hasOtherInstances(names, linuxFirewallPrograms(modules)))) closeForwarding();
}

/**
 * Makes this instance the owner of the records. If a daemon with another data root used this exec root before, removes that
 * daemon's network, whose devices, addresses and published ports would conflict. Sandbox records are kept, so containers
 * that moved with the data root get new links.
 */
async function takeOver(instance: string, records: NetworkRecords, modules: InstanceModules): Promise<void> {
  const owner = records.owner();
  if (owner === instance) return;
  if (owner !== undefined) {
    await maybeCloseForwarding(instanceNames(owner), modules);
    await removeLeftovers(owner, bridgesOf(instanceNames(owner), records.read().locals), modules);
    await records.saveCluster(undefined, undefined);
    records.saveLocals([]);
  }
  records.saveOwner(instance);
}

function logMissing({ missing }: TableSupport, log: Log): void {
  for (const feature of missing) {
    const { option, lost = 'containers get no network, or services no load balancing' } = feature;
    log.warn('the kernel lacks a feature', { option, effect: lost, remedy: remedyFor(feature) });
  }
}

function wireguardOf(opts: Pick<NodeNetworkOpts, 'instance' | 'execRoot'>): DeviceOpts {
  const group = `/shoal/${opts.instance || 'default'}.wireguard`;
  return { name: instanceNames(opts.instance).wireguardDevice, directory: recordsDir(opts), group };
}

/** The process that relays connections to this instance's tasks and adds the PROXY protocol header. */
function proxyOf(
  opts: Pick<NodeNetworkOpts, 'instance' | 'execRoot'>,
  modules: Pick<NodeNetworkModules, 'clock' | 'log'>,
): PortProxy {
  const group = `/shoal/${opts.instance || 'default'}.proxy`;
  return new PortProxy({ directory: recordsDir(opts), group }, modules);
}

function bridgesOf(names: InstanceNames, networks: Iterable<LocalNetwork>): string[] {
  return [...networks]
    .filter(({ driver }) => driver === 'bridge')
    .map((network) => bridgeDevice(names, network));
}

const DYNAMIC_PORTS: readonly [number, number] = [49_153, 65_535];

/** The kernel's range for local ports, which Docker uses too. */
function dynamicPorts(): readonly [number, number] {
  try {
    const text = readFileSync('/proc/sys/net/ipv4/ip_local_port_range', 'utf8');
    const [first, last] = text.trim().split(/\s+/).map(Number);
    return first !== undefined && last !== undefined ? [first, last] : DYNAMIC_PORTS;
  } catch {
    return DYNAMIC_PORTS;
  }
}
