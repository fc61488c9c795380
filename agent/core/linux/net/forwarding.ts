import { readdirSync } from 'node:fs';
import { type KernelSettings, readSetting, setSettings } from './netns.ts';

export type ForwardingFamily = 'ipv4' | 'ipv6';

const ROUTER = { ipv4: 'net/ipv4/ip_forward', ipv6: 'net/ipv6/conf/all/forwarding' } as const;

/** Returns who has enabled forwarding: `other` if another program has made this machine a router. */
export function forwardingOwner(family: ForwardingFamily): 'none' | 'shoal' | 'other' {
  const isRouter = readSetting(undefined, ROUTER[family]) === 1;
  const byDefault = readSetting(undefined, deviceSwitch(family, 'default')) === 1;
  if (family === 'ipv4') {
    if (isRouter) return 'other';
    return byDefault ? 'shoal' : 'none';
  }
  if (!isRouter) return 'none';
  return byDefault ? 'other' : 'shoal';
}

/**
 * Enables forwarding of packets to and from containers. The caller must first have loaded rules that isolate the machine's
 * other interfaces from each other.
 *
 * IPv4: forwarding is enabled for each device and `ip_forward` stays 0, so that an administrator who wants a router still
 * finds it disabled. IPv6 has only one switch for all devices. Setting it also sets `default/forwarding`, which Shoal resets
 * to 0. So if the switch is on and `default/forwarding` is 0, only Shoal has enabled forwarding.
 */
export function openForwarding(family: ForwardingFamily): void {
  if (forwardingOwner(family) !== 'none') return;
  if (family === 'ipv6') openIpv6();
  // Set `default` last: its value 1 means that all devices are set.
  else setDevices(family, [...devices(family), 'default'], 1);
}

/** Returns the settings with which `openForwarding` enables IPv4 forwarding for the devices that exist now. */
export function forwardingSettings(): KernelSettings {
  return Object.fromEntries(devices('ipv4').map((device) => [deviceSwitch('ipv4', device), 1]));
}

/** Undoes `openForwarding`, unless another program has made the machine a router since. */
export function closeForwarding(): void {
  if (forwardingOwner('ipv4') === 'shoal') setDevices('ipv4', [...devices('ipv4'), 'default'], 0);
  if (forwardingOwner('ipv6') === 'shoal') setSettings(undefined, { [ROUTER.ipv6]: 0 });
}

/**
 * Enables IPv6 forwarding and keeps the default routes. The kernel deletes them when forwarding is enabled, and
 * then ignores router advertisements unless `accept_ra` is 2.
 */
function openIpv6(): void {
  const others = devices('ipv6');
  const learning = others.filter((device) => readSetting(undefined, acceptsRoutes(device)) === 1);
  const setLearning = (value: number): void =>
    setSettings(undefined, Object.fromEntries(learning.map((device) => [acceptsRoutes(device), value])));
  setLearning(2);
  setSettings(undefined, { [ROUTER.ipv6]: 1 });
  setDevices('ipv6', [...others, 'default'], 0);
  setLearning(1);
}

function devices(family: ForwardingFamily): string[] {
  return readdirSync(`/proc/sys/net/${family}/conf`).filter((name) => name !== 'all' && name !== 'default');
}

function setDevices(family: ForwardingFamily, names: readonly string[], value: number): void {
  for (const name of names) {
    try {
      setSettings(undefined, { [deviceSwitch(family, name)]: value });
    } catch (error) {
      // The device was removed in the meantime.
      if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    }
  }
}

function deviceSwitch(family: ForwardingFamily, device: string): string {
  return `net/${family}/conf/${device}/forwarding`;
}

function acceptsRoutes(device: string): string {
  return `net/ipv6/conf/${device}/accept_ra`;
}
