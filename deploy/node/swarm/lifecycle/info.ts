import type { LocalSwarmInfo } from '#manager/api/lifecycle.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { type SwarmState, settingsOf } from './state.ts';

/** Returns the swarm fields of GET /info that this node knows without asking a manager. */
export function localSwarmInfo(
  state: SwarmState,
  nodeId: NodeId | undefined,
  folder: string,
  clockOff?: string,
): LocalSwarmInfo {
  const settings = settingsOf(state);
  const managers = state.kind === 'active' ? state.services.agent.membership.managers.all() : [];
  return {
    ...reportedState(state, folder, clockOff),
    ...(nodeId === undefined ? {} : { nodeId }),
    ...(settings === undefined ? {} : { nodeAddr: settings.advertiseHost }),
    managers: managers.flatMap(({ nodeId: id, addr }) => (id === undefined ? [] : [{ nodeId: id, addr }])),
  };
}

/** A node that the managers refuse, for example after its removal, is shown as `error` while its services run. */
function reportedState(
  state: SwarmState,
  folder: string,
  clockOff: string | undefined,
): Pick<LocalSwarmInfo, 'state' | 'error'> {
  if (state.kind === 'error') return { state: 'error', error: state.error };
  if (state.kind !== 'active') return { state: state.kind };
  const { agent, manager } = state.services;
  const { refusal, manager: connected } = agent.membership.session.status();
  if (clockOff !== undefined && connected === undefined)
    return {
      state: 'error',
      error: `no connection to a manager: ${clockOff}. The node then returns by itself`,
    };
  if (refusal !== undefined) return { state: 'error', error: refusedText(refusal) };
  if (
    agent.membership.managers.all().length === 0 &&
    manager.current === undefined &&
    manager.failure === undefined
  )
    return { state: 'error', error: noManagersText(folder) };
  return { state: 'active', ...(manager.failure !== undefined && { error: manager.failure }) };
}

function noManagersText(folder: string): string {
  return `no manager is known: ${folder}/managers.json is missing or damaged. Copy it from another node and restart the daemon, or run "docker swarm leave --force" and join again`;
}

function refusedText(refusal: string): string {
  return `the managers refuse this node: ${refusal}. To join again: "docker swarm leave --force", then "docker swarm join"`;
}
