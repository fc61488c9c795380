import { closeSync, openSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import type { Clock } from '#proto/base/clock.ts';
import { machineAnswers } from '#proto/rpc/machine-answers.ts';
import type { FlowKind } from '#proto/types/flows.ts';
import { countConnections, type FlowFilter, forgetFlows } from '../core/linux/net/conntrack.ts';
import {
  type ForwardingFamily,
  forwardingOwner,
  forwardingSettings,
  openForwarding,
} from '../core/linux/net/forwarding.ts';
import { queryProgram, runNftScript } from '../core/linux/net/net-program.ts';
import {
  createNamespace,
  isNamespace,
  type KernelSettings,
  namespaceFiles,
  removeNamespace,
  restoreSettings,
  setSettings,
} from '../core/linux/net/netns.ts';
import { TableChanger } from '../core/linux/net/nftables.ts';
import { canBind, hasGlobalIpv6, openSockets, type SocketRow } from '../core/linux/net/procnet.ts';
import { changeNetwork, type NetlinkError } from '../core/linux/net/rtnetlink.ts';
import { type SetName, SetReader } from '../core/linux/net/set-reader.ts';
import type { PortBinding } from '../core/networks/node-network.ts';
import { inScratchNamespace, probeTables, type TableSupport } from './kernel/probe.ts';
import { type NamespaceWatch, type WatchOpts, watchNamespace } from './namespace-watch.ts';
import { chainRequests } from './netlink/chains.ts';
import { canTranslate } from './netlink/programs.ts';
import { netlinkRequest } from './netlink/requests.ts';
import { conflictsWithSocket } from './plan/choose-ports.ts';
import type { IsolatedDevices } from './plan/context.ts';
import type { NetworkCommand } from './plan/network-command.ts';
import type { Chain } from './plan/table.ts';

/** File of a network namespace; undefined means the namespace in which the daemon runs. */
export type NetnsPath = string | undefined;

export type NetError = NetlinkError;

/** Reads and changes network namespaces. */
export interface NetCommands {
  /**
   * Changes links, addresses, routes, neighbours and policy rules by netlink, in order, and continues after a failure.
   * Returns one entry per command, undefined for those that succeeded.
   */
  change(netns: NetnsPath, commands: readonly NetworkCommand[]): Promise<readonly (NetError | undefined)[]>;
  /** Replaces the rules of existing chains by netlink, as one transaction. Returns the error, if any. */
  changeChains(netns: NetnsPath, table: string, chains: readonly Chain[]): Promise<string | undefined>;
  /** Loads an nft script as one transaction. Returns the error, if any. */
  loadNft(netns: NetnsPath, script: string): Promise<string | undefined>;
  /** Returns the error that loadNft() would return, and changes nothing. */
  checkNft(netns: NetnsPath, script: string): Promise<string | undefined>;
  /** Returns the output of a program that reads the state of the namespace. */
  query(netns: NetnsPath, argv: readonly [string, ...string[]]): Promise<string>;
  /** Returns the packets that each element of an nftables set has counted, by its key in hexadecimal digits. */
  counters(netns: NetnsPath, set: SetName): ReadonlyMap<string, number>;
  /** Closes the netlink sockets in the namespace, which would keep the namespace alive. */
  release(netns: NetnsPath): void;
}

/** The network functions of the machine. */
export interface NetMachine extends AsyncDisposable {
  readonly commands: NetCommands;
  /** File of the daemon's own namespace. It is valid in other processes and does not depend on the current thread. */
  readonly ownNetns: string;
  createNamespace(path: string): void;
  /** Until the result is disposed of, createNamespace(path) binds the existing namespace `made` instead of creating one. */
  offerNamespace(path: string, made: string): Disposable;
  removeNamespace(path: string): void;
  isNamespace(path: string): boolean;
  /** Follows the changes in a namespace. Throws if it does not exist. */
  watch(opts: WatchOpts): NamespaceWatch;
  namespaceFiles(directory: string): string[];
  setSettings(netns: NetnsPath, settings: KernelSettings): void;
  /**
   * Writes the settings that differ in the daemon's namespace, and returns their paths. With `forwarding`, also restores the
   * IPv4 forwarding setting of each device.
   */
  restoreSettings(settings: KernelSettings, forwarding: boolean): string[];
  /**
   * Returns the address families in which Shoal must block forwarding between non-Shoal devices. IPv6 forwarding stays
   * enabled when the node no longer needs it, so the block stays too.
   */
  neededIsolation(needsIpv6: boolean): IsolatedDevices;
  /** Enables packet forwarding, unless it is enabled already. */
  openForwarding(family: ForwardingFamily): void;
  /**
   * Whether IPv6 clients can reach containers that only have IPv4: this machine has an IPv6 address that others can
   * reach, and its kernel translates packets. For `localClients`, the address ::1 is enough.
   */
  translatesIpv6(localClients?: boolean): boolean;
  /** Returns the kernel features that Shoal's tables need and this machine lacks. Probed once, at the first call. */
  tableSupport(): Promise<TableSupport>;
  forgetFlows(
    netns: NetnsPath,
    kind: FlowKind,
    addresses: ReadonlySet<string>,
    more?: FlowFilter,
  ): Promise<number>;
  /** Whether a TCP connection to this address (host:port) is accepted or refused within some seconds. */
  reaches(address: string): Promise<boolean>;
  /** Counts the open TCP connections to each of these server addresses; undefined if there are too many to count. */
  countConnections(
    netns: NetnsPath,
    addresses: ReadonlySet<string>,
  ): Promise<ReadonlyMap<string, number> | undefined>;
  /** Whether a server could now bind this address and port in the daemon's namespace. 0.0.0.0 and :: mean all addresses. */
  canBind(protocol: 'tcp' | 'udp', address: string, port: number): boolean;
  /** Sockets in the daemon's namespace that accept connections or datagrams. */
  openSockets(protocol: 'tcp' | 'udp'): readonly SocketRow[];
  /** IPv4 addresses in the daemon's namespace by device, without loopback. */
  addresses(): ReadonlyMap<string, readonly string[]>;
  /** IPv6 addresses in the daemon's namespace, without loopback and link-local ones. */
  addresses6(): readonly string[];
  /** All addresses in the daemon's namespace. */
  allAddresses(): ReadonlySet<string>;
}

/** Returns the network functions of the machine that this process runs on. */
export function linuxNetMachine(modules: {
  readonly clock: Pick<Clock, 'monotonicMs' | 'timer'>;
}): NetMachine {
  const tables = new TableChanger();
  const sets = new SetReader();
  const home = openSync('/proc/thread-self/ns/net', 'r');
  const offered = new Map<string, string>();
  let support: Promise<TableSupport> | undefined;
  return {
    commands: {
      change: (netns, commands) => changeNetwork(netns, commands.map(netlinkRequest)),
      changeChains: (netns, table, chains) => tables.change(netns, chainRequests(table, chains)),
      loadNft: (netns, script) => runNftScript(netns, script, [], modules),
      checkNft: (netns, script) => runNftScript(netns, script, ['--check'], modules),
      query: (netns, argv) => queryProgram(netns, argv, modules),
      counters: (netns, set) => sets.counters(netns, set),
      release: (netns) => {
        tables.release(netns);
        sets.release(netns);
      },
    },
    ownNetns: `/proc/${process.pid}/fd/${home}`,
    createNamespace: (path) => createNamespace(path, offered.get(path)),
    offerNamespace: (path, made) => {
      offered.set(path, made);
      return { [Symbol.dispose]: () => void offered.delete(path) };
    },
    removeNamespace,
    isNamespace,
    watch: watchNamespace,
    namespaceFiles,
    setSettings,
    restoreSettings: (settings, forwarding) =>
      restoreSettings({ ...settings, ...(forwarding && forwardingSettings()) }),
    neededIsolation: (needsIpv6) => ({
      ipv4: forwardingOwner('ipv4') !== 'other',
      ipv6: needsIpv6 ? forwardingOwner('ipv6') !== 'other' : forwardingOwner('ipv6') === 'shoal',
    }),
    openForwarding,
    translatesIpv6: (localClients = false) =>
      (hasGlobalIpv6() || (localClients && hasLoopback6())) && canTranslate(),
    tableSupport: () => {
      support ??= probeTables(inScratchNamespace(modules));
      return support;
    },
    forgetFlows: (netns, kind, addresses, more) => forgetFlows(netns, kind, addresses, modules, more),
    countConnections: (netns, addresses) => countConnections(netns, addresses, modules),
    reaches: (address) => machineAnswers(address, modules, { needsPath: true }),
    canBind,
    openSockets: (protocol) => openSockets('self', protocol),
    addresses: ownAddresses,
    addresses6: ownAddresses6,
    allAddresses,
    [Symbol.asyncDispose]: async () => {
      tables[Symbol.dispose]();
      sets[Symbol.dispose]();
      closeSync(home);
    },
  };
}

/**
 * Whether a program of the node uses a port. Tries to bind the port first, because that is fast. Reads the table of sockets
 * only if that fails, and the port is not known to have been in use (`wasUsed`).
 */
export function isUsedByProgram(
  machine: Pick<NetMachine, 'canBind' | 'openSockets'>,
  port: PortBinding,
  wasUsed = false,
): boolean {
  const { protocol, hostIp, hostPort } = port;
  if (protocol === 'sctp' || machine.canBind(protocol, hostIp || '0.0.0.0', hostPort)) return false;
  return wasUsed || machine.openSockets(protocol).some((socket) => conflictsWithSocket(port, socket));
}

function hasLoopback6(): boolean {
  return networkInterfaces()['lo']?.some(({ address }) => address === '::1') ?? false;
}

function allAddresses(): Set<string> {
  const infos = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  return new Set(infos.map(({ address }) => address));
}

function ownAddresses(): Map<string, string[]> {
  const found = Object.entries(networkInterfaces()).map(([device, infos]): [string, string[]] => [
    device,
    (infos ?? []).filter((info) => info.family === 'IPv4' && !info.internal).map((info) => info.address),
  ]);
  return new Map(found.filter(([, addresses]) => addresses.length > 0));
}

/** Returns the machine's IPv6 addresses, without loopback and link-local ones. */
export function ownAddresses6(): string[] {
  const infos = Object.values(networkInterfaces()).flatMap((list) => list ?? []);
  const own = infos.filter((info) => info.family === 'IPv6' && !info.internal && !info.scopeid);
  return own.map((info) => info.address);
}
