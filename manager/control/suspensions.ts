import type { SuspendedView } from '#proto/api/managers.ts';
import { formatDurationOrDays } from '#proto/base/duration.ts';
import type { Stack } from '#proto/types/deployment.ts';
import type { AddressList } from '#proto/types/dns.ts';
import { isTrial } from '#proto/types/trial.ts';
import type { Volume, VolumeData } from '#proto/types/volumes/volume.ts';
import { confirmed } from '../orchestrator/volumes/data.ts';
import { nodeLossPolicyOf } from '../orchestrator/volumes/operations/lost-nodes.ts';
import { put, replacesData, withdrawn } from '../orchestrator/volumes/operations/operation.ts';
import type { Change, Expectation } from '../store/changes.ts';
import { withoutStoredFields } from '../store/unstored.ts';
import type { StoreView } from '../store/view.ts';

/*
 * Restored or recovered managers have lost their last writes, which may have cancelled anything that they still plan. So all
 * that would delete or replace data waits for a node's report, or for an operator. Pure.
 */

/**
 * Also ends operations: tasks may have written since, and continuing would commit an outdated copy, or delete data. If one was
 * committed, its node reports the newer generation.
 */
export function suspendingChanges(
  { volumes, stacks }: Pick<StoreView, 'volumes' | 'stacks'>,
  nowMs: number,
): Change[] {
  const rows = [...volumes.all()]
    .filter(({ data, operation }) => data?.nodeId !== undefined || operation !== undefined)
    .map((volume) => (volume.data?.nodeId ? { ...volume, data: unconfirmed(volume.data) } : volume));
  return [
    ...rows.map((row) => put(withdrawn(row, 'the swarm was restored or recovered', nowMs))),
    ...[...stacks.all()].map(
      (row): Change => ({ kind: 'putStack', stack: { ...withoutStoredFields(row), isSuspended: true } }),
    ),
  ];
}

/** A cluster from a backup must not take the visitors before it has its data, or while the original still runs. */
export function suspendingDns({ addressLists }: Pick<StoreView, 'addressLists'>): Change[] {
  return [...addressLists.all()].map(({ id }) => ({
    kind: 'putAddressList',
    addressList: { id, nodes: [], isSuspended: true },
  }));
}

/** A dump may have been loaded since. Without `triedWith`, the node is asked before anything is downloaded again. */
function unconfirmed({ pendingLoad, ...data }: VolumeData): VolumeData {
  return {
    ...data,
    isUnconfirmed: true,
    ...(pendingLoad && { pendingLoad: { from: pendingLoad.from, interruptions: 0 } }),
  };
}

/** Returns the write that ends all suspensions. Each expiry gets its whole lifetime again. */
export function resumption(view: StoreView, nowMs: number): { expects: Expectation[]; changes: Change[] } {
  const [stacks, volumes] = [suspendedStacks(view), heldVolumes(view)];
  const resumed = ({ isSuspended: _, expiry, ...row }: Stack): Change => ({
    kind: 'putStack',
    stack: {
      ...withoutStoredFields(row),
      ...(expiry && { expiry: { ...expiry, atMs: nowMs + expiry.lifetimeMs } }),
    },
  });
  return {
    expects: [
      ...stacks.map(({ id, version }) => ({ table: 'stack', id, version }) as const),
      ...volumes.map(({ id, version }) => ({ table: 'volume', id, version }) as const),
    ],
    changes: [
      ...stacks.map(resumed),
      ...suspendedLists(view).map(({ id }): Change => ({ kind: 'delete', table: 'addressList', id })),
      ...volumes.flatMap((row) => (row.data ? put({ ...row, data: released(row.data) }) : [])),
    ],
  };
}

/** The user's word also ends the wait that follows the managers' start. */
function released({ isHeldBack: _, ...data }: VolumeData): VolumeData {
  return confirmed(data);
}

function suspendedStacks({ stacks }: StoreView): Stack[] {
  return [...stacks.all()].filter(({ isSuspended }) => isSuspended);
}

/** A trial's list stays suspended, so that the end of the trial alone moves no visitors. */
function suspendedLists({ addressLists, cluster }: StoreView): AddressList[] {
  return [...addressLists.all()].filter(({ isSuspended }) => isSuspended && !isTrial(cluster));
}

function heldVolumes(view: StoreView): Volume[] {
  return [...view.volumes.all()].filter(
    (row) => row.data?.isUnconfirmed && nodeLossPolicyOf(view, row).action !== 'wait',
  );
}

export function suspendedView(view: StoreView): SuspendedView {
  const ofStacks = suspendedStacks(view).map(({ id, expiry, removal }) =>
    expiry
      ? `the expiry of stack ${id}, which deletes it with its volumes after ${formatDurationOrDays(expiry.lifetimeMs)}`
      : `the removal of stack ${id}, which deletes the volumes ${removal?.volumes.join(', ')}`,
  );
  const ofVolumes = heldVolumes(view).map(
    (row) =>
      `on-node-loss=${nodeLossPolicyOf(view, row).action} of volume ${row.id}, until its node reports the data`,
  );
  const ofDns = suspendedLists(view).map(() => 'the updates of DNS, which send all visitors to this cluster');
  return { Suspended: [...ofStacks, ...ofVolumes, ...ofDns], Cancelled: cancelledOperations(view) };
}

/** Backups and standby copies begin again by themselves. */
function cancelledOperations({ cluster, volumes }: StoreView): string[] {
  const sinceMs = cluster?.line?.sinceMs;
  return [...volumes.all()].flatMap(({ id, outcomes }) =>
    outcomes
      .filter(
        ({ kind, endedAtMs }) =>
          endedAtMs === sinceMs && (replacesData(kind) || kind === 'move' || kind === 'remove'),
      )
      .map(({ kind }) => `the ${kind === 'remove' ? 'removal' : kind} of volume ${id}`),
  );
}
