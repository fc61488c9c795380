import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { EndpointConfig } from '../containers/container-types.ts';
import type { AttachmentRequest, InterfaceSysctl } from './node-network.ts';
import { isDeviceName } from './node-network.ts';

const PREFIX = 'com.docker.network.endpoint.';
const IFNAME = `${PREFIX}ifname`;
const SYSCTLS = `${PREFIX}sysctls`;

/** Docker's client writes `IFNAME` in lower case. */
const SYSCTL = /^net\.(ipv4|ipv6|mpls)\.([a-z]+)\.(?:IFNAME|ifname)\.(\w+)=(.*)$/;

type Options = Pick<EndpointConfig, 'DriverOpts' | 'GwPriority'>;

/** Returns the settings of a container's interface. Throws INVALID_ARGUMENT for an invalid option. */
export function interfaceSettings({
  DriverOpts,
  GwPriority,
}: Options): Pick<AttachmentRequest, 'gatewayPriority' | 'device' | 'sysctls'> {
  const { [IFNAME]: device, [SYSCTLS]: sysctls } = DriverOpts ?? {};
  if (device && !isDeviceName(device))
    throw invalid(
      `invalid value for ${IFNAME}: ${JSON.stringify(device)}: expected up to 15 letters, digits, "_", "." and "-"`,
    );
  return {
    ...(GwPriority ? { gatewayPriority: GwPriority } : {}),
    ...(device ? { device } : {}),
    ...(sysctls ? { sysctls: sysctls.split(',').map(parseSysctl) } : {}),
  };
}

/**
 * Throws for options of Docker's own drivers that are invalid or unknown. Options outside of that name space are meant
 * for other drivers; Docker's store them without an effect, too.
 */
export function checkEndpointOptions(options: Options): void {
  interfaceSettings(options);
  const unknown = Object.keys(options.DriverOpts ?? {}).find(
    (name) => name.startsWith(PREFIX) && name !== IFNAME && name !== SYSCTLS,
  );
  if (unknown !== undefined)
    throw new ShoalError(
      'NOT_IMPLEMENTED',
      `endpoint option ${unknown}: not supported: expected ${IFNAME} or ${SYSCTLS}`,
    );
}

function parseSysctl(text: string): InterfaceSysctl {
  const [, family, table, name, value = ''] = SYSCTL.exec(text) ?? [];
  if (name === undefined)
    throw invalid(
      `unrecognised network interface sysctl '${text}'; represent 'net.X.Y.ethN.Z=V' as 'net.X.Y.IFNAME.Z=V', 'X' must be 'ipv4', 'ipv6' or 'mpls'`,
    );
  if (!/^-?\d{1,15}$/.test(value))
    throw invalid(`network interface sysctl '${text}': expected a whole number as its value`);
  return { group: `${family}/${table}`, name, value: Number(value) };
}
