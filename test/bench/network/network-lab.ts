import { existsSync } from 'node:fs';
import { lanAddress } from '../../support/net/cluster.ts';
import { Topology } from '../../support/net/topology.ts';
import type { Programs } from '../peers/peer.ts';
import { changeCosts } from './change.ts';
import type { ChangeCost } from './change-cost.ts';
import {
  type Containers,
  type ContainersOpts,
  openContainers,
  PlainVxlan,
  PUBLISHED_PORT,
  TASK,
  VIP,
} from './lab.ts';
import { type Connections, type Load, sendRequests, sendStream } from './load.ts';
import { GroupedPrograms } from './programs.ts';
import { HTTP_PORT, proxyByHaproxy, proxyByNginx, serveHttp } from './servers.ts';

const HAPROXY_PORT = 8_081;
const NGINX_PORT = 8_082;
const IPERF_PORT = 5_201;

/**
 * A way to the task on node 2. `direct` and `vip`: from a container on node 1. `mesh`, `haproxy` and `nginx`: from
 * outside, through node 1; `local`: from outside, through node 2.
 */
export type HttpWay = 'direct' | 'vip' | 'mesh' | 'local' | 'haproxy' | 'nginx';

/** A way of a TCP stream between containers on two machines. */
export type StreamWay = 'vip' | 'wireguard' | 'vxlan';

type Services = NonNullable<ContainersOpts['services']>;

/** The machines and programs of the benchmark, which both sides of a comparison share. Created when a slice needs them. */
export class NetworkLab implements AsyncDisposable {
  readonly #programs: Programs;
  readonly #stack = new AsyncDisposableStack();
  #grouped: Promise<GroupedPrograms> | undefined;
  #cluster: Promise<ClusterModules> | undefined;
  #wireguard: Promise<Containers> | undefined;
  #plain: Promise<PlainVxlan> | undefined;
  readonly #crowded = new Map<Services, Promise<Containers>>();

  constructor(programs: Programs) {
    this.#programs = programs;
  }

  async requests(way: HttpWay, connections: Connections): Promise<Load> {
    const [netns, url] = await this.#wayOf(way);
    return sendRequests(await this.#inGroup(), netns, url, connections);
  }

  async #wayOf(way: HttpWay): Promise<readonly [string, string]> {
    this.#cluster ??= this.#openCluster();
    const { topology, containers } = await this.#cluster;
    const [first, second] = containers.clients;
    const ways: Readonly<Record<HttpWay, readonly [string, string]>> = {
      direct: [first, `http://${TASK}:${HTTP_PORT}/`],
      vip: [second, `http://${VIP}:${HTTP_PORT}/`],
      mesh: [topology.ext, `http://${lanAddress(1)}:${PUBLISHED_PORT}/`],
      local: [topology.ext, `http://${lanAddress(2)}:${PUBLISHED_PORT}/`],
      haproxy: [topology.ext, `http://${lanAddress(1)}:${HAPROXY_PORT}/`],
      nginx: [topology.ext, `http://${lanAddress(1)}:${NGINX_PORT}/`],
    };
    return ways[way];
  }

  async stream(way: StreamWay): Promise<Load> {
    const [netns, address] = await this.#streamOf(way);
    return sendStream(await this.#inGroup(), netns, address);
  }

  async #streamOf(way: StreamWay): Promise<readonly [string, string]> {
    if (way === 'vxlan') {
      this.#plain ??= this.#openPlain();
      const { client, serverAddress } = await this.#plain;
      return [client, serverAddress];
    }
    if (way !== 'vip') {
      this.#wireguard ??= this.#openWireguard();
      return [(await this.#wireguard).clients[1], VIP];
    }
    this.#cluster ??= this.#openCluster();
    return [(await this.#cluster).containers.clients[1], VIP];
  }

  /** Loads a virtual address in a cluster of many services: with a new connection for each request, or with one stream. */
  async amongServices(services: Services, kind: 'new' | 'stream'): Promise<Load> {
    const { clients } = await this.#crowded.getOrInsertComputed(services, () => this.#openCrowded(services));
    const programs = await this.#inGroup();
    if (kind === 'stream') return sendStream(programs, clients[1], VIP);
    return sendRequests(programs, clients[1], `http://${VIP}:${HTTP_PORT}/`, kind);
  }

  async #openCrowded(services: Services): Promise<Containers> {
    const topology = this.#stack.use(new Topology(`bench-${services.replace(' ', '-')}`, 2));
    const containers = await openContainers(topology, { services });
    const programs = await this.#inGroup();
    await serveHttp(programs, containers.task, topology.directory);
    await programs.serve(containers.task, IPERF_PORT, 'iperf3', '--server');
    return containers;
  }

  /** Returns what it costs a node to add and remove tasks in a cluster with this many services. */
  async changes(services: number): Promise<readonly ChangeCost[]> {
    return changeCosts(await this.#inGroup(), services);
  }

  #inGroup(): Promise<GroupedPrograms> {
    this.#grouped ??= GroupedPrograms.open(this.#programs).then((opened) => this.#stack.use(opened));
    return this.#grouped;
  }

  async #openCluster(): Promise<ClusterModules> {
    const topology = this.#stack.use(new Topology('bench', 2));
    const containers = await openContainers(topology);
    const programs = await this.#inGroup();
    const folder = topology.directory;
    const target = `${containers.meshAddr}:${HTTP_PORT}`;
    const node = topology.node(1).netns;
    await serveHttp(programs, containers.task, folder);
    await proxyByHaproxy(programs, node, { folder, target, port: HAPROXY_PORT });
    await proxyByNginx(programs, node, { folder, target, port: NGINX_PORT });
    await programs.serve(containers.task, IPERF_PORT, 'iperf3', '--server');
    return { topology, containers };
  }

  async #openWireguard(): Promise<Containers> {
    const topology = this.#stack.use(new Topology('bench-wireguard', 2));
    for (const { driver } of topology.nodes) this.#stack.defer(() => driver.call('dispose'));
    const containers = await openContainers(topology, { hasWireguard: true });
    if (!existsSync('/sys/module/wireguard'))
      console.error(
        "This kernel has no WireGuard: the figure is that of wireguard-go, and says nothing of the kernel's.",
      );
    await (await this.#inGroup()).serve(containers.task, IPERF_PORT, 'iperf3', '--server');
    return containers;
  }

  async #openPlain(): Promise<PlainVxlan> {
    const topology = this.#stack.use(new Topology('bench-plain', 2));
    const plain = this.#stack.use(new PlainVxlan(topology, topology.node(1), topology.node(2)));
    await (await this.#inGroup()).serve(plain.server, IPERF_PORT, 'iperf3', '--server');
    return plain;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#stack.disposeAsync();
  }
}

interface ClusterModules {
  readonly topology: Topology;
  readonly containers: Containers;
}
