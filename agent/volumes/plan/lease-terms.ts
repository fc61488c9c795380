import { type AssignedTask, type NodeAssignments, revisionKey } from '#proto/types/assignments.ts';
import type { NodeId, TaskId } from '#proto/types/ids.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { tiedNodeOf } from '#proto/types/volumes/host-folders.ts';
import { isBoundTo, leaseHolderOf, namedMountsOf } from '#proto/types/volumes/rules.ts';

/** A node's part in the leases of volumes. It is stored, so that it holds after a restart without managers. */
export interface LeaseTerms {
  /** The volumes whose tasks on this node need a lease. */
  readonly held: readonly HeldLease[];
  /** The volumes with tasks on this node that need no lease. The lease keeper keeps these reachable, too. */
  readonly watched?: readonly HeldLease[];
  /** The tasks that bind mounts tie to this node. The lease keeper does the same for them. */
  readonly tied?: readonly TaskId[];
  /** The volumes of which this node has the standby copy, with the node whose lease it renews. */
  readonly granted: readonly { readonly name: string; readonly holder: NodeId }[];
  /** Tasks that no longer need a lease, and may still have their fence. */
  readonly released: readonly TaskId[];
  /** The version of the assignments that changed them last. */
  readonly version?: number;
}

export interface HeldLease {
  readonly name: string;
  readonly taskIds: readonly TaskId[];
  /** The address of the node that renews the lease beside the managers. */
  readonly peerAddr?: string;
}

export const NO_TERMS: LeaseTerms = { held: [], granted: [], released: [] };

type Assigned = Pick<NodeAssignments, 'self' | 'volumes' | 'tasks' | 'revisions' | 'peers'>;

/** Returns the terms that follow from new assignments. A task whose volume now is another node's keeps its fence, and falls silent. */
export function nextTerms(before: LeaseTerms, assigned: Assigned): LeaseTerms {
  const self = assigned.self.nodeId;
  const volumes = [...assigned.volumes.values()].sort((a, b) => (a.id < b.id ? -1 : 1));
  const held = volumes
    .filter((volume) => volume.data?.nodeId === self && isFenced(volume))
    .map((volume) => heldLeaseOf(volume, assigned));
  const granted = volumes.flatMap((volume) => {
    const holder = leaseHolderOf(volume);
    return holder && volume.standby?.nodeId === self ? { name: volume.id, holder } : [];
  });
  const freed = before.held
    .filter(({ name }) => assigned.volumes.get(name)?.data?.nodeId === self)
    .flatMap(({ taskIds }) => taskIds);
  const isFree = (id: TaskId): boolean =>
    assigned.tasks.has(id) && !held.some(({ taskIds }) => taskIds.includes(id));
  // A task with a lease still runs after a forced failover, and must not hold the restore of its other volumes back.
  const watched = volumes
    .filter((volume) => volume.data?.nodeId === self)
    .map((volume) => ({ name: volume.id, taskIds: heldLeaseOf(volume, assigned).taskIds.filter(isFree) }))
    .filter(({ taskIds }) => taskIds.length > 0);
  const tied = tiedTasksOf(assigned).filter(isFree);
  const released = [...new Set([...before.released, ...freed])].filter(isFree);
  return {
    ...{ held, granted, released },
    ...((watched.length > 0 || before.watched) && { watched }),
    ...((tied.length > 0 || before.tied) && { tied }),
  };
}

function tiedTasksOf({ self, tasks, revisions }: Assigned): TaskId[] {
  const isTied = ({ serviceId, specVersion }: AssignedTask): boolean => {
    const { task, serviceLabels: labels = {} } = revisions.get(revisionKey(serviceId, specVersion)) ?? {};
    return task !== undefined && tiedNodeOf({ task, labels }) === self.nodeId;
  };
  return [...tasks.values()]
    .filter(isTied)
    .map(({ id }) => id)
    .sort();
}

/** The terms that concern the lease keeper. */
export type KeptTerms = Pick<LeaseTerms, 'held' | 'watched' | 'tied'>;

/** Returns the volumes whose tasks the lease keeper looks after. */
export function keptOf({ held, watched = [] }: KeptTerms): HeldLease[] {
  return [...held, ...watched];
}

/** Returns the tasks that data binds to this node. No task on another node can take over for them. */
export function keptTasksOf(terms: KeptTerms): TaskId[] {
  return [...new Set([...keptOf(terms).flatMap(({ taskIds }) => taskIds), ...(terms.tied ?? [])])];
}

export function keepsAnything(terms: KeptTerms): boolean {
  return keptOf(terms).length + keptTasksOf(terms).length > 0;
}

function isFenced({ standby, operation }: AssignedVolume): boolean {
  return standby?.isFenced === true || operation?.standby?.isFenced === true;
}

/** While a copy goes to another node, this one cannot know which of the two a failover would take. So it asks neither. */
function heldLeaseOf(volume: AssignedVolume, { tasks, revisions, peers }: Assigned): HeldLease {
  const mounts = (task: AssignedTask): boolean => {
    const revision = revisions.get(revisionKey(task.serviceId, task.specVersion));
    return (
      revision !== undefined && namedMountsOf(revision, task.slot).some(({ source }) => source === volume.id)
    );
  };
  const taskIds = [...tasks.values()]
    .filter((task) => isBoundTo(volume, task) && mounts(task))
    .map(({ id }) => id);
  const peer = volume.standby?.nodeId;
  const peerAddr =
    peer && (volume.operation?.standby?.nodeId ?? peer) === peer ? peers.get(peer)?.peerAddr : undefined;
  return { name: volume.id, taskIds: taskIds.sort(), ...(peerAddr && { peerAddr }) };
}
