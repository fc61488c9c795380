import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { clientOf, removeLocalCluster, startLocalCluster } from '#deploy/local/cluster.ts';
import type { LocalNode } from '#deploy/local/daemon.ts';
import { hostAddress } from '#deploy/local/lan.ts';
import type { ServiceJson, TaskJson } from '#proto/api/docker.ts';
import { IMAGE, imageRoot, importImage } from '../engines/image.ts';
import { RULED_SERVICES } from './lab.ts';

const CLUSTER = 'benchn';
const NETWORK = 'backend';
const PUBLISHED_PORT = 8_080;
const COMMAND = ['sh', '-c', 'busybox httpd -p 80 && exec obedient'];
const CHANGES = 20;
const POLL_MS = 5;
/** Pause before each change, in which the nodes finish the work of the previous one. */
const SETTLE_MS = 500;

/**
 * Allows and refuses this machine in turns at a published port, on three nodes whose services all have rules. Returns the
 * milliseconds from each request until connections to all nodes follow it.
 */
export async function ruleChanges(signal: AbortSignal): Promise<number[]> {
  await removeLocalCluster(CLUSTER);
  await using stack = new AsyncDisposableStack();
  stack.defer(() => removeLocalCluster(CLUSTER));
  const { nodes, lan } = await startLocalCluster({ name: CLUSTER, managers: 1, workers: 2 });
  const root = await imageRoot();
  await Promise.all(nodes.map((node) => importImage(clientOf(node), root)));
  const client = clientOf(nodes[0] as LocalNode);
  const post = (path: string, body: object, query = {}) => client.call('POST', path, { body, query, signal });
  await post('/networks/create', { Name: NETWORK, Driver: 'overlay' });
  await post('/services/create', webSpec(hostAddress(lan)));
  for (let n = 1; n < RULED_SERVICES; n++)
    await post('/services/create', specOf(`s${n}`, 'web:80', 'web:80, 203.0.113.0/24:443'));
  const running = async (): Promise<number> =>
    (await client.call<TaskJson[]>('GET', '/tasks', { signal })).filter(
      ({ Status }) => Status.State === 'running',
    ).length;
  while ((await running()) < RULED_SERVICES) await sleep(SETTLE_MS, undefined, { signal });
  const allFollow = (isAllowed: boolean) =>
    Promise.all(nodes.map(({ address }) => follows(address, isAllowed, signal)));
  await allFollow(true);
  const found: number[] = [];
  for (let change = 0; change < CHANGES; change++) {
    const isAllowed = change % 2 === 1;
    await sleep(SETTLE_MS, undefined, { signal });
    const { Version } = await client.call<ServiceJson>('GET', '/services/web', { signal });
    const askedAtMs = performance.now();
    await post('/services/web/update', webSpec(isAllowed ? hostAddress(lan) : '203.0.113.7'), {
      version: `${Version.Index}`,
    });
    await allFollow(isAllowed);
    found.push(performance.now() - askedAtMs);
  }
  return found;
}

/** No attempt waits for the one before, whose first packet may be repeated only after a second. */
async function follows(host: string, isAllowed: boolean, signal: AbortSignal): Promise<void> {
  using sockets = new DisposableStack();
  const results = new Set<boolean>();
  while (!results.has(isAllowed)) {
    const socket = connect(PUBLISHED_PORT, host, () => {
      results.add(true);
      socket.destroy();
    });
    sockets.adopt(socket, () => socket.destroy()).on('error', () => results.add(false));
    await sleep(POLL_MS, undefined, { signal });
  }
}

function webSpec(client: string): object {
  return {
    ...specOf('web', client, 'none'),
    EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: PUBLISHED_PORT }] },
  };
}

function specOf(Name: string, allowFrom: string, allowTo: string): object {
  return {
    Name,
    Labels: { 'shoal.network.allow-from': allowFrom, 'shoal.network.allow-to': allowTo },
    TaskTemplate: { ContainerSpec: { Image: IMAGE, Command: COMMAND }, Networks: [{ Target: NETWORK }] },
  };
}
