import { mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { callApi } from '#proto/api/client.ts';
import { EngineClient } from '../cli/engine-client.ts';
import { counted } from '../cli/terminal.ts';
import { removeIfEmpty } from '../node/config/own-files.ts';
import { instanceOf, takeDataRoot } from '../node/data-root/instance.ts';
import { type ExitListener, type LocalNode, startDaemon, stopDaemon } from './daemon.ts';
import { addNode, closeLan, type Lan, nodeAddress, openLan, removeNode } from './lan.ts';
import { noteNamespaceMount, removeNamespaceMount } from './namespace-mount.ts';
import { whyNoContainers } from './requirements.ts';

/** A cluster on one machine: each node is a daemon in its own network namespace, connected by a bridge. */
export interface LocalCluster {
  readonly name: string;
  readonly lan: Lan;
  readonly nodes: readonly LocalNode[];
}

export interface UpOpts {
  /** Up to 8 letters and digits; part of the names of devices and namespaces. */
  readonly name: string;
  readonly managers: number;
  readonly workers: number;
  /** Path of the `shoald` that the nodes run, if not this checkout's. */
  readonly program?: string;
  /** Called before the daemons start, for example to mount a disk at each data root. */
  readonly prepare?: (nodes: readonly LocalNode[]) => Promise<void>;
  /** Called after each step. */
  readonly progress?: (step: string) => void;
  readonly onExit?: ExitListener;
}

const STATE_ROOT = '/var/lib/shoal/local';
const RUN_ROOT = '/run/shoal/local';
export const CONTROL_PORT = 2377;
/** A /24 subnet without the network address, the host's address and the broadcast address. */
const NODES_MAX = 253;
/** How long to wait for new nodes, and how often to check them. */
const READY_MS_MAX = 60_000;
const POLL_EVERY_MS = 50;

/** Returns the file that describes the cluster, for `shoal down`. */
function stateFile(name: string): string {
  return join(STATE_ROOT, name, 'cluster.json');
}

/** A node gets another data root if the cgroup of this one is taken. */
export function preferredDataRoot(cluster: string, node: string): string {
  return join(STATE_ROOT, cluster, node);
}

/** Creates a client for the node's Engine API. */
export function clientOf(node: LocalNode): EngineClient {
  return new EngineClient(`unix://${node.socket}`);
}

/**
 * Starts a cluster; requires Linux and root. If a step fails, everything is removed again. Throws if a cluster with
 * this name exists, running or not.
 */
export async function startLocalCluster(opts: UpOpts): Promise<LocalCluster> {
  checkOpts(opts);
  const refusal = await whyNoContainers();
  if (refusal !== undefined) throw new Error(refusal);
  if ((await findLocalCluster(opts.name)) !== undefined) {
    throw new Error(
      `a local cluster named ${opts.name} already exists. Choose another --name, or delete it and its data with "shoal down --name ${opts.name}"`,
    );
  }
  try {
    return await build(opts);
  } catch (error) {
    await removeLocalCluster(opts.name);
    throw error;
  }
}

function checkOpts({ name, managers, workers }: UpOpts): void {
  if (!/^[a-z0-9]{1,8}$/.test(name))
    throw new Error(`invalid cluster name ${JSON.stringify(name)}: expected 1 to 8 small letters and digits`);
  if (managers < 1)
    throw new Error(`a cluster needs a manager: --managers is ${managers}, expected 1 or more`);
  if (managers + workers > NODES_MAX)
    throw new Error(
      `${managers + workers} nodes are too many for one machine: at most ${NODES_MAX} have addresses`,
    );
}

async function build(opts: UpOpts): Promise<LocalCluster> {
  const lan = await openLan(opts.name);
  const cluster: LocalCluster = {
    name: opts.name,
    lan,
    nodes: plannedNodes(opts, lan, await takenInstances()),
  };
  await save(cluster);
  await noteNamespaceMount(RUN_ROOT);
  await opts.prepare?.(cluster.nodes);
  for (const [index, node] of cluster.nodes.entries()) await addNode(lan, opts.name, node.name, index + 1);
  await Promise.all(cluster.nodes.map((node) => startDaemon(node, opts.program, opts.onExit)));
  opts.progress?.(`${cluster.nodes.length} daemons are running`);
  await form(cluster, opts);
  return cluster;
}

/** Returns the instances of the other local clusters, running or not, and of all daemons that have a cgroup. */
async function takenInstances(): Promise<Set<string>> {
  const { groupsUnder } = await import('#agent/core/linux/cgroups/cgroup.ts');
  const { readCgroupLayout } = await import('#agent/core/linux/cgroups/cgroup-layout.ts');
  const clusters = await Promise.all((await localClusters()).map(findLocalCluster));
  const nodes = clusters.flatMap((cluster) => cluster?.nodes ?? []);
  return new Set([
    ...nodes.map(({ dataRoot }) => instanceOf(dataRoot)),
    // A daemon's other groups have a suffix, such as `.supervisors`.
    ...groupsUnder(readCgroupLayout(), '/shoal').map((name) => name.replace(/\..*/, '')),
  ]);
}

function plannedNodes(opts: UpOpts, lan: Lan, instances: Set<string>): LocalNode[] {
  const names = [
    ...Array.from({ length: opts.managers }, (_, index) => `m${index + 1}`),
    ...Array.from({ length: opts.workers }, (_, index) => `w${index + 1}`),
  ];
  return names.map((name, index) => ({
    name,
    cluster: opts.name,
    manager: name.startsWith('m'),
    address: nodeAddress(lan, index + 1),
    dataRoot: takeDataRoot(preferredDataRoot(opts.name, name), instances),
    execRoot: join(RUN_ROOT, opts.name, name),
    socket: join(RUN_ROOT, opts.name, `${name}.sock`),
    pidFile: join(RUN_ROOT, opts.name, `${name}.pid`),
    logFile: join(STATE_ROOT, opts.name, `${name}.log`),
  }));
}

/** The first manager creates the swarm. Other managers join one by one, workers in parallel. */
async function form(cluster: LocalCluster, opts: UpOpts): Promise<void> {
  const [first, ...others] = cluster.nodes;
  if (first === undefined) throw new Error('a cluster needs at least one manager');
  await callApi(clientOf(first), 'POST /swarm/init', {
    body: { ListenAddr: `0.0.0.0:${CONTROL_PORT}`, AdvertiseAddr: first.address, Spec: {} },
  });
  opts.progress?.('cluster initialised');
  const { JoinTokens: tokens } = await callApi(clientOf(first), 'GET /swarm');
  const join = (node: LocalNode): Promise<unknown> =>
    callApi(clientOf(node), 'POST /swarm/join', {
      body: {
        ListenAddr: `0.0.0.0:${CONTROL_PORT}`,
        AdvertiseAddr: node.address,
        RemoteAddrs: [`${first.address}:${CONTROL_PORT}`],
        JoinToken: node.manager ? tokens.Manager : tokens.Worker,
      },
    });
  for (const node of others.filter(({ manager }) => manager)) await join(node);
  await Promise.all(others.filter(({ manager }) => !manager).map(join));
  await untilReady(cluster);
  opts.progress?.(`${counted(others.length, 'node')} joined`);
}

/** Waits until the first manager reports all nodes as ready, with their hostnames. */
async function untilReady({ nodes }: LocalCluster): Promise<void> {
  const [first] = nodes as [LocalNode];
  const untilMs = Date.now() + READY_MS_MAX;
  for (;;) {
    const known = await callApi(clientOf(first), 'GET /nodes');
    const ready = known.filter(({ Status }) => Status.State === 'ready');
    const names = new Set(ready.map(({ Description }) => Description.Hostname));
    const missing = nodes.map(({ name }) => name).filter((name) => !names.has(name));
    if (missing.length === 0) return;
    if (Date.now() > untilMs)
      throw new Error(`joined, but not up after ${READY_MS_MAX / 1000} s: ${missing.join(', ')}`);
    await sleep(POLL_EVERY_MS);
  }
}

async function save(cluster: LocalCluster): Promise<void> {
  await mkdir(join(STATE_ROOT, cluster.name), { recursive: true });
  await mkdir(join(RUN_ROOT, cluster.name), { recursive: true });
  await writeFile(stateFile(cluster.name), `${JSON.stringify(cluster, null, 2)}\n`);
}

/** Returns the cluster with this name, running or not, or undefined if there is none. */
export async function findLocalCluster(name: string): Promise<LocalCluster | undefined> {
  try {
    return JSON.parse(await readFile(stateFile(name), 'utf8')) as LocalCluster;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined;
    throw error;
  }
}

/** Returns the names of this machine's clusters, running or not. */
export async function localClusters(): Promise<string[]> {
  const names = await readdir(STATE_ROOT).catch(() => []);
  const known = await Promise.all(names.map((name) => findLocalCluster(name).catch(() => undefined)));
  return known.flatMap((cluster) => cluster?.name ?? []);
}

/** Removes the cluster: processes, containers, namespaces, interfaces and files. Does nothing if there is none. */
export async function removeLocalCluster(name: string): Promise<void> {
  const cluster = await findLocalCluster(name);
  if (cluster === undefined) return;
  // After a reboot, stopDaemon() creates the namespaces again.
  await noteNamespaceMount(RUN_ROOT);
  await Promise.all(cluster.nodes.map((node) => stopDaemon(node)));
  for (const [index, node] of cluster.nodes.entries())
    await removeNode(cluster.lan, name, node.name, index + 1);
  await closeLan(cluster.lan);
  await rm(join(RUN_ROOT, name), { recursive: true, force: true });
  await rm(join(STATE_ROOT, name), { recursive: true, force: true });
  if ((await localClusters()).length === 0) await removeNamespaceMount(RUN_ROOT);
  for (const root of [RUN_ROOT, STATE_ROOT]) for (const path of [root, dirname(root)]) removeIfEmpty(path);
}
