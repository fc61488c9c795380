import type { Clock } from '#proto/base/clock.ts';
import { Coalescer } from '#proto/base/coalescer.ts';
import { codeOf, type FailureCode, messageOf, ShoalError } from '#proto/base/errors.ts';
import { withoutPrefixLength } from '#proto/base/ip.ts';
import type { Log } from '#proto/base/log.ts';
import { assignedNetwork } from '#proto/convert/assignments.ts';
import type { AttachReply } from '#proto/gen/shoal.ts';
import type { NetworkInfo, NodeAssignments } from '#proto/types/assignments.ts';
import { type AttachmentId, attachmentId, type NetworkId, parseAttachmentId } from '#proto/types/ids.ts';
import { requiresTunnel } from '#proto/types/wireguard.ts';
import type { AttachableNetworks, ClusterAttachment, ClusterNetworkRequest } from '../core/engine.ts';
import type { AttachedContainer } from '../core/networks/network-membership.ts';
import { ipv4For } from '../net/plan/ipv6.ts';
import { NOTHING_ASSIGNED, ownAttachments } from './assigned.ts';
import { type ManagerCall, type ManagerCallsModules, managerCalls } from './manager-calls.ts';

export interface ContainerAttachmentsModules extends ManagerCallsModules {
  readonly clock: Clock;
  readonly log: Log;
}

/** Other managers are asked until this time has passed. */
const ASK_AGAIN_MS_MAX = 3_000;
const ASK_AGAIN_AFTER_MS = 100;
/** Timeout for the assignments that contain the network. They normally follow the manager's reply within milliseconds. */
const ARRIVAL_MS_MAX = 10_000;
/** How long `release` waits for the managers to free the address, so that the network can be removed right afterwards. */
const RELEASE_MS_MAX = 2_000;
/** How long a container waits for the switch to WireGuard that its encrypted network has begun. */
const TUNNEL_MS_MAX = 45_000;
const RETRY_MS = 5_000;
const FIND_MS_MAX = 2_000;

/** Failures after which another manager may answer. */
const TEMPORARY: readonly FailureCode[] = ['UNAVAILABLE', 'DEADLINE_EXCEEDED', 'NOT_MANAGER', 'CANCELLED'];

/**
 * Attaches containers outside services to the cluster's networks through the managers. After every change, reconciles the
 * managers' attachments with the running containers, so that a crash on either side leaks no address.
 */
export class ContainerAttachments implements AttachableNetworks, Disposable {
  readonly #modules: ContainerAttachmentsModules;
  readonly #call: ManagerCall<'Attachments'>;
  /** The attachments in use. */
  readonly #used: Map<AttachmentId, AttachedContainer>;
  /** Containers for which a request is under way; their attachments may appear at any time. */
  readonly #joining = new Set<string>();
  readonly #reconciler = new Coalescer(() => this.#reconcile());
  readonly #listeners = new Set<() => void>();
  readonly #stopping = new AbortController();
  #assigned: NodeAssignments = NOTHING_ASSIGNED;
  #cancelRetry: () => void = () => undefined;

  /** `running`: the containers that an earlier daemon has attached. */
  constructor(running: readonly AttachedContainer[], modules: ContainerAttachmentsModules) {
    this.#modules = { ...modules, log: modules.log.child('attachments') };
    this.#call = managerCalls('Attachments', modules);
    this.#used = new Map(running.map((container) => [idOf(container), container]));
  }

