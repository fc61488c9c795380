import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import type { RegistryAuth } from '#proto/types/specs.ts';
import { avoidedConditions, barringConditions } from '#scheduler/conditions.ts';

/*
 * Decides which nodes the leader asks about their images, and where it has copies made. Managers are asked about every image
 * that comes into use. Workers are asked only if no manager has built the image or got it from a registry.
 */

/** The number of nodes that keep an image which no registry has, or gives only to a login: that may expire. */
const COPIES = 2;
/** Limits the connections that the leader opens at a time in a large cluster. */
const ASKS_MAX = 8;
const COPYING_MAX = 4;

/** What the leader knows about an image in use. Times are monotonic. */
export interface TrackedImage {
  /** `name@digest`. */
  readonly reference: string;
  /** When this leader first saw the use. Reports that were requested earlier say nothing about the image. */
  readonly sinceMs: number;
  /** The newest login of the specs that use it. */
  readonly auth?: RegistryAuth;
  /** `nodes`: a node keeps it. `registry`: a registry gives it, and needs no login for that. Absent while no node has told. */
  readonly origin?: 'nodes' | 'registry';
  /** Failed copies in a row. Each moves the next attempt to another node. */
  readonly failures: number;
  /** No copy starts before this time. */
  readonly retryAtMs: number;
}

/** The images that a node keeps. After a failed call it is empty, and expires soon. */
export interface KeptReport {
  readonly requestedAtMs: number;
  readonly expiresAtMs: number;
  readonly kept: ReadonlySet<string>;
}

export interface CopyFacts {
  readonly nowMs: number;
  /** The nodes that can be called, in order of id. */
  readonly nodes: readonly Node[];
  /** By digest. */
  readonly images: ReadonlyMap<string, TrackedImage>;
  readonly reports: ReadonlyMap<NodeId, KeptReport>;
  /** Calls in progress: the nodes that are being asked, and the digests that are being copied. */
  readonly asking: ReadonlySet<NodeId>;
  readonly copying: ReadonlySet<string>;
}

export interface CopyPlan {
  readonly ask: readonly Node[];
  readonly copy: readonly Copy[];
}

export interface Copy {
  readonly digest: string;
  readonly node: Node;
  /** Only for the first copy, and only for a manager, which has all logins in its store anyway. */
  readonly auth?: RegistryAuth;
}

/** Returns the calls to begin now. */
export function planCopies(facts: CopyFacts): CopyPlan {
  const { nowMs, nodes, images, copying } = facts;
  const holders = holdersByDigest(facts);
  const managers = nodes.filter(isManager);
  const lacking = [...images]
    .map(([digest, image]) => ({ digest, image, holders: holders.get(digest) ?? [] }))
    .filter(({ image, holders }) => image.origin !== 'registry' && holders.length < COPIES)
    .filter(({ image }) => managers.every((node) => hasReportedSince(facts, node, image.sinceMs)));
  const unfound = lacking
    .filter(({ holders, image }) => holders.length === 0 && (!image.auth || image.failures > 0))
    .map(({ image }) => image);
  const due = lacking.filter(
    ({ digest, image }) =>
      (image.origin === 'nodes' || image.auth) && image.retryAtMs <= nowMs && !copying.has(digest),
  );
  const ranked = due.length === 0 ? [] : byPreference(nodes);
  const copy = due.flatMap(({ digest, image, holders }) => {
    const others = ranked.filter(({ id }) => !holders.includes(id));
    const node = others[image.failures % others.length];
    if (node === undefined) return [];
    const auth = holders.length === 0 && isManager(node) ? image.auth : undefined;
    return { digest, node, ...(auth && { auth }) };
  });
  return { ask: nodesToAsk(facts, unfound), copy: copy.slice(0, COPYING_MAX - copying.size) };
}

function nodesToAsk(facts: CopyFacts, unfound: readonly TrackedImage[]): Node[] {
  const { nowMs, nodes, images, reports, asking } = facts;
  const [forManagers, forWorkers] = [newestUseMs(images.values()), newestUseMs(unfound)];
  const isDue = (node: Node): boolean => {
    const sinceMs = isManager(node) ? forManagers : forWorkers;
    if (sinceMs !== undefined && !hasReportedSince(facts, node, sinceMs)) return true;
    return (reports.get(node.id)?.expiresAtMs ?? Number.POSITIVE_INFINITY) <= nowMs;
  };
  return nodes
    .filter((node) => !asking.has(node.id) && isDue(node))
    .sort((a, b) => Number(isManager(b)) - Number(isManager(a)))
    .slice(0, ASKS_MAX - asking.size);
}

function holdersByDigest({ nodes, images, reports }: CopyFacts): Map<string, NodeId[]> {
  const holders = new Map<string, NodeId[]>();
  for (const { id } of nodes) {
    const report = reports.get(id);
    if (report === undefined) continue;
    for (const digest of report.kept) {
      if (report.requestedAtMs < (images.get(digest)?.sinceMs ?? Number.POSITIVE_INFINITY)) continue;
      if (!holders.has(digest)) holders.set(digest, []);
      holders.get(digest)?.push(id);
    }
  }
  return holders;
}

/**
 * Returns the nodes that can take a copy, the best first. Managers come before workers: they are trusted, and the next leader
 * asks them anyway. The order is the same for all images, so that the versions of an image share their layers.
 */
function byPreference(nodes: readonly Node[]): Node[] {
  const rankOf = (node: Node): number =>
    2 * Number(avoidedConditions(node).length > 0) + Number(!isManager(node));
  const ranked = nodes
    .filter((node) => barringConditions(node).length === 0)
    .map((node) => ({ node, rank: rankOf(node) }));
  return ranked.sort((a, b) => a.rank - b.rank).map(({ node }) => node);
}

function hasReportedSince({ reports }: CopyFacts, { id }: Node, sinceMs: number): boolean {
  return (reports.get(id)?.requestedAtMs ?? Number.NEGATIVE_INFINITY) >= sinceMs;
}

function newestUseMs(images: Iterable<TrackedImage>): number | undefined {
  let newest: number | undefined;
  for (const { sinceMs } of images) newest = Math.max(newest ?? sinceMs, sinceMs);
  return newest;
}

function isManager({ role }: Node): boolean {
  return role === 'manager';
}
