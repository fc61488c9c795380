import { WakeSignal } from '#proto/base/wake.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import type { Consensus, MemberStatus, Membership } from '../consensus/consensus.ts';
import { type DutyModules, runDuty } from './duty.ts';
import { demotedLastManager, type MembershipChanges, membershipChanges } from './roles.ts';
import { dueReplacement } from './spares.ts';

export interface RoleKeeperModules extends DutyModules {
  readonly consensus: Pick<Consensus, 'status' | 'members' | 'onMembers'>;
  readonly membership: Pick<Membership, 'removeMember' | 'transferLeadership'>;
}

/** Changes of reachability cause no event, so they are polled. */
const POLL_EVERY_MS = 1_000;
/** Delay after a failed change, for example without a quorum. */
const RETRY_MS = 2_000;

/**
 * Makes the members of the Raft group match the roles of the nodes while this manager leads. Runs until the signal
 * aborts.
 */
export async function syncRaftMembership(modules: RoleKeeperModules, signal: AbortSignal): Promise<void> {
  const wake = new WakeSignal();
  const absences = new UnreachableManagers();
  using stack = new DisposableStack();
  stack.defer(modules.consensus.onMembers(() => wake.up()));
  const iterate = async (): Promise<number | undefined> => {
    await doDuties(modules, absences);
    return isOnlyManager(modules) ? undefined : POLL_EVERY_MS;
  };
  await runDuty(
    { name: 'raft-membership', tables: ['node'], wake, retryMs: RETRY_MS, iterate },
    modules,
    signal,
  );
}

/** A manager that was promoted but has not joined Raft counts too, because a spare may have to replace it. */
function isOnlyManager({ consensus, store }: RoleKeeperModules): boolean {
  return consensus.members().length === 1 && [...store.view().nodes.managers.all()].length === 1;
}

async function doDuties(modules: RoleKeeperModules, absences: UnreachableManagers): Promise<void> {
  const { store, consensus, membership, clock } = modules;
  const { self, members } = await consensus.status();
  absences.saw(members, clock.monotonicMs());
  const duties = membershipChanges(store.view(), members, self.raftId);
  if (duties.changes.length > 0) await store.update({ changes: duties.changes });
  const last = demotedLastManager(store.view(), members);
  if (last !== undefined) await keepManager(last, modules);
  else if (duties.departure !== undefined) await depart(duties.departure, membership);
  else await maybeReplace(modules, members, absences);
}

/** Reverts the demotion of the last manager, which cannot be carried out. */
async function keepManager({ id, version, spec }: Node, { store, log }: RoleKeeperModules): Promise<void> {
  await store.update({
    expects: [{ table: 'node', id, version }],
    changes: [{ kind: 'setNodeSpec', nodeId: id, spec: { ...spec, role: 'manager' } }],
  });
  log.warn('cannot demote the last manager of the swarm', { node: id });
}

/** Promotes a spare node in place of a manager that is lost, if one is due. */
async function maybeReplace(
  { store, clock, log }: RoleKeeperModules,
  members: readonly MemberStatus[],
  absences: UnreachableManagers,
): Promise<void> {
  const unreachedForMs = (nodeId: NodeId): number => absences.forMs(nodeId, clock.monotonicMs());
  const due = dueReplacement(store.view(), members, clock.wallMs(), unreachedForMs);
  if (due === undefined) return;
  const { lost, spare, expects, changes } = due;
  await store.update({ expects, changes });
  log.warn('replacing a lost manager with a spare', { lost: lost.id, spare: spare.id });
}

async function depart(
  { raftId, handOver }: NonNullable<MembershipChanges['departure']>,
  membership: RoleKeeperModules['membership'],
): Promise<void> {
  if (handOver) await membership.transferLeadership();
  else await membership.removeMember(raftId);
}

/** Records since when each other manager has been unreachable, as seen by this leader. */
export class UnreachableManagers {
  #sinceMs: ReadonlyMap<NodeId, number> = new Map();

  /** Records the reachability of all members, and forgets managers that are no longer members. */
  saw(members: readonly MemberStatus[], nowMs: number): void {
    const absent = members.filter(({ reachable }) => !reachable).map(({ member }) => member.nodeId);
    this.#sinceMs = new Map(absent.map((nodeId) => [nodeId, this.#sinceMs.get(nodeId) ?? nowMs]));
  }

  /** Returns how long a manager has been unreachable; 0 if it is reachable or unknown. */
  forMs(nodeId: NodeId, nowMs: number): number {
    return nowMs - (this.#sinceMs.get(nodeId) ?? nowMs);
  }
}
