import { codeOf, refused, ShoalError } from '#proto/base/errors.ts';
import type { Mutex } from '#proto/base/mutex.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import type { NodeReboot } from '#proto/types/reboot.ts';
import { checkSettings } from '#proto/types/settings/check.ts';
import { NODE_SETTINGS } from '#proto/types/settings/table.ts';
import type { NodeSpec } from '#proto/types/specs.ts';
import type { Consensus, Member, Membership } from '../consensus/consensus.ts';
import { withReboots } from '../orchestrator/nodes/reboot.ts';
import { retryOutOfSequence } from '../store/retry.ts';
import type { Store, StoreView } from '../store/view.ts';
import { findNode } from './lookup.ts';

export interface NodesModules {
  readonly store: Pick<Store, 'view' | 'update'>;
  readonly consensus: Pick<Consensus, 'members' | 'status' | 'leadership'>;
  readonly membership: Pick<Membership, 'removeMember' | 'transferLeadership'>;
  readonly mutex: Mutex;
}

/**
 * Updates and removes nodes. A role change is only recorded in the node's spec; the leader's role controller carries it
 * out.
 */
export class Nodes {
  readonly #modules: NodesModules;

  constructor(modules: NodesModules) {
    this.#modules = modules;
  }

  /**
   * Throws OUT_OF_SEQUENCE if the spec has changed since `version`; other changes of the node do not matter. Throws
   * FAILED_PRECONDITION for a demotion that would lose the quorum, and INVALID_ARGUMENT for an invalid setting.
   */
  update(ref: string, version: number, spec: NodeSpec): Promise<void> {
    return this.#modules.mutex.run(() => retryOutOfSequence(() => this.#setSpec(ref, version, spec)));
  }

  /** Makes nodes active in one transaction. One after the other, the first would get all waiting tasks. */
  activate(refs: readonly string[]): Promise<void> {
    const { store } = this.#modules;
    return retryOutOfSequence(async () => {
      const nodes = refs.map((ref) => findNode(store.view(), ref));
      if (nodes.length === 0) return;
      await store.update({
        expects: nodes.map(({ id, version }) => ({ table: 'node', id, version })),
        changes: nodes.map(({ id, spec }) => ({
          kind: 'setNodeSpec',
          nodeId: id,
          spec: withoutEndedDrain(spec, { ...spec, availability: 'active' }),
        })),
      });
    });
  }

