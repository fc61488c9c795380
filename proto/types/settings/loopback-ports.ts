import { formatAddress, parseAddress } from '../../base/ip.ts';
import type { PortConfig, PortProtocol } from '../specs.ts';
import type { ValueType } from './value-types.ts';

/*
 * Ports of loopback addresses are a label, not a field of `PortConfig`: a client or node that dropped the address would
 * make the port public, and a change of a spec's ports replaces the tasks.
 */

/** A port that only programs of a node reach. In mode `host` it leads only to the tasks of that node. */
export interface LoopbackPort extends PortConfig {
  /** In 127.0.0.0/8, or ::1. */
  readonly address: string;
  readonly publishedPort: number;
}

/** Each node checks every second whether one of its programs uses a port. */
export const LOOPBACK_PORTS_MAX = 256;
const PORT_MAX = 65_535;
/** Containers ask for names there. */
const RESOLVER_ADDRESS = '127.0.0.11';
const FORM = /^([\d.]+|\[::1\]):(\d{1,5}):(\d{1,5})(?:\/(tcp|udp|sctp))?(\/host)?$/;

export const LOOPBACK_PORTS: ValueType<readonly LoopbackPort[]> = {
  expected: `1 to ${LOOPBACK_PORTS_MAX} different ports separated by commas, such as 127.0.0.1:8080:80 or [::1]:5353:53/udp; with /host at the end, a port leads only to tasks of the same node`,
  parse(text) {
    const texts = text.split(',');
    if (texts.length > LOOPBACK_PORTS_MAX) return undefined;
    const ports = texts.flatMap((each) => parseLoopbackPort(each.trim()) ?? []);
    return new Set(ports.map(bindingOf)).size === texts.length ? ports : undefined;
  },
};

/** Returns undefined for an invalid text. */
export function parseLoopbackPort(text: string): LoopbackPort | undefined {
  const [, host = '', published, target, protocol = 'tcp', onHost] = FORM.exec(text) ?? [];
  const address = host === '[::1]' ? '::1' : loopbackAddress4(host);
  const [publishedPort, targetPort] = [Number(published), Number(target)];
  const isPort = (port: number): boolean => port >= 1 && port <= PORT_MAX;
  if (address === undefined || !isPort(publishedPort) || !isPort(targetPort)) return undefined;
  const publishMode = onHost ? 'host' : 'ingress';
  return { address, publishedPort, targetPort, protocol: protocol as PortProtocol, publishMode };
}

function loopbackAddress4(text: string): string | undefined {
  const number = parseAddress(text);
  const address = number === undefined ? '' : formatAddress(number);
  return address.startsWith('127.') && address !== RESOLVER_ADDRESS ? address : undefined;
}

/** Returns the value of the label. */
export function formatLoopbackPorts(ports: readonly LoopbackPort[]): string {
  const format = (port: LoopbackPort): string =>
    `${socketOf(port)}:${port.targetPort}${port.protocol === 'tcp' ? '' : `/${port.protocol}`}${port.publishMode === 'host' ? '/host' : ''}`;
  return ports.map(format).join(',');
}

/** Returns what a port occupies on a node, such as `127.0.0.1:8080/tcp`. */
export function bindingOf(port: LoopbackPort): string {
  return `${socketOf(port)}/${port.protocol}`;
}

function socketOf({ address, publishedPort }: LoopbackPort): string {
  return `${address === '::1' ? '[::1]' : address}:${publishedPort}`;
}
