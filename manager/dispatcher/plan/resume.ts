import type { AgentMessageKnown } from '#proto/gen/shoal.ts';
import { revisionKey } from '#proto/types/assignments.ts';
import type { NetworkId, NodeId, SecretOrConfigId, ServiceId } from '#proto/types/ids.ts';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import { managersRun } from '../../store/releases.ts';
import type { StoreView } from '../../store/view.ts';
import type { SentState } from './assignments.ts';
import { ingressSettingsOf } from './ingress/nodes.ts';
import { needsOfNode } from './node-needs.ts';
import type { ChangedRow } from './touched.ts';

/**
 * Decides whether a connecting agent can keep the assignments that it received earlier, from this or another manager. It can
 * if no change has affected its node since. Otherwise the agent receives its complete assignments.
 */
export class Resumptions {
  /** Store version of the latest change for each node, and for the nodes on each network. */
  readonly #changedAt = new Map<NodeId | NetworkId, number>();
  #allChangedAt: number;

  /** Changes up to store version `version` are unknown, so they count as changes for all nodes. */
  constructor(version: number) {
    this.#allChangedAt = version;
  }

  /** Records the changed rows of one log entry; `view` is the store after it. */
  record(view: StoreView, rows: readonly ChangedRow[]): void {
    for (const { scope } of rows) {
      if (scope.kind === 'all') this.#allChangedAt = view.version;
      else this.#changedAt.set(scope.id, view.version);
    }
    if (this.#changedAt.size > 2 * (view.nodes.size + view.networks.size)) this.#forgetRemoved(view);
  }

  /** Returns the state from which the session continues; undefined if the agent must receive everything. */
  of(view: StoreView, nodeId: NodeId, known: AgentMessageKnown): SentState | undefined {
    const sent = sentStateOf(known);
    const isCurrent =
      known.epoch === view.cluster?.epoch &&
      this.#allChangedAt <= sent.version &&
      sent.version <= view.version &&
      // The rows from a manager of the previous release lack the newer fields.
      managersRun(view, SHOAL_VERSION) &&
      // Only ingress nodes may get the keys of certificates.
      sent.isIngressNode === (ingressSettingsOf(view, view.nodes.get(nodeId)) !== undefined) &&
      [nodeId, ...sent.networks].every((id) => (this.#changedAt.get(id) ?? 0) <= sent.version);
    // The node will receive the keys and endpoints of the networks that it claims, so check its claim against the store.
    return isCurrent && sent.networks.isSubsetOf(needsOfNode(view, nodeId).networks) ? sent : undefined;
  }

  /**
   * Forgets removed nodes and networks. This is safe for a network: the removal of its containers was recorded for their
   * nodes.
   */
  #forgetRemoved({ nodes, networks }: StoreView): void {
    for (const id of this.#changedAt.keys())
      if ((nodes.get(id as NodeId) ?? networks.get(id as NetworkId)) === undefined)
        this.#changedAt.delete(id);
  }
}

function sentStateOf({ version, networks, revisions, files, isIngressNode }: AgentMessageKnown): SentState {
  const keys = revisions.map(({ serviceId, specVersion }) => ({
    serviceId: serviceId as ServiceId,
    specVersion,
  }));
  return {
    version,
    isIngressNode,
    networks: new Set(networks as NetworkId[]),
    revisions: new Map(keys.map((key) => [revisionKey(key.serviceId, key.specVersion), key])),
    secretsAndConfigs: new Set(files as SecretOrConfigId[]),
  };
}
