import type { LocalTag, PeerTag } from '../../engine.ts';

/*
 * Decides whose tag stands in for a registry. Managers are trusted; a worker can give any image any name.
 */

/**
 * Why a registry gave no image. `absent`: it has no such name. `refused`: it answered with an error, and may have the
 * name. `unreachable`: it did not answer.
 */
export type RegistryFailure = 'absent' | 'refused' | 'unreachable';

/** A tag of this node, which has no holder, or of another node. */
export type KnownTag = LocalTag & Partial<Pick<PeerTag, 'holder' | 'holderId'>>;

/** Begins the description of a node that is a worker, such as `worker w1 (ID)`. */
const WORKER = 'worker ';

/** Returns the worker that chose the image of this tag; undefined if a manager, this node or a registry did. */
export function workerBehind({ holder, copiedFrom }: KnownTag): string | undefined {
  return [holder, copiedFrom].find((node) => node?.startsWith(WORKER));
}

/** Whether this node or a manager gave the name by a build, a load or `docker tag`. No registry is asked for it. */
export function isAuthoritative(tag: KnownTag): boolean {
  return rankOf(tag) === 0;
}

/** A tag that came from a registry shows that the registry has the name, so it precedes what a worker built. */
function rankOf(tag: KnownTag): number {
  if (tag.copiedFrom !== undefined) return 4;
  if (workerBehind(tag) === undefined) return tag.mayHaveMoved ? 1 : 0;
  return tag.mayHaveMoved ? 2 : 3;
}

/** Returns the most trusted tag, and of equally trusted ones the one that was set last. */
export function bestTag<Tag extends KnownTag>(tags: readonly Tag[]): Tag | undefined {
  const timeOf = ({ taggedAtMs = 0 }: Tag): number => taggedAtMs;
  return tags.toSorted(
    (a, b) => rankOf(a) - rankOf(b) || timeOf(b) - timeOf(a) || a.digest.localeCompare(b.digest),
  )[0];
}

export interface WorkerTagFacts {
  readonly failure: RegistryFailure;
  /** The cluster's setting. */
  readonly isAllowed: boolean;
  /** A user gets the warning. */
  readonly canWarn: boolean;
}

/** Returns why the tag of a worker may not be used, with the remedy; undefined if it may. */
export function workerTagRefusal({ failure, isAllowed, canWarn }: WorkerTagFacts): string | undefined {
  if (!isAllowed)
    return 'this cluster takes no tags from workers (shoal swarm update --worker-images): build the image on a manager, or push it to a registry';
  if (failure === 'refused')
    return 'the registry may have another one: try again, or name the image by its digest';
  if (!canWarn)
    return 'it was not chosen when the service was written: run "docker service update --force", or name the image by its digest';
  return undefined;
}

/**
 * Returns the warning for a user who gets this tag's image because the registry failed with `reason`. A node's own tag
 * only stands in for a service, which the leader writes.
 */
export function fallbackWarning(name: string, tag: KnownTag, reason: string): string {
  const { holder = 'the leading manager', copiedFrom, mayHaveMoved, digest } = tag;
  const source = copiedFrom === undefined ? holder : `a copy on ${holder} of the image of ${copiedFrom}`;
  const doubt = mayHaveMoved || copiedFrom !== undefined ? ', which may be outdated' : '';
  return `image ${name} is taken from ${source}${doubt}, with digest ${digest}. Its registry gave none: ${reason}`;
}
