import type { FirewallPrograms } from '../core/linux/net/firewall-programs.ts';
import type { FirewallAction } from './plan/firewalls.ts';
import type { InstanceNames } from './plan/names.ts';

/**
 * firewalld accepts all packets from devices in this zone; Podman uses it too. Devices are added without `--permanent`, so a
 * reload of firewalld removes them.
 */
const ZONE = '--zone=trusted';
/** The node's ends of the links to tasks. firewalld writes `+` where nft has `*`. */
const TASK_LINKS = 'g+';

/** Returns the devices that must be in firewalld's trusted zone if other programs cannot change its rules. */
export function devicesToTrust(names: InstanceNames, bridges: Iterable<string>): string[] {
  const { ipv4, ipv6 } = names.translator;
  return [
    ...new Set([
      names.defaultBridge,
      ...bridges,
      names.meshDevice,
      names.wireguardDevice,
      ipv4,
      ipv6,
      TASK_LINKS,
    ]),
  ];
}

/**
 * Adds devices to firewalld's trusted zone, or removes them. firewalld 2 owns its nftables table (`NftablesTableOwner`), so
 * only `firewall-cmd` can change the table. That command takes half a second, so it runs only for devices that need a
 * change.
 */
export async function trustDevices(
  programs: FirewallPrograms,
  devices: readonly string[],
  presence: FirewallAction,
): Promise<void> {
  const rules = await rulesOf(programs);
  const isTrusted = (device: string): boolean => rules.includes(JSON.stringify(device.replace('+', '*')));
  const [verb, changed] =
    presence === 'stay'
      ? ['change', devices.filter((device) => !isTrusted(device))]
      : ['remove', devices.filter(isTrusted)];
  if (changed.length === 0) return;
  await outputOf(programs, [
    'firewall-cmd',
    ZONE,
    ...changed.map((device) => `--${verb}-interface=${device}`),
  ]);
}

/**
 * Returns a problem if no rule of firewalld names one of these TCP ports. Shoal does not open them: it could not tell its
 * own ports in a zone from the administrator's.
 */
export async function closedPortsProblem(
  programs: FirewallPrograms,
  ports: readonly number[],
): Promise<string | undefined> {
  if (ports.length === 0) return undefined;
  const rules = (await rulesOf(programs)).replaceAll(' ', '');
  const closed = ports.filter((port) => !rules.includes(`"tcp","field":"dport"}},"right":${port}}`));
  if (closed.length === 0) return undefined;
  const options = closed.map((port) => `--add-port=${port}/tcp`).join(' ');
  return `Clients may not reach the HTTP routes: open their ports with "firewall-cmd --permanent ${options}" and "firewall-cmd --reload"`;
}

function rulesOf(programs: FirewallPrograms): Promise<string> {
  return outputOf(programs, ['nft', '-j', '-t', 'list', 'table', 'inet', 'firewalld']);
}

/** Returns the output of a program. Throws its error message if it fails. */
export async function outputOf(
  programs: FirewallPrograms,
  argv: readonly [string, ...string[]],
  input?: string,
): Promise<string> {
  const { code, stdout, stderr } = await programs.run(argv, input);
  if (code === 0) return stdout;
  throw new Error(stderr.trim() || `${argv[0]} ended with ${code}`);
}
