import { invalid } from '#proto/base/errors.ts';
import { parseAddress, parseAddress6 } from '#proto/base/ip.ts';
import { parseBoolean } from '#proto/base/text.ts';
import type { GatewayMode, LocalNetwork } from './node-network.ts';
import { isDeviceName, MACVLAN_MODES } from './node-network.ts';

/* The driver options of local networks (`docker network create --opt`). As in Docker, unknown ones are only stored. */

export type DriverOptions = Readonly<Record<string, string>>;

export const BRIDGE_OPTIONS = {
  mtu: 'com.docker.network.driver.mtu',
  bridgeName: 'com.docker.network.bridge.name',
  icc: 'com.docker.network.bridge.enable_icc',
  masquerade: 'com.docker.network.bridge.enable_ip_masquerade',
  hostIp: 'com.docker.network.bridge.host_binding_ipv4',
  source: 'com.docker.network.host_ipv4',
  source6: 'com.docker.network.host_ipv6',
  gatewayMode: 'com.docker.network.bridge.gateway_mode_ipv4',
  gatewayMode6: 'com.docker.network.bridge.gateway_mode_ipv6',
  inhibitIpv4: 'com.docker.network.bridge.inhibit_ipv4',
  devicePrefix: 'com.docker.network.container_iface_prefix',
} as const;

const TRUSTED_DEVICES = 'com.docker.network.bridge.trusted_host_interfaces';

const GATEWAY_MODES: readonly GatewayMode[] = ['nat-unprotected', 'routed', 'isolated'];

const isSwitch = (value: string): boolean => parseBoolean(value) !== undefined;
const isAddress = (value: string): boolean => parseAddress(value) !== undefined;
const isAddress6 = (value: string): boolean => parseAddress6(value) !== undefined;
const isMode = (value: string): boolean => value === 'nat' || gatewayModeOf(value) !== undefined;
const MODES = `nat, ${GATEWAY_MODES.join(', ')}`;

const RULES: readonly (readonly [name: string, isValid: (value: string) => boolean, expected: string])[] = [
  [BRIDGE_OPTIONS.mtu, (value) => /^\d{1,5}$/.test(value), 'a number of bytes'],
  [BRIDGE_OPTIONS.icc, isSwitch, 'true or false'],
  [BRIDGE_OPTIONS.masquerade, isSwitch, 'true or false'],
  [BRIDGE_OPTIONS.inhibitIpv4, isSwitch, 'true or false'],
  [BRIDGE_OPTIONS.hostIp, (value) => isAddress(value) || isAddress6(value), 'an IP address'],
  [BRIDGE_OPTIONS.source, isAddress, 'an IPv4 address'],
  [BRIDGE_OPTIONS.source6, isAddress6, 'an IPv6 address'],
  [BRIDGE_OPTIONS.gatewayMode, isMode, MODES],
  [BRIDGE_OPTIONS.gatewayMode6, isMode, MODES],
  [BRIDGE_OPTIONS.devicePrefix, (value) => isDeviceName(`${value}999`), 'up to 12 letters and digits'],
];

/** Throws INVALID_ARGUMENT for an invalid option of a bridge network. */
export function checkBridgeOptions(options: DriverOptions, internal = false): void {
  for (const [name, isValid, expected] of RULES) {
    const value = options[name];
    if (value && !isValid(value)) throw invalid(`invalid value for ${name}: ${value}: expected ${expected}`);
  }
  const modes = [options[BRIDGE_OPTIONS.gatewayMode], options[BRIDGE_OPTIONS.gatewayMode6]];
  if (modes.includes('isolated') && !internal)
    throw invalid("gateway mode 'isolated' can only be used for an internal network");
}

/** Throws INVALID_ARGUMENT for an invalid option of a macvlan network. */
export function checkMacvlanOptions({ parent, macvlan_mode: mode }: DriverOptions): void {
  if (!parent || !isDeviceName(parent))
    throw invalid('a macvlan network needs a device of this machine: name it with -o parent=DEVICE');
  if (mode && !MACVLAN_MODES.includes(mode)) throw invalid(`unknown macvlan mode: ${mode}`);
}

/** Returns the warning for options of Docker that have no effect here; empty if there are none. */
export function optionsWarning(options: DriverOptions): string {
  if (!options[TRUSTED_DEVICES]) return '';
  return `${TRUSTED_DEVICES} has no effect: other machines reach the addresses of containers only with ${BRIDGE_OPTIONS.gatewayMode}=routed`;
}

/** Returns the settings of the data plane that the options of a bridge network give. */
export function bridgeSettings(options: DriverOptions): Partial<LocalNetwork> {
  const { [BRIDGE_OPTIONS.bridgeName]: bridgeName, [BRIDGE_OPTIONS.hostIp]: hostIp } = options;
  const gatewayMode = gatewayModeOf(options[BRIDGE_OPTIONS.gatewayMode]);
  const gatewayMode6 = gatewayModeOf(options[BRIDGE_OPTIONS.gatewayMode6]);
  const isUnaddressed =
    gatewayMode === 'isolated' || parseBoolean(options[BRIDGE_OPTIONS.inhibitIpv4]) === true;
  const devicePrefix = options[BRIDGE_OPTIONS.devicePrefix];
  // Release 0.3.0 stored these two options without a check.
  const { [BRIDGE_OPTIONS.source]: source = '', [BRIDGE_OPTIONS.source6]: source6 = '' } = options;
  const sourceAddresses = [...[source].filter(isAddress), ...[source6].filter(isAddress6)];
  return {
    ...(parseBoolean(options[BRIDGE_OPTIONS.icc]) === false && { apart: true }),
    ...(parseBoolean(options[BRIDGE_OPTIONS.masquerade]) === false && { routed: true }),
    ...(gatewayMode && { gatewayMode }),
    ...(gatewayMode6 && { gatewayMode6 }),
    ...(isUnaddressed && { unaddressed: true }),
    ...(sourceAddresses.length > 0 && { sourceAddresses }),
    ...(devicePrefix ? { devicePrefix } : {}),
    ...(hostIp ? { hostIp } : {}),
    ...(bridgeName ? { bridgeName } : {}),
  };
}

function gatewayModeOf(value: string | undefined): GatewayMode | undefined {
  return GATEWAY_MODES.find((mode) => mode === value);
}
