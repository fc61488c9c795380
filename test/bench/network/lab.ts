import { join } from 'node:path';
import { createNamespace, removeNamespace } from '#agent/core/linux/net/netns.ts';
import { hash } from '#agent/net/plan/names.ts';
import { runCommand } from '#deploy/local/lan.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { NetworkRules } from '#proto/types/reach.ts';
import { WIREGUARD_PORT } from '#proto/types/wireguard.ts';
import { Cluster, lanAddress, NETWORK } from '../../support/net/cluster.ts';
import { containerId, type TestNode, type Topology, tellAll } from '../../support/net/topology.ts';

/** Virtual address of the service, which has one task, on node 2. */
export const VIP = '10.0.1.200';
export const TASK = '10.0.1.21';
export const PUBLISHED_PORT = 8080;

/** Network namespaces of the containers. */
export interface Containers {
  readonly task: string;
  /** Clients on node 1. Each uses one way to the task, because closed connections block ports for the other way. */
  readonly clients: readonly [string, string];
  /** Mesh address of the task. */
  readonly meshAddr: string;
}

/** The size of the cluster in which network rules are measured. */
export const RULED_SERVICES = 100;

export interface ContainersOpts {
  readonly hasWireguard?: boolean;
  /** Adds services with one container each, up to RULED_SERVICES. */
  readonly services?: 'with rules' | 'without rules';
}

/** Each service names ten others before the entries that the measured connections need. */
function rulesOf(service: string): NetworkRules {
  const others = Array.from({ length: 10 }, (_, n) => `s${(hash(service) + n) % (RULED_SERVICES - 2)}:5432`);
  return {
    allowFrom: [...others, '203.0.113.0/24', 'clients'].join(),
    allowTo: [...others, '203.0.113.0/24:443', 'web:80', 'web:5201'].join(),
  };
}

/**
 * Two nodes with Shoal's data plane, an outside client and `plain` further machines on one LAN. Node 1 has two client
 * containers, node 2 the task of the service.
 */
export async function openContainers(
  topology: Topology,
  { hasWireguard, services }: ContainersOpts = {},
): Promise<Containers> {
  const ruled = (service: string) => services === 'with rules' && { rules: rulesOf(service) };
  const cluster = new Cluster([1, 2]);
  const nodes = topology.nodes.filter(({ number }) => cluster.nodes.has(number));
  await Promise.all(nodes.map((node) => (hasWireguard ? openApart(node) : node.open())));
  if (hasWireguard) cluster.wireguard = { port: WIREGUARD_PORT, stage: 'require' };
  await tellAll(topology, cluster);
  for (const node of nodes) cluster.wireguardKeys.set(node.number, await node.driver.call('wireguardKey'));
  const open = async (service: string, node: number, address: string) => {
    const sandbox = await topology.node(node).net('openSandbox', {
      containerId: containerId(),
      names: [address],
      attachments: [{ networkId: NETWORK.id, address, aliases: [] }],
      ports: [],
      mesh: true,
      reach: { service, ...ruled(service) },
    });
    cluster.endpoint(service, { id: `task-${address}` as TaskId, name: address, node, address, sandbox });
    return sandbox;
  };
  cluster.service('web', VIP, [{ publishedPort: PUBLISHED_PORT }]);
  cluster.service('clients', '10.0.1.199', []);
  const task = await open('web', 2, TASK);
  const clients = [await open('clients', 1, '10.0.1.11'), await open('clients', 1, '10.0.1.12')] as const;
  for (let n = 0; services && n < RULED_SERVICES - 2; n++) {
    // The addresses 199 and 200 are taken.
    cluster.service(`s${n}`, `10.0.1.${n < 79 ? 120 + n : 122 + n}`, []);
    await open(`s${n}`, 1 + (n % 2), `10.0.1.${22 + n}`);
  }
  for (const [id, service] of cluster.services) cluster.services.set(id, { ...service, ...ruled(id) });
  await tellAll(topology, cluster);
  const [first, second] = clients.map(({ netnsPath }) => netnsPath) as [string, string];
  for (const netns of [topology.ext, topology.node(1).netns, first, second]) await allowManyPorts(netns);
  return { task: task.netnsPath, clients: [first, second], meshAddr: task.meshAddr as string };
}

/** wireguard-go needs a name for its device that is unique on the machine. Disposing of the network ends it. */
async function openApart({ driver, opts, number }: TestNode): Promise<void> {
  await driver.call('open', { ...opts, instance: `bench${number}`, teardown: true }, lanAddress(number));
  await driver.call('recover', []);
}

/** Lets a client open thousands of connections per second to one address. */
async function allowManyPorts(netns: string): Promise<void> {
  const settings = ['net.ipv4.tcp_tw_reuse=1', 'net.ipv4.ip_local_port_range=1024 65000'];
  await runCommand(['nsenter', `--net=${netns}`, 'sysctl', '-qw', ...settings]);
}

/** Two containers on bridges that a VXLAN device connects, on machines without Shoal. */
export class PlainVxlan implements Disposable {
  static readonly #address = (node: TestNode): string => `10.99.0.${node.number}`;
  readonly client: string;
  readonly server: string;
  readonly serverAddress: string;

  constructor(topology: Topology, a: TestNode, b: TestNode) {
    this.client = PlainVxlan.#container(topology, a, b);
    this.server = PlainVxlan.#container(topology, b, a);
    this.serverAddress = PlainVxlan.#address(b);
  }

  static #container(topology: Topology, node: TestNode, other: TestNode): string {
    const netns = join(topology.directory, `plain${node.number}`);
    createNamespace(netns);
    const [local, remote] = [lanAddress(node.number), lanAddress(other.number)];
    topology.run(
      node.netns,
      'ip link add br0 type bridge',
      `ip link add vx0 type vxlan id 99 dstport 4789 local ${local} remote ${remote} ttl 64`,
      `ip link add c0 mtu 1450 type veth peer name eth0 netns ${netns}`,
      ...['vx0', 'c0'].map((device) => `ip link set ${device} master br0 up`),
      'ip link set br0 up',
    );
    topology.run(
      netns,
      'ip link set eth0 mtu 1450 up',
      `ip addr add ${PlainVxlan.#address(node)}/24 dev eth0`,
    );
    return netns;
  }

  [Symbol.dispose](): void {
    removeNamespace(this.client);
    removeNamespace(this.server);
  }
}
