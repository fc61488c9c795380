/* Returns a cluster to the state in which it was started, through its API. */
import { isDeepStrictEqual } from 'node:util';
import { clientOf, type LocalCluster } from '#deploy/local/cluster.ts';
import { daemonPid, type LocalNode } from '#deploy/local/daemon.ts';
import type { RaftView } from '#proto/api/managers.ts';
import { waitFor } from '../wait-for.ts';
import type { E2eCluster } from './e2e-cluster.ts';

interface Row {
  readonly ID?: string;
  readonly Id?: string;
  readonly Name?: string;
  readonly Node?: string;
  readonly Copies?: readonly unknown[];
  readonly Ingress?: boolean;
  readonly RepoTags?: readonly string[];
}

interface Versioned {
  readonly ID: string;
  readonly Spec: object;
  readonly Version: { readonly Index: number };
}

/** The specs of the swarm and of its nodes, by their paths. */
export type Settings = ReadonlyMap<string, object>;

/** Most tests build it, from the same files. */
const KEPT_IMAGE = 'web:1';
const BUILT_IN_NETWORKS: readonly unknown[] = ['bridge', 'host', 'none', 'docker_gwbridge'];

export async function readSettings({ nodes }: LocalCluster): Promise<Settings> {
  const client = clientOf(nodes[0] as LocalNode);
  const { Spec } = await client.call<Versioned>('GET', '/swarm');
  const members = await client.call<Versioned[]>('GET', '/nodes');
  return new Map([['/swarm', Spec], ...members.map(({ ID, Spec }) => [`/nodes/${ID}`, Spec] as const)]);
}

export async function resetCluster(cluster: E2eCluster, settings: Settings): Promise<void> {
  for (const node of cluster.nodes) if ((await daemonPid(node)) === undefined) await cluster.start(node.name);
  await restoreSettings(cluster, settings);
  const manager = cluster.node('m1');
  await removeAll(manager, '/services');
  await Promise.all(cluster.nodes.map((node) => removeAll(node, '/containers', { list: '/json' })));
  for (const path of ['/secrets', '/configs']) await removeAll(manager, path);
  for (const node of cluster.nodes) await resetNode(node);
  // The record of a removed volume stays for a while, with the outcome.
  await removeAll(manager, '/shoal/volumes', { keeps: ({ Node, Copies }) => !Node && Copies?.length === 0 });
  for (const kind of ['trust', 'users', 'credentials']) await removeAll(manager, `/shoal/access/${kind}`);
  await removeAll(manager, '/shoal/projects', { keeps: ({ Name }) => Name === 'default' });
  await clientOf(manager).call('POST', '/shoal/access/port/disable');
}

async function restoreSettings(cluster: E2eCluster, settings: Settings): Promise<void> {
  const managers = cluster.nodes.filter((node) => node.manager);
  // A scenario may have demoted m1.
  const manager = await waitFor('all nodes are ready', async () => {
    for (const node of managers) if (await cluster.allReady(node.name).catch(() => false)) return node;
    return undefined;
  });
  for (const [path, spec] of settings) await restore(manager, path, spec);
  for (const { name } of managers)
    await waitFor(`${name} votes with all managers`, async () => {
      const { Quorum } = await cluster.get<RaftView>(name, '/shoal/raft');
      return Quorum.Voters === managers.length && Quorum.Reachable === managers.length;
    });
}

async function resetNode(node: LocalNode): Promise<void> {
  const client = clientOf(node);
  const keeps = ({ Name, Ingress }: Row): boolean => Ingress === true || BUILT_IN_NETWORKS.includes(Name);
  await removeAll(node, '/networks', { keeps });
  await client.call('POST', '/volumes/prune', { query: { filters: '{"all":["true"]}' } });
  // The node itself may delete the image of a removed preview in between.
  await waitFor(`${node.name} has no images`, async () => {
    const tags = (await client.call<Row[]>('GET', '/images/json')).flatMap(({ RepoTags }) => RepoTags ?? []);
    for (const tag of tags.filter((name) => name !== KEPT_IMAGE && !name.startsWith('<none>')))
      await client.call('DELETE', `/images/${tag}`, { query: { force: '1', noprune: '1' } });
    return true;
  });
}

/** Removes a kind of objects, and waits until they are gone. An object may still be in use at first. */
async function removeAll(
  node: LocalNode,
  path: string,
  { list = '', keeps = () => false }: { readonly list?: string; readonly keeps?: (row: Row) => boolean } = {},
): Promise<void> {
  const client = clientOf(node);
  await waitFor(`${node.name} has no ${path}`, async () => {
    const all = await client.call<Row[]>('GET', path + list, { query: { all: '1' } });
    const rows = all.filter((row) => !keeps(row));
    for (const { ID, Id, Name } of rows)
      await client.call('DELETE', `${path}/${ID ?? Id ?? Name}`, { query: { force: '1', v: '1' } });
    return rows.length === 0;
  });
}

/** The settings of the authority stay: the first ones would start a rotation of the root. */
async function restore(manager: LocalNode, path: string, first: object): Promise<void> {
  const client = clientOf(manager);
  // A report of the node may change the version in between.
  await waitFor(`${path} has its first spec`, async () => {
    const { Spec, Version } = await client.call<Versioned>('GET', path);
    const body = 'CAConfig' in Spec ? { ...first, CAConfig: Spec.CAConfig } : first;
    if (!isDeepStrictEqual(Spec, body))
      await client.call('POST', `${path}/update`, { query: { version: String(Version.Index) }, body });
    return true;
  });
}
