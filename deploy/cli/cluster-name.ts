import type { ClusterIdentityView } from '#proto/api/access.ts';
import { type Args, callApi, type Transport } from '#proto/api/client.ts';
import { EngineClient } from './engine-client.ts';
import { harmless } from './terminal.ts';

const SHORT_ID_LENGTH = 12;
/** A plan is shown without the name, rather than late. */
const RESPONSE_MS_MAX = 5_000;

/** Returns the id and the name of the cluster, which every role may read; undefined until the first leader has stored it. */
export async function readCluster(
  client: Transport,
  opts: Pick<Args<'GET /shoal/access/whoami'>, 'stale' | 'signal'> = {},
): Promise<ClusterIdentityView | undefined> {
  return (await callApi(client, 'GET /shoal/access/whoami', { ...opts, query: { cluster: true } })).Cluster;
}

/** Returns what follows the word "cluster" in plans and questions. Needs no quorum, and never throws. */
export async function clusterName(client: Transport): Promise<string> {
  const signal = AbortSignal.timeout(RESPONSE_MS_MAX);
  const cluster = await readCluster(client, { stale: true, signal }).catch(() => undefined);
  return harmless(nameOf(cluster, client instanceof EngineClient ? client.address : undefined));
}

/** A trial has the name of the cluster from whose backup it was restored. */
function nameOf(cluster: ClusterIdentityView | undefined, address: string | undefined): string {
  const unnamed = [cluster?.ID.slice(0, SHORT_ID_LENGTH), address && `at ${address}`]
    .filter(Boolean)
    .join(' ');
  return `${cluster?.Name ?? (unnamed || '(unknown)')}${cluster?.Trial ? ' (trial)' : ''}`;
}

/** Returns the first line of a plan, such as `Plan for shop on cluster production`. */
export async function planHeading(client: Transport, subject?: string): Promise<string> {
  return `Plan for ${subject === undefined ? '' : `${subject} on `}cluster ${await clusterName(client)}`;
}

/** Prints the heading on standard error, because scripts may read the plan. */
export async function printPlanHeading(client: Transport, subject?: string): Promise<void> {
  console.error(await planHeading(client, subject));
}
