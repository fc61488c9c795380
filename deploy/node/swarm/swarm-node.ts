import type { KnownNetworks } from '#agent/api/known-networks.ts';
import { clockOffIn } from '#agent/session/clock-offset.ts';
import { NodeIdentity } from '#agent/session/identity.ts';
import type {
  Addresses,
  InitRequest,
  JoinRequest,
  SourcedRestore,
} from '#manager/api/convert/swarm-requests.ts';
import type { LocalSwarmInfo, OperatorLifecycle, SwarmLifecycle } from '#manager/api/lifecycle.ts';
import { refusalOf } from '#manager/api/manager.ts';
import type { Ownership } from '#proto/http/ownership.ts';
import type { Client } from '#proto/rpc/types.ts';
import type { Absence } from '#proto/types/conditions.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { DaemonOpts } from '../config/flags.ts';
import { interfaceAddresses } from './addresses.ts';
import { watchForOriginal } from './lifecycle/copied-node.ts';
import { followAddresses } from './lifecycle/follow-addresses.ts';
import { localSwarmInfo } from './lifecycle/info.ts';
import { initSwarm, restoreSwarm } from './lifecycle/init.ts';
import { joinSwarm } from './lifecycle/join.ts';
import { leaveSwarm } from './lifecycle/leave.ts';
import { recoverSwarm } from './lifecycle/recover.ts';
import { resumeSwarm } from './lifecycle/restart.ts';
import { settingsOf } from './lifecycle/state.ts';
import { SwarmMembership } from './lifecycle/swarm-membership.ts';
import { unlockSwarm } from './lifecycle/unlock.ts';
import type { LocalManager } from './manager.ts';
import type { SwarmServicesModules } from './swarm-services.ts';
import { SwarmFolder } from './swarm-settings.ts';

export interface SwarmNodeModules extends Omit<SwarmServicesModules, 'identity' | 'folder'> {}

/** This node as a member of a swarm, for the Engine API. Each operation has a file in `lifecycle/`. */
export class SwarmNode implements SwarmLifecycle, OperatorLifecycle, AsyncDisposable {
  readonly #membership: SwarmMembership;

  private constructor(membership: SwarmMembership) {
    this.#membership = membership;
  }

  static async open(opts: DaemonOpts, modules: SwarmNodeModules): Promise<SwarmNode> {
    const folder = new SwarmFolder(opts.dataRoot);
    const identity = await NodeIdentity.open(folder.path);
    const membership = new SwarmMembership(opts, { ...modules, folder, identity });
    void followAddresses(membership, { clock: modules.clock, addresses: interfaceAddresses });
    void watchForOriginal(membership, modules.clock);
    return new SwarmNode(membership);
  }

  /** The manager of this node, if one runs. */
  get manager(): LocalManager | undefined {
    return this.#membership.services?.manager.current;
  }

  /** True if the node's certificate has the role manager, whether or not a manager runs. */
  get isManager(): boolean {
    return this.#membership.certified?.role === 'manager';
  }

  /** Source address of this node's VXLAN packets. */
  get dataPathAddr(): string | undefined {
    return settingsOf(this.#membership.state)?.dataPathAddr;
  }

  /** The managers' answers for the sockets of this node's tasks; undefined while no agent runs. */
  get ownership(): Ownership | undefined {
    return this.#membership.services?.agent.ownership;
  }

  /** Returns the service to which this node sends what it builds for a manager; undefined if it does not know that manager. */
  buildResultsOf(managerId: string): Client<'BuildResults'> | undefined {
    const { managers, dialer } = this.#membership.services?.agent.membership ?? {};
    const manager = managers?.all().find(({ nodeId }) => nodeId === managerId);
    return manager && dialer?.client('BuildResults', manager.addr, 'manager');
  }

  async leaveBalancing(): Promise<void> {
    await this.#membership.services?.agent.leaveBalancing();
  }

  async announceAbsence(absence: Absence): Promise<void> {
    await this.#membership.services?.agent.announceAbsence(absence);
  }

  /** The cluster's networks as far as a worker knows them. */
  readonly networks: KnownNetworks = {
    used: () => [...(this.#membership.services?.agent.assigned().networks.values() ?? [])],
    findAttachable: async (idOrName) => await this.#membership.services?.agent.attachments.find(idOrName),
  };

  info(): LocalSwarmInfo {
    const { state, certified, modules } = this.#membership;
    return localSwarmInfo(
      state,
      certified?.nodeId,
      modules.folder.path,
      clockOffIn(modules.machine.conditions.list()),
    );
  }

  init(request: InitRequest): Promise<NodeId> {
    const isMember = this.#membership.state.kind !== 'inactive';
    if (request.forceNewCluster && isMember) return recoverSwarm(this.#membership, request, request.named);
    return initSwarm(this.#membership, request);
  }

  restore(request: SourcedRestore, backup: AsyncIterable<Uint8Array>): Promise<NodeId> {
    return restoreSwarm(this.#membership, request, backup);
  }

  join(request: JoinRequest): Promise<void> {
    return joinSwarm(this.#membership, request);
  }

  leave(force: boolean): Promise<void> {
    return leaveSwarm(this.#membership, force);
  }

  unlock(key: string): Promise<void> {
    return unlockSwarm(this.#membership, key);
  }

  recover(requested?: Addresses): Promise<NodeId> {
    return recoverSwarm(this.#membership, requested);
  }

  resume(): Promise<void> {
    return resumeSwarm(this.#membership);
  }

  async rotateKey(): Promise<void> {
    const { services } = this.#membership;
    if (services === undefined) throw refusalOf('inactive');
    await services.manager.rotateKey();
  }

  /** Stops the swarm services; tasks and their traffic continue. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.#membership[Symbol.asyncDispose]();
  }
}
