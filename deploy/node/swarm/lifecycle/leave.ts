import type { Consensus } from '#manager/consensus/consensus.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { PEER_PORT } from '../addresses.ts';
import { clearTasks, disconnectContainers, executorOf } from '../agent.ts';
import { describeNode } from '../describe.ts';
import type { SwarmServices } from '../swarm-services.ts';
import { settingsOf } from './state.ts';
import type { SwarmMembership } from './swarm-membership.ts';

/** How long a manager asks the others to remove it from the Raft group. */
const LEAVE_GROUP_MS_MAX = 5_000;

const NOT_MEMBER = 'This node is not part of a swarm';
const LOCKED =
  'Swarm is encrypted and locked. Please unlock it first or use `--force` to ignore this message.';
const MANAGER_STOPPED =
  'You are attempting to leave the swarm on a node that holds the state of a manager, and its manager does not run. Leaving erases all of it. Use `--force` to ignore this message.';
const MANAGER = 'You are attempting to leave the swarm on a node that is participating as a manager. ';
const LAST_MANAGER =
  'Removing the last manager erases all current state of the swarm. Use `--force` to ignore this message. ';
const RESTORE =
  'The only way to restore a swarm that has lost consensus is to reinitialize it with `--force-new-cluster`. Use `--force` to suppress this message.';

/** Leaves the swarm and deletes its tasks and files on this node. Managers leave only with `force`. */
export function leaveSwarm(membership: SwarmMembership, force: boolean): Promise<void> {
  return membership.change(async () => {
    if (membership.state.kind === 'inactive') throw new ShoalError('NOT_MANAGER', NOT_MEMBER);
    const objection = force ? undefined : await objectionTo(membership);
    if (objection !== undefined) throw new ShoalError('UNAVAILABLE', objection);
    const { services } = membership;
    if (services === undefined) await clearStoppedNode(membership);
    else await stopAndClear(membership, services);
    await membership.erase();
  });
}

/** Returns the reason why this node may only leave by force; undefined if there is none. */
async function objectionTo({
  state,
  services,
  certified,
  modules,
}: SwarmMembership): Promise<string | undefined> {
  if (state.kind === 'locked') return LOCKED;
  const manager = services?.manager.current;
  if (manager !== undefined) return await managerObjection(manager.consensus);
  const mayManage = certified?.role === 'manager' || state.kind === 'error';
  return mayManage && modules.folder.holdsRaft() ? MANAGER_STOPPED : undefined;
}

/** Returns the reason, in Docker's words, why a running manager may only leave by force. */
export async function managerObjection(consensus: Pick<Consensus, 'status'>): Promise<string> {
  const { members, self } = await consensus.status();
  if (members.length <= 1) return `${MANAGER}${LAST_MANAGER}`;
  const others = members.filter(({ member }) => member.raftId !== self.raftId);
  const reachable = others.filter((other) => other.reachable).length;
  if (reachable > members.length / 2) return `${MANAGER}${RESTORE}`;
  return `${MANAGER}Removing this node leaves ${reachable} managers out of ${members.length}. Without a Raft quorum your swarm will be inaccessible. ${RESTORE}`;
}

/** Announces the departure to the managers, stops the services and removes the tasks. */
async function stopAndClear(membership: SwarmMembership, { agent, manager }: SwarmServices): Promise<void> {
  const { modules, stopping } = membership;
  using stack = new DisposableStack();
  stack.defer(() => modules.machine.conditions.clear('LeavingSwarm'));
  await agent.announceAbsence('LeavingSwarm');
  await disconnectContainers(modules);
  await agent.attachments.releaseAll();
  // Say goodbye first: the session may reach the leader through this node's manager, which leaves the Raft group next.
  await agent.membership.session.goodbye('left the swarm');
  await manager.leaveGroup(AbortSignal.timeout(LEAVE_GROUP_MS_MAX)).catch((error: unknown) => {
    modules.log.warn('left the swarm, but the other managers have not removed this one', { err: error });
  });
  await membership.stop();
  await clearTasks(agent.executor, modules, stopping);
}

/** Removes the tasks of a node whose services do not run, because it is locked or damaged. */
async function clearStoppedNode({ opts, modules, state, stopping }: SwarmMembership): Promise<void> {
  // The addresses matter only to other nodes, so tasks can be removed without the settings.
  const { advertiseHost: host = '', peerPort: port = PEER_PORT, dataPathAddr = '' } = settingsOf(state) ?? {};
  const engine = modules.machine.engine.modules;
  const describe = () => describeNode(opts, engine, { peer: { host, port }, dataPathAddr }, undefined);
  await clearTasks(executorOf(opts, { ...modules, describe }), modules, stopping);
}
