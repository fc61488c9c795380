import { type AssignedTask, type RevisionKey, revisionKey } from '#proto/types/assignments.ts';
import type { NetworkId, NodeId, SecretOrConfigId } from '#proto/types/ids.ts';
import { isTerminal } from '#proto/types/states.ts';
import type { StoreView } from '../../store/view.ts';
import { assignedTask, isAssigned, networksOfNode, secretAndConfigIdsOf } from './rows.ts';

/** The networks, revisions, secrets and configs that a node's containers need. An ended task needs only its revision. */
export interface NodeNeeds {
  readonly networks: ReadonlySet<NetworkId>;
  readonly revisions: ReadonlyMap<string, RevisionKey>;
  readonly secretsAndConfigs: ReadonlySet<SecretOrConfigId>;
}

export const NO_NEEDS: NodeNeeds = {
  networks: new Set(),
  revisions: new Map(),
  secretsAndConfigs: new Set(),
};

/** Returns what all containers of a node use. Decodes all its tasks. */
export function needsOfNode(view: StoreView, nodeId: NodeId): NodeNeeds {
  return needsWith(view, nodeId, NO_NEEDS, view.tasks.byNode(nodeId).filter(isAssigned).map(assignedTask));
}

/** Returns `needs` extended by the needs of `tasks` and of the node's containers outside services. */
export function needsWith(
  view: StoreView,
  nodeId: NodeId,
  needs: NodeNeeds,
  tasks: readonly AssignedTask[],
): NodeNeeds {
  const active = tasks.filter(({ state }) => !isTerminal(state));
  return {
    networks: needs.networks.union(networksOfNode(view, nodeId, active)),
    revisions: withRevisionsOf(tasks, needs.revisions),
    secretsAndConfigs: needs.secretsAndConfigs.union(
      secretAndConfigIdsOf(view, withRevisionsOf(active).values()),
    ),
  };
}

function withRevisionsOf(tasks: readonly AssignedTask[], known = NO_NEEDS.revisions): NodeNeeds['revisions'] {
  const revisions = new Map(known);
  for (const { serviceId, specVersion } of tasks)
    revisions.set(revisionKey(serviceId, specVersion), { serviceId, specVersion });
  return revisions;
}