  async attach(request: ClusterNetworkRequest): Promise<ClusterAttachment> {
    this.#joining.add(request.containerId);
    try {
      const { networkId, networkName, address } = this.#known(request) ?? (await this.#ask(request));
      const id = attachmentId(request.containerId, networkId);
      await this.#until(() => this.#addressOf(id) === address, ARRIVAL_MS_MAX);
      if (this.#addressOf(id) !== address)
        throw unreachable(request.network, 'the managers have not sent the network to this node in time');
      await this.#awaitTunnel(networkId, networkName);
      this.#used.set(id, { networkId, request, address });
      return {
        networkId,
        networkName,
        address: withoutPrefixLength(address),
        aliases: request.aliases,
      };
    } finally {
      this.#joining.delete(request.containerId);
      this.#maybeReconcile();
    }
  }

  async release(containerId: string, networkId?: string): Promise<void> {
    const left = [...this.#used.keys()].filter((id) => {
      const pair = parseAttachmentId(id);
      return pair.containerId === containerId && (networkId === undefined || pair.networkId === networkId);
    });
    if (left.length === 0) return;
    for (const id of left) this.#used.delete(id);
    void this.#reconciler.run();
    await this.#until(() => left.every((id) => this.#addressOf(id) === undefined), RELEASE_MS_MAX);
  }

  /** Gives back the addresses of all containers, because this node leaves the cluster. */
  async releaseAll(): Promise<void> {
    const containers = new Set([...this.#used.values()].map(({ request }) => request.containerId));
    await Promise.all([...containers].map((id) => this.release(id)));
  }

  /** Returns an attachable network; undefined if there is none, or no manager answers soon. */
  async find(network: string): Promise<NetworkInfo | undefined> {
    const call = this.#call(this.#stopping.signal, async (managers, { signal }) => {
      const reply = await managers.find({ network }, { signal, timeoutMs: FIND_MS_MAX });
      return reply.network ? assignedNetwork.fromWire(reply.network) : undefined;
    });
    return await call.catch(() => undefined);
  }

