import { ANNOUNCEMENTS, absenceOf, ConditionKind, conditionMessage } from '#proto/types/conditions.ts';
import type { ListedNode } from '#proto/types/dns.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { isIngressNode } from '#proto/types/ingress/nodes.ts';
import type { Node } from '#proto/types/objects.ts';
import { isAwayForReboot } from '#proto/types/reboot.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { isTrial } from '#proto/types/trial.ts';
import type { StoreView } from '../../store/view.ts';
import { addressesOf } from './addresses.ts';

/* Decides to which nodes visitors are sent. Records and the address hook both follow this list. */

const HEALTHY_MS = 60_000;
/** Longer than HAProxy takes to start again. */
const FAILING_MS = 3_000;
/** So many A records fit a response of 512 bytes. Further nodes take the places of those that leave. */
const LISTED_MAX = 16;

/** For how long this leader has seen nodes in a state without a break. A new leader counts anew. */
export interface NodeHealth {
  readonly healthyMs: ReadonlyMap<NodeId, number>;
  /** From the first failed probe to the latest. */
  readonly failingMs: ReadonlyMap<NodeId, number>;
}

export function keepsRecords({ cluster }: StoreView): boolean {
  const { dnsProvider, dnsKeepsRecords } = swarmSettingsOf(cluster?.spec);
  return dnsProvider !== undefined && dnsKeepsRecords;
}

export function needsList(view: StoreView): boolean {
  return keepsRecords(view) || swarmSettingsOf(view.cluster?.spec).addressHook !== undefined;
}

export function isSuspended({ cluster, addressLists }: StoreView): boolean {
  return isTrial(cluster) || addressLists.first()?.isSuspended === true;
}

/** Returns the stored list; undefined while nothing may follow it. */
export function listedNodes(view: StoreView): readonly ListedNode[] | undefined {
  return needsList(view) && !isSuspended(view) ? view.addressLists.first()?.nodes : undefined;
}

export function isListed(view: StoreView, node: Node): boolean {
  return listedNodes(view)?.some(({ id }) => id === node.id) ?? false;
}

export function addressesIn(nodes: readonly ListedNode[] = []): string[] {
  return [...new Set(nodes.flatMap(({ addresses }) => addresses))];
}

/** Returns why a node should get no visitors, even if it responds to them. */
export function whyExcluded(view: StoreView, node: Node): string | undefined {
  if (!isIngressNode(node, view.cluster)) return 'it is no ingress node';
  if (addressesOf(view, node).length === 0) return 'it has no public address';
  if (node.spec.availability === 'drain') return 'it is drained';
  if (isAwayForReboot(node)) return 'it reboots';
  const absence = absenceOf(node);
  return absence && absence !== 'DaemonStopped' ? ANNOUNCEMENTS[absence] : undefined;
}

/** Returns why a node may be unable to serve routes. A dead leader is down only after 30 s, so earlier signs count, too. */
export function whySuspect(node: Node): string | undefined {
  if (node.status.state !== 'ready') return `its state is ${node.status.state}`;
  if (node.manager?.reachability === 'unreachable') return 'its manager is unreachable';
  return conditionMessage(node, ConditionKind.IngressDown);
}

export function healthyNodes(view: StoreView): Node[] {
  return [...view.nodes.all()].filter((node) => (whyExcluded(view, node) ?? whySuspect(node)) === undefined);
}

export function isListFull(view: StoreView): boolean {
  return (listedNodes(view)?.length ?? 0) >= LISTED_MAX;
}

export function whyUnlisted(view: StoreView, node: Node): string {
  const ofHealthy = isListFull(view)
    ? `${LISTED_MAX} other nodes are listed`
    : 'it has not been healthy for a minute yet';
  return whyExcluded(view, node) ?? whySuspect(node) ?? ofHealthy;
}

/** Returns the next list. If no node stays, healthy ones need not wait for their minute. */
export function nextList(view: StoreView, health?: NodeHealth): ListedNode[] {
  const isDead = (node: Node): boolean =>
    whySuspect(node) !== undefined && (health?.failingMs.get(node.id) ?? 0) >= FAILING_MS;
  const staying = (listedNodes(view) ?? [])
    .flatMap(({ id }) => view.nodes.get(id) ?? [])
    .filter((node) => whyExcluded(view, node) === undefined && !isDead(node));
  const joining = healthyNodes(view)
    .filter((node) => !staying.some(({ id }) => id === node.id))
    .filter(({ id }) => staying.length === 0 || (health?.healthyMs.get(id) ?? 0) >= HEALTHY_MS);
  return [...staying, ...joining]
    .slice(0, LISTED_MAX)
    .map((node) => ({ id: node.id, addresses: addressesOf(view, node) }));
}
