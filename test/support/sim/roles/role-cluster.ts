import type { WantedCertificate } from '#agent/session/renewal.ts';
import { mayBeMember } from '#manager/ca/role.ts';
import { renew } from '#manager/ca/service.ts';
import type { Consensus, Membership } from '#manager/consensus/consensus.ts';
import { MembershipService } from '#manager/consensus/peers/membership-service.ts';
import { Nodes } from '#manager/control/nodes.ts';
import { clusterInfoFor } from '#manager/dispatcher/cluster-info.ts';
import type { ReplicatedStore } from '#manager/store/store.ts';
import { messageOf, ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { Mutex } from '#proto/base/mutex.ts';
import { type Random, randomInt } from '#proto/base/random.ts';
import type { CallInfo, RpcDialer, TlsIdentity } from '#proto/rpc/types.ts';
import type { ClusterId, NodeId } from '#proto/types/ids.ts';
import type { NodeRole } from '#proto/types/states.ts';
import { SimGroup } from '../group/group.ts';
import type { ProcessState, SimManager } from '../group/manager.ts';
import { type RoleDaemon, RoleNode } from './role-node.ts';

const ANSWER_MS_MAX = 30;
/** Probability that the answer of a completed call is lost. */
const LOST_ANSWERS = 0.05;
const SESSION_EVERY_MS_MAX = 60;
const LIMITS = { segmentBytes: 64 * 1024, snapshotEveryEntries: 40, requestTimeoutMs: 3_000 };

export interface RoleClusterOpts {
  /** See RoleNodeModules. */
  readonly comparesRoles: boolean;
}

export interface RoleClusterModules {
  readonly random: Random;
  readonly note: (text: string) => void;
  readonly log: Log;
}

/** A running manager, as others call it. */
interface Callee {
  readonly store: ReplicatedStore;
  readonly consensus: Consensus;
  readonly membership: Membership;
}

/** A simulated cluster: Raft, the store, the leader's role keeper, and the manager switch of each node. */
export class RoleCluster {
  readonly #opts: RoleClusterOpts;
  readonly #modules: RoleClusterModules;
  readonly group: SimGroup;
  readonly nodes: RoleNode[] = [];
  /** The mutex of each manager process. */
  readonly #mutexes = new WeakMap<ReplicatedStore, Mutex>();

  constructor(opts: RoleClusterOpts, modules: RoleClusterModules) {
    this.#opts = opts;
    this.#modules = modules;
    this.group = new SimGroup({ members: 3, limits: LIMITS, leaseReads: false, bug: {} }, modules);
  }

  async form(managers: number, workers: number): Promise<void> {
    const first = this.#make();
    first.role = 'manager';
    await this.group.ended(first.start({ kind: 'bootstrap' }));
    await this.group.until(() => this.group.leader() !== undefined, 'the first manager leads');
    await this.group.ended(this.#admit(first, 'manager'));
    for (let count = 1; count < managers; count += 1) await this.group.ended(this.join('manager'));
    for (let count = 0; count < workers; count += 1) await this.group.ended(this.join('worker'));
  }

  /** A machine becomes a node of this role, as `docker swarm join` does it. */
  async join(role: NodeRole): Promise<void> {
    const node = this.#make();
    node.managers = this.nodes.map(({ raft }) => raft.identity.controlAddr);
    this.#modules.note(`${node.raft.name} joins as ${role}`);
    await this.#admit(node, role);
    node.role = role;
    await node.start('join');
  }

  /** Does what `docker node promote`, `demote` and `rm --force` do; a refusal is recorded. */
  async command(what: NodeRole | 'remove', id: NodeId): Promise<void> {
    const text = `${what} ${id}`;
    try {
      await this.#onLeader((manager) => this.#change(what, id, manager));
      this.#modules.note(text);
    } catch (error) {
      this.#modules.note(`${text}: ${messageOf(error)}`);
    }
  }

  /** Returns true if there is a leader and its store has no node with this id. */
  isForgotten(id: NodeId): boolean {
    const store = this.group.leader()?.life?.store;
    return store !== undefined && store.view().nodes.get(id) === undefined;
  }

  /** Demotes a node that is gone for good, and removes it once that is allowed. */
  async forget(id: NodeId): Promise<void> {
    while (!this.isForgotten(id)) {
      await this.command('worker', id);
      await this.command('remove', id);
    }
  }

  /**
   * Returns true if all managers that this node knows were replaced while it was down, so that it cannot find the
   * cluster.
   */
  isCutOff({ raft, managers }: RoleNode): boolean {
    const known = [
      ...managers,
      ...(raft.life?.raftModules?.consensus.members() ?? []).map(({ controlAddr }) => controlAddr),
    ];
    const own = raft.identity.controlAddr;
    const present = new Set(
      this.group
        .leader()
        ?.life?.raftModules?.consensus.members()
        .map((one) => one.controlAddr),
    );
    return !present.has(own) && !known.some((addr) => addr !== own && present.has(addr));
  }

  /** Returns which node's spec, certificate, vote and manager disagree; undefined if none. */
  disagreement(): string | undefined {
    const life = this.group.leader()?.life;
    if (life?.store === undefined || life.raftModules === undefined) return 'nobody leads';
    const voters = new Set(
      life.raftModules.consensus.members().flatMap((one) => (one.learner ? [] : [one.nodeId])),
    );
    for (const { id, role, daemon } of this.nodes) {
      const row = life.store.view().nodes.get(id);
      const isManager = row?.spec.role === 'manager';
      const says = {
        certificate: role === 'manager',
        issued: row?.role === 'manager',
        status: row?.manager !== undefined,
        vote: voters.has(id),
        runs: daemon?.manager.current !== undefined,
      };
      const other = Object.entries(says).find(([, value]) => value !== isManager);
      if (other !== undefined) return `${id}: spec says manager: ${isManager}, ${other.join(' says ')}`;
    }
    const known = new Set(this.nodes.map(({ id }) => id));
    return [...voters].every((id) => known.has(id)) ? undefined : 'a node that left is a member';
  }

  #make(): RoleNode {
    const { time } = this.group;
    const { random, log } = this.#modules;
    const raft = this.group.make();
    this.group.managers.push(raft);
    const node = new RoleNode(raft, {
      ...{ time, random, log, ...this.#opts },
      dialer: (caller) => this.#dialer(caller),
      issue: (caller) => this.#issue(caller),
    });
    this.nodes.push(node);
    void this.#session(node);
    return node;
  }

  async #admit({ id }: RoleNode, role: NodeRole): Promise<void> {
    const spec = { role, availability: 'active' } as const;
    const status = { state: 'ready' } as const;
    const add = ({ store }: Callee): Promise<number> =>
      store.update({ changes: [{ kind: 'putNode', node: { id, spec, role, status } }] });
    for (;;) {
      try {
        return void (await this.#onLeader(add));
      } catch {
        await this.group.time.sleep(ANSWER_MS_MAX);
      }
    }
  }

  async #change(what: NodeRole | 'remove', id: NodeId, callee: Callee): Promise<void> {
    const { store } = callee;
    const mutex = this.#mutexes.get(store) ?? new Mutex();
    this.#mutexes.set(store, mutex);
    const nodes = new Nodes({ ...callee, mutex });
    if (what === 'remove') return nodes.remove(id, true);
    const node = store.view().nodes.get(id);
    if (node !== undefined) await nodes.update(id, node.version, { ...node.spec, role: what });
  }

  async #issue({ id }: RoleNode): Promise<TlsIdentity> {
    const sign = async (role: NodeRole) => {
      await this.#delay();
      return { certificate: role, keyDigest: '', expiresAtMs: 1 };
    };
    const { certificate } = await this.#onLeader((manager) => renew(id, sign, manager));
    return { certificate, key: '', roots: '' };
  }

  #onLeader<T>(work: (manager: Callee) => Promise<T>): Promise<T> {
    return this.#call(this.group.leader(), work);
  }

  async #call<T>(manager: SimManager | undefined, work: (manager: Callee) => Promise<T>): Promise<T> {
    await this.#delay();
    const answer = await manager?.ask(async ({ store, raftModules }) => {
      if (store === undefined || raftModules === undefined) return undefined;
      const { consensus, membership } = raftModules;
      return { value: await work({ store, consensus, membership }) };
    }, 1);
    if (answer === undefined || this.#modules.random.next() < LOST_ANSWERS)
      throw new ShoalError('UNAVAILABLE', 'no answer');
    return answer.value;
  }

  /** Only the calls that let managers into the Raft group and out of it. */
  #dialer(caller: RoleNode): RpcDialer {
    const client = (_service: string, addr: string) => {
      const manager = this.group.managers.find(({ identity }) => identity.controlAddr === addr);
      const ask = <T>(work: (service: MembershipService, call: CallInfo) => Promise<T>): Promise<T> =>
        this.#call(manager, ({ store, consensus, membership }) => {
          const { id: nodeId, role = 'worker' } = caller;
          if (role !== 'manager') throw new ShoalError('FORBIDDEN', 'only managers may call this');
          const mayManage = (id: NodeId): boolean => mayBeMember(store.view().nodes.get(id));
          const service = new MembershipService({ consensus, membership, mayManage });
          const peer = { nodeId, role, clusterId: 'sim' as ClusterId };
          return work(service, { peer, peerAddr: '', signal: new AbortController().signal });
        });
      return {
        join: (request: Parameters<MembershipService['join']>[0]) =>
          ask((service, call) => service.join(request, call)),
        leave: (request: Parameters<MembershipService['leave']>[0]) =>
          ask((service, call) => service.leave(request, call)),
      };
    };
    return { client } as unknown as RpcDialer;
  }

  /** The node's session: with its own manager if it has one, otherwise with any manager. */
  async #session(node: RoleNode): Promise<void> {
    const { random } = this.#modules;
    let teller: ProcessState | undefined;
    let listener: RoleDaemon | undefined;
    let latest: WantedCertificate | undefined;
    for (;;) {
      await this.group.time.sleep(random.next() * SESSION_EVERY_MS_MAX);
      const { daemon } = node;
      const now = this.#teller(node, teller);
      const view = now?.store?.view();
      if (daemon === undefined || view?.nodes.get(node.id) === undefined) continue;
      const { role, wasIssuedOtherRole, managers } = clusterInfoFor(view, node.id);
      const wanted = { role: role as NodeRole, wasIssuedOtherRole: wasIssuedOtherRole ?? false };
      // A manager sends each change of the role. This loop can miss two in a row, of which only the flag remains.
      const hasChanged = role !== latest?.role || (wasIssuedOtherRole && !latest?.wasIssuedOtherRole);
      latest = wanted;
      if (now === teller && !hasChanged && daemon === listener) continue;
      teller = now;
      listener = daemon;
      if (managers?.length) node.managers = managers.map(({ addr }) => addr ?? '');
      daemon.told(wanted);
    }
  }

  #teller({ raft, id, daemon }: RoleNode, before: ProcessState | undefined): ProcessState | undefined {
    const knows = (life: ProcessState | undefined): boolean =>
      life?.store?.view().nodes.get(id) !== undefined;
    if (daemon?.manager.current !== undefined && knows(raft.life)) return raft.life;
    const others = this.group.managers.flatMap(({ life }) =>
      life !== undefined && knows(life) ? [life] : [],
    );
    if (before !== undefined && others.includes(before)) return before;
    return others[randomInt(this.#modules.random, Math.max(1, others.length))];
  }

  #delay(): Promise<void> {
    return this.group.time.sleep(this.#modules.random.next() * ANSWER_MS_MAX);
  }
}
