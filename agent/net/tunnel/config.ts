import { readFileSync } from 'node:fs';

/** The configuration of the tunnel process, which the daemon writes to a file. Later releases may only add fields. */
export interface TunnelConfig {
  /** Address and port from which packets are sent and at which they arrive. */
  readonly local: string;
  readonly port: number;
  /** The address to bind if the node is behind NAT, where `local` is the address of the NAT router. */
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
  /** Id of the key for sending. Received packets may use any of `keys`. */
  readonly sendingKey: number;
}

/** The process's answer when it has applied its configuration. */
export interface TunnelReply {
  readonly pid: number;
  /** Error messages by the VXLAN id of their network; key 0 is for an error that affects all networks. */
  readonly failures: Readonly<Record<number, string>>;
}

export function readTunnelConfig(path: string): TunnelConfig {
  return JSON.parse(readFileSync(path, 'utf8')) as TunnelConfig;
}