  /** Queues the reboots of nodes; manager/leader/node-keeper.ts carries them out. Forgets earlier failures. */
  reboot(ids: readonly NodeId[], isForced: boolean, nowMs: number): Promise<void> {
    return this.#changeReboots((node) => {
      const kept = node.reboot?.step === 'failed' ? undefined : node.reboot;
      if (!ids.includes(node.id)) return kept;
      const queued = { step: 'queued', sinceMs: nowMs, bootId: node.description?.bootId ?? '' } as const;
      return { ...(kept ?? queued), ...(isForced && { isForced }) };
    });
  }

  /** A machine that was told to reboot cannot be held back, so its node stays planned as absent. */
  cancelReboots(): Promise<void> {
    return this.#changeReboots(({ reboot }) => (reboot?.step === 'restarting' ? reboot : undefined));
  }

  #changeReboots(rebootOf: (node: Node) => NodeReboot | undefined): Promise<void> {
    const { store } = this.#modules;
    return retryOutOfSequence(async () => {
      const all = [...store.view().nodes.all()].map((node) => [node, rebootOf(node)] as const);
      const changed = all.filter(([node, reboot]) => reboot !== node.reboot);
      if (changed.length > 0) await store.update(withReboots(changed));
    });
  }

  async #setSpec(ref: string, version: number, spec: NodeSpec): Promise<void> {
    const { store } = this.#modules;
    const node = findNode(store.view(), ref);
    const { id: nodeId, specVersion = node.version } = node;
    if (version < specVersion || node.version < version)
      throw new ShoalError('OUT_OF_SEQUENCE', 'update out of sequence');
    checkSettings('node', spec.labels, node.spec.labels);
    if (node.spec.role === 'manager' && spec.role === 'worker') await this.#checkDemotion(node);
    await store.update({
      expects: [{ table: 'node', id: nodeId, version: node.version }],
      changes: [{ kind: 'setNodeSpec', nodeId, spec: withoutEndedDrain(node.spec, spec) }],
    });
  }

  /**
   * Removes a node; its certificate is refused from then on. Throws FAILED_PRECONDITION for a manager and, without
   * `force`, for a node that is not down or has the data of a volume.
   */
  remove(ref: string, force: boolean): Promise<void> {
    return this.#modules.mutex.run(() => retryOutOfSequence(() => this.#remove(ref, force)));
  }

  async #remove(ref: string, force: boolean): Promise<void> {
    const { store, consensus } = this.#modules;
    const node = findNode(store.view(), ref);
    const { id, spec, status } = node;
    const member = consensus.members().find(({ nodeId }) => nodeId === id);
    if (spec.role === 'manager' && member !== undefined)
      throw refused(
        `node ${titleOf(node)} is a cluster manager and is a member of the raft cluster. It must be demoted to worker before removal: docker node demote ${nameOf(node)}`,
      );
    if (!force && status.state === 'ready')
      throw refused(
        `node ${titleOf(node)} is not down and can't be removed: run 'docker swarm leave' on it first, or remove it with --force`,
      );
    if (!force) refuseWithData(store.view(), node);
    if (member !== undefined) await this.#finishDemotion(member);
    await store.update({
      expects: [{ table: 'node', id, version: findNode(store.view(), id).version }],
      changes: [{ kind: 'delete', table: 'node', id }],
    });
  }

  /**
   * Removes a demoted manager from the Raft group. This must precede the removal of its node: afterwards the other managers
   * would refuse its request to leave, and could lose their quorum when it stops. Throws FAILED_PRECONDITION if removing the
   * member would itself lose the quorum.
   */
  async #finishDemotion({ nodeId, raftId }: Member): Promise<void> {
    const { consensus, membership } = this.#modules;
    if (consensus.leadership().leader?.nodeId === nodeId) {
      await membership.transferLeadership();
      throw new ShoalError(
        'UNAVAILABLE',
        'leadership was transferred first: repeat the request on the new leader',
      );
    }
    await membership.removeMember(raftId).catch((error: unknown) => {
      if (codeOf(error) !== 'NOT_FOUND') throw error;
    });
  }

  /** Refuses a demotion that leaves no manager or no quorum. Managers with a pending demotion count as workers. */
  async #checkDemotion(node: Node): Promise<void> {
    const { store, consensus } = this.#modules;
    const managers = wantedManagers(store.view());
    if (managers.every(({ id }) => id === node.id))
      throw refused('attempting to demote the last manager of the swarm');
    const { members } = await consensus.status();
    // The node is not in the Raft group yet, or was down since its promotion: the quorum does not depend on it.
    if (!members.some(({ member }) => member.nodeId === node.id)) return;
    const staying = new Set(managers.map(({ id }) => id).filter((id) => id !== node.id));
    const voters = members.filter(({ member }) => !member.learner && staying.has(member.nodeId));
    const reachable = voters.filter(({ reachable }) => reachable);
    if (reachable.length <= voters.length / 2)
      throw refused("can't remove member from the raft: this would result in a loss of quorum");
  }
}

/** Limit on the volumes that an error message lists. */
const NAMES_MAX = 5;

function refuseWithData({ volumes }: StoreView, node: Node): void {
  const held = volumes.byNode(node.id).filter(({ data }) => data?.nodeId === node.id && data.state !== 'new');
  if (held.length === 0) return;
  const names = held.slice(0, NAMES_MAX).map(({ id }) => id);
  const more = held.length > NAMES_MAX ? ` and ${held.length - NAMES_MAX} more` : '';
  throw refused(
    `node ${titleOf(node)} has the data of volume ${names.join(', ')}${more}: bring it back and drain it, replace the data as "shoal volume ls" advises, or remove the node with --force and give up its data`,
  );
}

function nameOf({ id, spec, description }: Node): string {
  return spec.name || description?.hostname || id;
}

/** Returns the node's name and id, because names need not be unique. */
function titleOf(node: Node): string {
  const name = nameOf(node);
  return name === node.id ? name : `${name} (${node.id})`;
}

function wantedManagers(view: StoreView): Node[] {
  return [...view.nodes.managers.all()].filter(({ spec }) => spec.role === 'manager');
}

/** The label that tells how a node is drained ends with the drain, also if a Docker client ends it. */
function withoutEndedDrain(before: NodeSpec, after: NodeSpec): NodeSpec {
  const { [NODE_SETTINGS.keepsTasks.label]: value, ...labels } = after.labels ?? {};
  const hasEnded = before.availability === 'drain' && after.availability !== 'drain';
  return hasEnded && value !== undefined ? { ...after, labels } : after;
}
