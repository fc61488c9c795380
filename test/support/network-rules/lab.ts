import { existsSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { clientOf } from '#deploy/local/cluster.ts';
import type { ServiceJson, TaskJson } from '#proto/api/docker.ts';
import type { E2eCluster } from '../e2e/e2e-cluster.ts';
import { buildWebImage } from '../e2e/web-image.ts';
import { waitFor } from '../wait-for.ts';
import { type Dial, Outside } from './outside.ts';
import type { NetworkName, Service } from './world.ts';

export const STACK = 'shop';

/** A running task. The test reaches it without its daemon. */
export interface Task {
  readonly id: string;
  readonly pid: number;
  readonly addresses: Readonly<Partial<Record<NetworkName, Readonly<Record<4 | 6, string>>>>>;
}

interface ContainerJson {
  readonly State: { readonly Pid: number };
  readonly NetworkSettings: {
    readonly Networks: Record<string, { readonly IPAddress: string; readonly GlobalIPv6Address: string }>;
  };
}

/** Node and its libraries come from this machine. */
const MOUNTS = [
  ...['/lib', '/lib64'].filter(existsSync).map((path) => [path, path]),
  [process.execPath, '/node'],
  [join(import.meta.dirname, 'peer.cjs'), '/peer.cjs'],
].map(([Source, Target]) => ({ Type: 'bind', Source, Target, ReadOnly: true }));

/** A cluster whose services run peer.cjs, with the outside around it. */
export class RulesLab implements Disposable {
  readonly cluster: E2eCluster;
  readonly outside: Outside;

  private constructor(cluster: E2eCluster, outside: Outside) {
    this.cluster = cluster;
    this.outside = outside;
  }

  static async open(cluster: E2eCluster): Promise<RulesLab> {
    await buildWebImage(cluster, 'm1', '1');
    await cluster.docker('m1', 'network', 'create', '-d', 'overlay', 'front');
    await cluster.docker(
      'm1',
      'network',
      'create',
      '-d',
      'overlay',
      '--ipv6',
      '--subnet=fd00:6::/64',
      'back',
    );
    return new RulesLab(cluster, await Outside.open(cluster));
  }

  /** Returns the spec of a service with one task. `env` is for peer.cjs. */
  specOf(service: Service, env: Readonly<Record<string, string>>) {
    const { name, networks, node, published, allowFrom, allowTo, enforce } = service;
    const ports = ['tcp', 'udp'].flatMap((Protocol) => [
      { Protocol, TargetPort: 80, PublishedPort: published, PublishMode: 'ingress' },
      { Protocol, TargetPort: 81, PublishedPort: published + 1, PublishMode: 'host' },
    ]);
    return {
      Name: `${STACK}_${name}`,
      Labels: {
        'com.docker.stack.namespace': STACK,
        'shoal.host-folder.follow': 'false',
        'shoal.network.allow-from': allowFrom,
        'shoal.network.allow-to': allowTo,
        'shoal.network.enforce': `${enforce}`,
      },
      TaskTemplate: {
        ContainerSpec: {
          Image: 'web:1',
          Command: ['/node', '/peer.cjs'],
          Env: Object.entries({ NAME: name, ...env }).map((pair) => pair.join('=')),
          Mounts: MOUNTS,
          DNSConfig: { Nameservers: [this.outside.nameserver] },
        },
        Networks: networks.map((Target) => ({ Target, Aliases: [name] })),
        Placement: { Constraints: [`node.hostname==${node}`] },
      },
      UpdateConfig: { Monitor: 1e9 },
      EndpointSpec: { Ports: ports },
    };
  }

  async create(body: object): Promise<void> {
    await clientOf(this.cluster.node('m1')).call('POST', '/services/create', { body });
  }

  /** Tries again if the leader has written the service in between. */
  async update(body: { readonly Name: string }): Promise<void> {
    await waitFor(
      `${body.Name} is updated`,
      async () => {
        const { Version } = await this.cluster.get<ServiceJson>('m1', `/services/${body.Name}`);
        const query = { version: `${Version.Index}` };
        await clientOf(this.cluster.node('m1')).call('POST', `/services/${body.Name}/update`, {
          query,
          body,
        });
        return true;
      },
      30_000,
    );
  }

  /** Waits until the service has one task, which runs on its node and listens. */
  taskOf({ name, node }: Service): Promise<Task> {
    return waitFor(`the task of ${name} runs on ${node}`, async () => {
      const tasks = await this.cluster.get<TaskJson[]>('m1', '/tasks', { service: [`${STACK}_${name}`] });
      const [task, other] = tasks.filter(({ Status }) => Status.State === 'running');
      if (task === undefined || other !== undefined) return false;
      const path = `/containers/${task.Status.ContainerStatus?.ContainerID}/json`;
      const { State, NetworkSettings } = await this.cluster.get<ContainerJson>(node, path);
      const addresses = Object.entries(NetworkSettings.Networks).map(([network, own]) => [
        network,
        { 4: own.IPAddress, 6: own.GlobalIPv6Address },
      ]);
      const found = { id: task.ID, pid: State.Pid, addresses: Object.fromEntries(addresses) };
      await ask(found, 'tokens');
      return task.DesiredState === 'running' && (await this.#nodeName(task)) === node && found;
    });
  }

  async #nodeName({ NodeID }: TaskJson): Promise<string> {
    return (await this.cluster.get<{ Description: { Hostname: string } }>('m1', `/nodes/${NodeID}`))
      .Description.Hostname;
  }

  [Symbol.dispose](): void {
    this.outside[Symbol.dispose]();
  }
}

/** `first`: the results of the connections with which the task began. `tokens`: what its clients have sent. */
export function ask(
  { pid }: Task,
  verb: 'first' | 'tokens' | 'dial',
  dials?: readonly Dial[],
): Promise<string[]> {
  return json(
    connect(join(`/proc/${pid}/root`, 'control.sock')).end(JSON.stringify([verb, dials])),
  ) as Promise<string[]>;
}
