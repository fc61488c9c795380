import { clientOf } from '#deploy/local/cluster.ts';
import type { LocalNode } from '#deploy/local/daemon.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { nodeState } from '#test/support/e2e/node-state.ts';
import { PORT } from './workload.ts';

/* Each check throws with what it found, so that `waitFor` repeats it and reports the last finding. */

const CALL_MS_MAX = 2_000;
/** Enough to reach each task of the service. */
const REQUESTS = 12;

interface NodeJson {
  readonly ID: string;
  readonly Status: { readonly State: string; readonly Message?: string };
  readonly ManagerStatus?: { readonly Reachability: string };
}

interface InfoJson {
  readonly Warnings: readonly string[] | null;
  readonly Swarm: { readonly NodeID: string; readonly LocalNodeState: string; readonly Error: string };
}

function get<T>(node: LocalNode, path: string): Promise<T> {
  return clientOf(node)
    .call<T>('GET', path, { signal: AbortSignal.timeout(CALL_MS_MAX) })
    .catch((error: Error) => {
      throw new Error(`${node.name}: GET ${path}: ${error.message}`);
    });
}

/** Returns the warnings that the nodes have about this machine, which no fault caused. */
export async function usualWarnings({ nodes }: E2eCluster): Promise<ReadonlySet<string>> {
  const infos = await Promise.all(nodes.map((node) => get<InfoJson>(node, '/info')));
  return new Set(infos.flatMap(({ Warnings }) => Warnings ?? []));
}

/** Checks that no node reports a problem, and that every manager shows it as ready. */
export async function checkReady({ nodes }: E2eCluster, usual: ReadonlySet<string>): Promise<true> {
  const managers = nodes.filter(({ manager }) => manager);
  const listed = (await Promise.all(managers.map((node) => get<NodeJson[]>(node, '/nodes')))).flat();
  for (const node of nodes) {
    const { Swarm, Warnings } = await get<InfoJson>(node, '/info');
    const problem = Swarm.Error || Warnings?.find((warning) => !usual.has(warning));
    if (Swarm.LocalNodeState !== 'active' || problem)
      throw new Error(`${node.name} is ${Swarm.LocalNodeState}: ${problem}`);
    const rows = listed.filter(({ ID }) => ID === Swarm.NodeID);
    if (rows.filter(isReady).length < managers.length)
      throw new Error(
        `managers show ${node.name} as ${JSON.stringify(
          rows.find((row) => !isReady(row)),
          ['Status', 'State', 'Message', 'ManagerStatus', 'Reachability'],
        )}`,
      );
  }
  return true;
}

function isReady({ Status, ManagerStatus }: NodeJson): boolean {
  return Status.State === 'ready' && (ManagerStatus?.Reachability ?? 'reachable') === 'reachable';
}

/** Checks that every node answers requests to the published port; with `answer`, that all tasks give it. */
export async function checkServing({ nodes }: E2eCluster, answer?: string): Promise<true> {
  const requests = nodes.flatMap((node) => Array.from({ length: REQUESTS }, () => answerOf(node)));
  const other = (await Promise.all(requests)).find((given) => given !== (answer ?? given));
  if (other !== undefined) throw new Error(`expected the answer "${answer}", found "${other}"`);
  return true;
}

async function answerOf({ name, address }: LocalNode): Promise<string> {
  try {
    const opts = { headers: { connection: 'close' }, signal: AbortSignal.timeout(CALL_MS_MAX) };
    return (await (await fetch(`http://${address}:${PORT}/`, opts)).text()).trim();
  } catch (error) {
    throw new Error(`a request to ${name} failed: ${(error as Error).cause ?? error}`);
  }
}

/** What the nodes have besides their daemons, by node and kind. */
export type Belongings = Readonly<Record<string, readonly string[]>>;

export async function belongingsOf({ nodes }: E2eCluster): Promise<Belongings> {
  const entries: (readonly [string, readonly string[]])[] = [];
  for (const node of nodes) {
    const { links = [], mounts = [], groups = [], namespaces = [] } = await nodeState(node);
    const containers = await get<{ Names: string[] }[]>(node, '/containers/json?all=1');
    const kinds = { links, mounts, groups, namespaces, containers: containers.flatMap(({ Names }) => Names) };
    for (const [kind, names] of Object.entries(kinds))
      entries.push([`${kind} of ${node.name}`, names.map((name) => name.replace(/@.*/, ''))]);
  }
  return Object.fromEntries(entries);
}

/** Checks that the nodes have nothing that they did not have without services. */
export async function checkNothingLeaked(cluster: E2eCluster, idle: Belongings): Promise<true> {
  for (const [what, names] of Object.entries(await belongingsOf(cluster))) {
    const leaked = names.filter((name) => !idle[what]?.includes(name));
    if (leaked.length > 0) throw new Error(`${what}: ${leaked.join(', ')}`);
  }
  return true;
}
