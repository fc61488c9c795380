import { existsSync, readdirSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { makeFolder, renameFile, syncToDisk } from '#agent/core/linux/files/durable.ts';
import { readMembershipFile, writeJson } from '#agent/session/files.ts';
import { MANAGERS_FILES } from '#agent/session/managers.ts';
import type { Addresses } from '#manager/api/convert/swarm-requests.ts';
import { SWARM_DEFAULTS } from '#manager/control/cluster-defaults.ts';
import type { ForcedClusterSettings } from '#manager/leader/force-new-cluster.ts';
import {
  addressTowards,
  advertiseAddress,
  formatHostPort,
  freePort,
  type HostPort,
  interfaceAddresses,
  listenAddress,
  ownAddresses,
  ownAddressOf,
  PEER_PORT,
} from './addresses.ts';

/** This node's settings in a swarm, stored for a restart. */
export interface SwarmSettings {
  /** Address of the control service while this node is a manager. */
  readonly listen: HostPort;
  readonly raftPort: number;
  readonly peerPort: number;
  /** Host that other nodes connect to. */
  readonly advertiseHost: string;
  /** Port of the control service for other nodes, if a router forwards it to another port of `listen`. */
  readonly advertisePort?: number;
  readonly dataPathAddr: string;
  /** The interfaces that have `advertiseHost` and `dataPathAddr`; unset for an address that is on no interface. */
  readonly advertiseDevice?: string;
  readonly dataPathDevice?: string;
  /** The previous `advertiseHost`, if the machine has lost that address. */
  readonly formerHost?: string;
  /** Set while the swarm is being created. A daemon that starts and finds it set discards the swarm. */
  readonly founding?: boolean;
  /** Set during a recovery with this manager alone. A daemon that starts and finds it set repeats the recovery. */
  readonly alone?: boolean;
  /** The swarm settings that were given with `--force-new-cluster`. */
  readonly aloneSettings?: ForcedClusterSettings;
}

export interface AddressDefaults {
  /** The daemon's default for `advertiseAddr`. */
  readonly advertiseAddr: string | undefined;
  /** Addresses of this machine that other nodes cannot reach. */
  readonly ignored: ReadonlySet<string>;
  /** The managers through which this node joins, as host:port. */
  readonly managers?: readonly string[];
}

/** Chooses the addresses and free ports of a node that enters a swarm. INVALID_ARGUMENT for unusable addresses. */
export async function chooseSettings(
  requested: Addresses,
  defaults: AddressDefaults,
): Promise<SwarmSettings> {
  const { advertiseAddr = defaults.advertiseAddr ?? '', dataPathAddr } = requested;
  const listen = listenAddress(requested.listenAddr);
  const routed =
    advertiseAddr === ''
      ? await addressTowards(defaults.managers ?? [], listen, defaults.ignored)
      : undefined;
  const { host, port } = advertiseAddress(routed ?? advertiseAddr, listen, defaults.ignored);
  const settings = {
    listen,
    raftPort: await freePort(listen.host, listen.port + 1),
    peerPort: await freePort(listen.host, PEER_PORT),
    advertiseHost: host,
    ...(port !== listen.port && { advertisePort: port }),
    dataPathAddr: dataPathAddr === undefined ? host : ownAddressOf(dataPathAddr, '--data-path-addr'),
  };
  return withCurrentAddresses(settings, interfaceAddresses());
}

/** Returns the settings with the requested addresses. Other addresses change only if the machine no longer has them. */
export function withAddresses(
  settings: SwarmSettings,
  requested: Addresses = { listenAddr: '' },
): SwarmSettings {
  const { listenAddr, advertiseAddr = '', dataPathAddr } = requested;
  const isDefault = listenAddr === '' || listenAddr === SWARM_DEFAULTS.listenAddr;
  const listen = isDefault ? settings.listen : listenAddress(listenAddr);
  const advertised =
    advertiseAddr === ''
      ? settings
      : withAdvertised({ ...settings, listen }, advertiseAddress(advertiseAddr, listen));
  const next = {
    ...advertised,
    listen,
    ...(dataPathAddr !== undefined && { dataPathAddr: ownAddressOf(dataPathAddr, '--data-path-addr') }),
  };
  return withCurrentAddresses(next, interfaceAddresses());
}

/** Whether the data path address was never on an interface of this machine, and so belongs to a router with 1:1 NAT. */
function isBehindNat({ dataPathAddr, dataPathDevice }: SwarmSettings): boolean {
  return dataPathDevice === undefined && !dataPathAddr.startsWith('127.');
}

/**
 * Returns the address to dial for `addr`. This node's own address behind NAT is replaced by a local one, because many
 * routers lack hairpin NAT. The port must match, too: other ports of the router may lead to other nodes.
 */
export function directAddress(settings: SwarmSettings, addr: string): string {
  const { advertiseHost: host, advertisePort, advertiseDevice, listen, peerPort } = settings;
  const local = listen.host === '0.0.0.0' ? '127.0.0.1' : listen.host;
  if (advertisePort !== undefined && addr === formatHostPort({ host, port: advertisePort }))
    return formatHostPort({ host: local, port: listen.port });
  const port = [listen.port, peerPort].find((own) => addr === formatHostPort({ host, port: own }));
  if (port === undefined || advertiseDevice !== undefined || host.startsWith('127.')) return addr;
  return formatHostPort({ host: local, port });
}

function withAdvertised(
  { advertisePort: _former, ...settings }: SwarmSettings,
  { host, port }: HostPort,
): SwarmSettings {
  return {
    ...withAdvertisedHost(settings, host),
    ...(port !== settings.listen.port && { advertisePort: port }),
  };
}

/**
 * Changes the advertised host. The data path address changes with it, unless it was set separately, or would move from an
 * interface to a router's address.
 */
function withAdvertisedHost(settings: SwarmSettings, host: string): SwarmSettings {
  // Forget the old interface, or withCurrentAddresses() would replace a new NAT address with that interface's address.
  const { advertiseDevice: _advertised, ...others } = settings;
  const isUsable = isBehindNat(settings) || ownAddresses().includes(host);
  if (settings.dataPathAddr !== settings.advertiseHost || !isUsable)
    return { ...others, advertiseHost: host };
  const { dataPathDevice: _dataPath, ...rest } = others;
  return { ...rest, advertiseHost: host, dataPathAddr: host };
}

/** The folder with everything that this node stores as a member of a swarm. */
export class SwarmFolder {
  readonly path: string;

  constructor(dataRoot: string) {
    this.path = join(dataRoot, 'swarm');
  }

  /** Folder of the manager's log and snapshots. */
  get raft(): string {
    return join(this.path, 'raft');
  }

  /** Folder of the manager's history of load. */
  get history(): string {
    return join(this.path, 'history');
  }

  /** Folder of the log of the requests that this node has served. */
  get accessLog(): string {
    return join(this.path, 'access-log');
  }

  async read(): Promise<SwarmSettings | undefined> {
    return await readMembershipFile(join(this.path, 'settings.json'), checkSettings);
  }

  async write(settings: SwarmSettings): Promise<void> {
    await makeFolder(this.path);
    await writeJson(join(this.path, 'settings.json'), settings);
  }

  /** Returns true if the node has stored the addresses of managers, which it does once it has its certificate. */
  holdsManagers(): boolean {
    return MANAGERS_FILES.some((name) => existsSync(join(this.path, name)));
  }

  /** Returns true if there is any manager state, whole or not. */
  holdsRaft(): boolean {
    return [this.raft, join(this.raft, 'log'), join(this.raft, 'snapshots')].some((path) =>
      namesIn(path).some((name) => name !== 'log' && name !== 'snapshots'),
    );
  }

  /** Deletes the manager's state. It is renamed first, so that a restart sees all of it or nothing. */
  async forgetRaft(): Promise<void> {
    const going = `${this.raft}.going`;
    await rm(going, { recursive: true, force: true });
    if (existsSync(this.raft)) await renameFile(this.raft, going);
    for (const path of [going, this.history]) await rm(path, { recursive: true, force: true });
  }

  /**
   * Renames the state of a manager that cannot use it any more, and returns the new path. The daemon never reads it;
   * the next such state replaces it.
   */
  async setAsideRaft(): Promise<string> {
    const aside = `${this.raft}.removed`;
    await rm(aside, { recursive: true, force: true });
    await renameFile(this.raft, aside);
    return aside;
  }

  async forget(): Promise<void> {
    await rm(this.path, { recursive: true, force: true });
    // A node that has left must not be a member again after a power loss.
    await syncToDisk(dirname(this.path));
  }
}

function checkSettings({ listen, raftPort, peerPort, advertiseHost, dataPathAddr }: SwarmSettings): void {
  const hasHosts = [listen?.host, advertiseHost, dataPathAddr].every((host) => typeof host === 'string');
  if (!hasHosts || ![listen.port, raftPort, peerPort].every(Number.isInteger))
    throw new Error('an address or a port is missing');
}

function namesIn(path: string): readonly string[] {
  return existsSync(path) ? readdirSync(path) : [];
}

/** IPv4 addresses of this machine by network interface, the main address first. */
export type InterfaceAddresses = ReadonlyMap<string, readonly string[]>;

/**
 * Returns the settings with the addresses that this machine has now. An address that is gone, for example after a new
 * DHCP lease, is replaced by the one that its interface has instead. Addresses that were never on an interface, such
 * as that of a router with NAT, stay as they are.
 */
export function withCurrentAddresses(settings: SwarmSettings, now: InterfaceAddresses): SwarmSettings {
  const { listen, advertiseHost, advertiseDevice, dataPathAddr, dataPathDevice } = settings;
  const advertised = currentAddress(advertiseHost, advertiseDevice, now);
  const dataPath = currentAddress(dataPathAddr, dataPathDevice, now);
  return {
    ...settings,
    listen: listen.host === advertiseHost ? { ...listen, host: advertised.address } : listen,
    advertiseHost: advertised.address,
    ...(advertised.address !== advertiseHost && { formerHost: advertiseHost }),
    ...(advertised.device !== undefined && { advertiseDevice: advertised.device }),
    dataPathAddr: dataPath.address,
    ...(dataPath.device !== undefined && { dataPathDevice: dataPath.device }),
  };
}

interface Located {
  readonly address: string;
  /** The interface that has the address or had it last; undefined if none ever had it. */
  readonly device: string | undefined;
}

function currentAddress(address: string, device: string | undefined, now: InterfaceAddresses): Located {
  const holder = [...now].find(([, addresses]) => addresses.includes(address));
  if (holder !== undefined) return { address, device: holder[0] };
  const [replacement = address] = device === undefined ? [] : (now.get(device) ?? []);
  return { address: replacement, device };
}
