import type { SwarmSettings } from './swarm-settings.ts';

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