  /** Call this with the node's assignments after every change. */
  update(assigned: NodeAssignments): void {
    this.#assigned = assigned;
    for (const changed of [...this.#listeners]) changed();
    this.#maybeReconcile();
  }

  [Symbol.dispose](): void {
    this.#stopping.abort(new ShoalError('UNAVAILABLE', 'this node is stopping or leaves the swarm'));
    this.#cancelRetry();
    for (const changed of [...this.#listeners]) changed();
  }

  /** Throws UNAVAILABLE if the network is encrypted and WireGuard is not on in time. */
  async #awaitTunnel(networkId: string, name: string): Promise<void> {
    const isUsable = (): boolean =>
      !this.#assigned.networks.get(networkId as NetworkId)?.encryption ||
      requiresTunnel(this.#assigned.self.wireguard);
    await this.#until(isUsable, TUNNEL_MS_MAX);
    if (isUsable()) return;
    throw new ShoalError(
      'UNAVAILABLE',
      `Could not attach to network ${name}: it is encrypted, and WireGuard is not on yet: see "shoal cluster tunnels"`,
    );
  }

  /** Returns the address that the managers have for an attachment of this node, if the node also knows its network. */
  #addressOf(id: AttachmentId): string | undefined {
    const [network] = this.#assigned.endpoints.get(id)?.networks ?? [];
    return network && this.#assigned.networks.has(network.networkId) ? network.addresses[0] : undefined;
  }

  /**
   * Returns the existing attachment of a container that restarts before the managers have released its address. Needs no
   * manager.
   */
  #known({ network, containerId, names, aliases, address }: ClusterNetworkRequest): AttachReply | undefined {
    const wanted = JSON.stringify(allNames({ names, aliases }));
    for (const endpoint of ownAttachments(this.#assigned)) {
      const [on] = endpoint.networks;
      const info = on && this.#assigned.networks.get(on.networkId);
      const [found = ''] = on?.addresses ?? [];
      const isSame =
        endpoint.taskId.startsWith(`${containerId}/`) &&
        (info?.name === network || info?.id === network) &&
        JSON.stringify(endpoint.names) === wanted;
      if (
        info === undefined ||
        !isSame ||
        (address !== undefined && withoutPrefixLength(found) !== ipv4For(info, address))
      )
        continue;
      return { networkId: info.id, networkName: info.name, address: found };
    }
    return undefined;
  }

  /** Asks managers for an address until one answers or the time has passed. */
  async #ask(request: ClusterNetworkRequest): Promise<AttachReply> {
    const { network, containerId, address = '', followedVolume = '' } = request;
    const { clock } = this.#modules;
    const untilMs = clock.monotonicMs() + ASK_AGAIN_MS_MAX;
    for (;;) {
      try {
        return await this.#call(this.#stopping.signal, (managers, opts) =>
          managers.attach({ network, containerId, names: allNames(request), address, followedVolume }, opts),
        );
      } catch (error) {
        if (!TEMPORARY.includes(codeOf(error))) throw error;
        if (this.#stopping.signal.aborted || clock.monotonicMs() >= untilMs)
          throw unreachable(network, messageOf(error));
        await clock.sleep(ASK_AGAIN_AFTER_MS);
      }
    }
  }

  #maybeReconcile(): void {
    if (this.#stopping.signal.aborted || this.#unused().length + this.#missing().length === 0) return;
    void this.#reconciler.run();
  }

  /** Returns the attachments that the managers have and no container uses. */
  #unused(): AttachmentId[] {
    const ids = ownAttachments(this.#assigned).map(({ taskId }) => taskId as AttachmentId);
    return ids.filter((id) => !this.#used.has(id) && !this.#joining.has(parseAttachmentId(id).containerId));
  }

  /** Returns the running containers whose attachments the managers lack, for example after a restored backup. */
  #missing(): AttachedContainer[] {
    if (this.#assigned.version === 0) return [];
    return [...this.#used.values()].filter(
      (container) =>
        !this.#assigned.endpoints.has(idOf(container)) && !this.#joining.has(container.request.containerId),
    );
  }

  async #reconcile(): Promise<void> {
    this.#cancelRetry();
    const unused = this.#unused();
    try {
      if (unused.length > 0) {
        await this.#call(this.#stopping.signal, (managers, opts) => managers.detach({ ids: unused }, opts));
        await this.#until(() => unused.every((id) => !this.#assigned.endpoints.has(id)), RELEASE_MS_MAX);
      }
      for (const container of this.#missing()) await this.#restore(container);
    } catch (err) {
      if (this.#stopping.signal.aborted) return;
      this.#modules.log.warn('cannot tell the managers which containers are on networks, retrying', { err });
      this.#cancelRetry = this.#modules.clock.timer(RETRY_MS, () => this.#maybeReconcile());
    }
  }

  /** Attaches a running container again, with the address it has. */
  async #restore(container: AttachedContainer): Promise<void> {
    const { networkId, request, address } = container;
    const id = idOf(container);
    try {
      await this.#ask({ ...request, network: networkId, address: withoutPrefixLength(address) });
      await this.#until(() => this.#assigned.endpoints.has(id), ARRIVAL_MS_MAX);
    } catch (err) {
      if (TEMPORARY.includes(codeOf(err))) throw err;
      this.#used.delete(id);
      this.#modules.log.error('the managers refuse the address of a running container: restart it', {
        ...{ container: request.containerId, network: networkId, address, err },
      });
    }
  }

  /** Resolves when `reached` returns true after a change of the assignments, or after `ms`. */
  async #until(reached: () => boolean, ms: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const check = (): void => {
      if (reached() || this.#stopping.signal.aborted) resolve();
    };
    const cancel = this.#modules.clock.timer(ms, resolve);
    this.#listeners.add(check);
    check();
    await promise;
    this.#listeners.delete(check);
    cancel();
  }
}

function idOf({ networkId, request }: AttachedContainer): AttachmentId {
  return attachmentId(request.containerId, networkId);
}

function allNames({ names, aliases }: Pick<ClusterNetworkRequest, 'names' | 'aliases'>): string[] {
  return [...new Set([...names, ...aliases])];
}

function unreachable(network: string, reason: string): ShoalError {
  const message = `Could not attach to network ${network}: the managers gave no address: ${reason}`;
  return new ShoalError('UNAVAILABLE', message);
}
