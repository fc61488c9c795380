import type { Clock } from '#proto/base/clock.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { parseCidrAddress } from '#proto/base/ip.ts';
import type { Mutex } from '#proto/base/mutex.ts';
import { type AttachmentId, attachmentId, type NodeId } from '#proto/types/ids.ts';
import type { ContainerAttachment, Network } from '#proto/types/objects.ts';
import { ipv4AddressFor } from '../allocator/dual-stack.ts';
import { allocatedSubnet, noFreeAddress } from '../allocator/networks.ts';
import { isOverlay } from '../orchestrator/endpoints.ts';
import type { Store, StoreView } from '../store/view.ts';
import { findNetwork } from './lookup.ts';

export interface AttachmentsModules {
  readonly store: Pick<Store, 'view' | 'update' | 'subscribe'>;
  readonly mutex: Mutex;
  readonly clock: Pick<Clock, 'timer'>;
}

/** A node's request to attach one of its containers. */
export interface AttachmentRequest {
  /** Name, id or start of the id. */
  readonly network: string;
  readonly nodeId: NodeId;
  readonly containerId: string;
  readonly names: readonly string[];
  /** IPv4 or IPv6 address that the container must get; empty for any free one. */
  readonly address: string;
  /** For the follower of a database's log: its volume. */
  readonly followedVolume?: string;
}

/** An attachment with the name of its network. */
export interface AllocatedAttachment {
  readonly networkId: string;
  readonly networkName: string;
  /** CIDR. */
  readonly address: string;
}

/** A node has mesh addresses for 255 containers; each can be on several networks. */
const PER_NODE_MAX = 2_000;
/** The leader allocates an address within milliseconds. */
const ALLOCATION_MS_MAX = 5_000;

/** Attaches containers outside services to attachable networks. */
export class Attachments {
  readonly #modules: AttachmentsModules;

  constructor(modules: AttachmentsModules) {
    this.#modules = modules;
  }

  /**
   * Resolves when the container has an address. A repeated request returns the same one. Throws NOT_FOUND, or FORBIDDEN
   * if the network is not attachable or the requested address is in use.
   */
  async attach(request: AttachmentRequest): Promise<AllocatedAttachment> {
    const { store, mutex } = this.#modules;
    const network = await mutex.run(async () => {
      const view = store.view();
      const found = (request.followedVolume ? findFollowed : findAttachable)(view, request);
      const address = request.address.includes(':')
        ? ipv4AddressFor(found, request.address)
        : request.address;
      checkRequestedAddress(found, address);
      const attachment = attachmentOf(view, found, { ...request, address });
      await store.update({ changes: [{ kind: 'putAttachment', attachment }] });
      return found;
    });
    const address = await this.#allocated(attachmentId(request.containerId, network.id));
    if (address === undefined)
      throw new ShoalError(
        request.address === '' ? 'RESOURCE_EXHAUSTED' : 'FORBIDDEN',
        request.address === '' ? noFreeAddress(network) : 'Address already in use',
      );
    return { networkId: network.id, networkName: network.spec.name, address };
  }

  /** Deletes attachments of a node. Missing ones and those of other nodes are ignored. */
  async detach(nodeId: NodeId, ids: readonly AttachmentId[]): Promise<void> {
    const { store } = this.#modules;
    const own = ids.filter((id) => store.view().attachments.get(id)?.nodeId === nodeId);
    if (own.length === 0) return;
    await store.update({ changes: own.map((id) => ({ kind: 'delete', table: 'attachment', id })) });
  }

  /** Resolves with the address when the allocator has chosen it, or with undefined when it has deleted the attachment. */
  async #allocated(id: AttachmentId): Promise<string | undefined> {
    const { store, clock } = this.#modules;
    const settled = Promise.withResolvers<string | undefined>();
    const check = (): void => {
      const attachment = store.view().attachments.get(id);
      if (attachment === undefined || attachment.address !== undefined) settled.resolve(attachment?.address);
    };
    using stack = new DisposableStack();
    stack.defer(store.subscribe(({ events }) => events.some((event) => event.id === id) && check()));
    stack.defer(clock.timer(ALLOCATION_MS_MAX, () => settled.reject(notAllocated())));
    check();
    return await settled.promise;
  }
}

/** Throws FORBIDDEN with Docker's message if containers outside services may not join the network. */
function findAttachable(view: StoreView, { network: ref }: AttachmentRequest): Network {
  const network = findNetwork(view, ref);
  if (network.spec.attachable && isOverlay(network)) return network;
  if (network.spec.attachable)
    throw new ShoalError(
      'NOT_IMPLEMENTED',
      `Could not attach to network ${ref}: only services can use a network of the swarm with the driver ${network.spec.driver}`,
    );
  const reason = `rpc error: code = PermissionDenied desc = network ${network.spec.name} not manually attachable`;
  throw new ShoalError('FORBIDDEN', `Could not attach to network ${ref}: ${reason}`);
}

/** Throws FORBIDDEN unless the node follows the volume's log, and the database's server is on the network. */
function findFollowed(
  view: StoreView,
  { network: ref, nodeId, followedVolume = '' }: AttachmentRequest,
): Network {
  const [network, log] = [findNetwork(view, ref), view.volumes.get(followedVolume)?.log];
  const tasks = log?.chain?.nodeId === nodeId ? view.tasks.byService(log.serviceId) : [];
  if (
    isOverlay(network) &&
    tasks.some((task) => task.networks.some(({ networkId }) => networkId === network.id))
  )
    return network;
  throw new ShoalError(
    'FORBIDDEN',
    `node ${nodeId} does not follow a database of volume ${followedVolume} on network ${network.spec.name}`,
  );
}

function checkRequestedAddress(network: Network, text: string): void {
  if (text === '') return;
  const address = parseCidrAddress(text);
  const subnet = allocatedSubnet(network);
  const isInside = address !== undefined && subnet && address > subnet.first && address < subnet.last;
  if (!isInside) throw invalid(`no configured subnet contains IP address ${text}`);
}

/** Returns the row to store. An existing attachment keeps its address unless another one is requested. */
function attachmentOf(
  view: StoreView,
  network: Network,
  { nodeId, containerId, names, address: requestedAddress, followedVolume }: AttachmentRequest,
): Omit<ContainerAttachment, 'version' | 'createdAtMs' | 'updatedAtMs'> {
  const id = attachmentId(containerId, network.id);
  const known = view.attachments.get(id);
  if (known === undefined) refuseTooMany(view, nodeId);
  else if (known.nodeId !== nodeId)
    throw new ShoalError('FORBIDDEN', `container ${containerId} belongs to another node`);
  const address = known?.address;
  const serviceId = followedVolume ? view.volumes.get(followedVolume)?.log?.serviceId : undefined;
  const isKept = address !== undefined && ['', address.split('/')[0]].includes(requestedAddress);
  return {
    id,
    networkId: network.id,
    nodeId,
    names,
    ...(requestedAddress === '' ? {} : { requestedAddress }),
    ...(isKept ? { address } : {}),
    ...(serviceId && { serviceId }),
  };
}

function refuseTooMany(view: StoreView, nodeId: NodeId): void {
  const count = view.attachments.byNode(nodeId).length;
  if (count >= PER_NODE_MAX)
    throw new ShoalError(
      'RESOURCE_EXHAUSTED',
      `node ${nodeId} has ${count} containers on attachable networks, the maximum: remove some`,
    );
}

function notAllocated(): ShoalError {
  return new ShoalError('UNAVAILABLE', 'the managers did not allocate an address in time: try again');
}
