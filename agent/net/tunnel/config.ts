import { readFileSync } from 'node:fs';

/** What the tunnel process does, as the daemon writes it to a file. Later releases may only add fields. */
export interface TunnelConfig {
  /** Address and port from which packets are sent and at which they arrive. */
  readonly local: string;
  readonly port: number;
  /** The address of the socket if it is not `local`, which then belongs to a router with NAT. */
  readonly source?: string;
  /** IPv4 addresses of the other nodes. Packets from elsewhere are dropped. */
  readonly peers: readonly string[];
  readonly networks: readonly TunnelNetwork[];
}

export interface TunnelNetwork {
  readonly vni: number;
  /** File of the network namespace with the TAP device, and the device's name. */
  readonly netns: string;
  readonly device: string;
  readonly keys: readonly { readonly id: number; readonly secret: string }[];
  /** Id of the key for sending. All keys are accepted. */
  readonly sendingKey: number;
}

/** The process's answer when it has applied its configuration. */
export interface TunnelReply {
  readonly pid: number;
  /** Problems by the VXLAN id of their network; under 0 those of all networks. */
  readonly failures: Readonly<Record<number, string>>;
}

export function readTunnelConfig(path: string): TunnelConfig {
  return JSON.parse(readFileSync(path, 'utf8')) as TunnelConfig;
}
