/* The words in which the generator, the model and the cluster of the tests of network rules speak. It imports nothing. */

export type Protocol = 'tcp' | 'udp';

/** `back` also has IPv6. */
export type NetworkName = 'front' | 'back';

export interface Service {
  readonly name: string;
  /** Without any, its tasks are on the default bridge. */
  readonly networks: readonly NetworkName[];
  /** The node of its one task. */
  readonly node: string;
  /** Every node publishes port 80 of the task as this port, and the task's node publishes 81 as the next. */
  readonly published: number;
  readonly allowFrom?: string | undefined;
  readonly allowTo?: string | undefined;
  readonly enforce: boolean;
}

export interface World {
  /** The address of each node, by name. */
  readonly nodes: Readonly<Record<string, string>>;
  readonly services: readonly Service[];
}

/** Every task and outside host responds on these ports, by TCP and UDP. */
export const PORTS = [80, 81] as const;

/** Servers outside the cluster. Tasks connect to one with a name only by that, so its address is allowed exactly if its name is. */
export const HOSTS: readonly { readonly address: string; readonly name?: string }[] = [
  { address: '203.0.113.10' },
  { address: '198.51.100.10' },
  { address: '203.0.113.20', name: 'api.pay.test' },
  { address: '198.51.100.21', name: 'a.cdn.test' },
  { address: '198.51.100.22', name: 'deep.b.cdn.test' },
  { address: '198.51.100.23', name: 'notcdn.test' },
  { address: '198.51.100.24', name: 'edge.hoster.test' },
];

/** CNAME records. */
export const ALIASES: Readonly<Record<string, string>> = { 'mail.test': 'edge.hoster.test' };

/** The addresses of clients outside the cluster. */
export const CLIENTS = ['203.0.113.7', '198.51.100.7', '2001:db8:1::7', '2001:db8:2::7'] as const;

export type Client = { readonly service: string } | { readonly address: string };

export type Server =
  /** By the service's name, or with `isDirect` by the address of its task. */
  | {
      readonly kind: 'service';
      readonly service: string;
      readonly network: NetworkName;
      readonly family: 4 | 6;
      readonly isDirect: boolean;
    }
  /** At the published port or host port of a node. */
  | { readonly kind: 'published'; readonly service: string; readonly node: string }
  | { readonly kind: 'outside'; readonly host: string };

export interface Attempt {
  readonly client: Client;
  readonly server: Server;
  /** One of PORTS. */
  readonly port: number;
  readonly protocol: Protocol;
}
