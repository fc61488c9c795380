import type { KnownManager } from '#agent/session/managers.ts';
import type { Consensus } from '#manager/consensus/consensus.ts';
import type { LocalManager } from './manager.ts';

type OwnManager = Pick<LocalManager, 'nodeId' | 'addr'> & { readonly consensus: Pick<Consensus, 'members'> };

/**
 * Returns the managers known before the first session: this node's manager with its Raft group, and the addresses given
 * to `join`. A manager that has just joined needs those too, because it learns the group from its log.
 */
export function knownManagers(own: OwnManager | undefined, remoteAddrs: readonly string[]): KnownManager[] {
  const group = own === undefined ? [] : groupOf(own);
  const others = remoteAddrs.filter((given) => !group.some(({ addr }) => addr === given));
  return [...group, ...others.map((addr) => ({ addr }))];
}

function groupOf(own: OwnManager): KnownManager[] {
  const others = own.consensus.members().filter(({ nodeId }) => nodeId !== own.nodeId);
  return [
    { nodeId: own.nodeId, addr: own.addr },
    ...others.map(({ nodeId, controlAddr }) => ({ nodeId, addr: controlAddr })),
  ];
}
