import type {
  EndpointId,
  EndpointInfo,
  IngressFile,
  NetworkPeer,
  ServiceInfo,
} from '#proto/types/assignments.ts';
import { isAttachmentId, type NetworkId, type NodeId, type ServiceId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import type { StoreView } from '../../store/view.ts';
import { ingressFile, ingressFileKeys } from './ingress/files.ts';
import { followerReachOf, routePortsOfPeer } from './reach.ts';
import {
  attachedEndpoint,
  endpointInfo,
  isPublished,
  networkPeerOf,
  networksOfService,
  serviceInfo,
} from './rows.ts';
import type { ChangedRow } from './touched.ts';

/**
 * A row and its receivers: a node needs the row if it is on at least one network of every list in `needs`. If `needs` is
 * empty, all nodes need the row.
 */
interface SharedRow<Row> {
  readonly row: Row;
  readonly needs: readonly (readonly NetworkId[])[];
}

/**
 * The peers, services, endpoints and ingress files of the whole cluster. Hundreds of nodes get the same row, so each row is computed and
 * encoded only once per change. The simulation tests check that the rows that nodes received match the store.
 */
export class DataPlaneRows {
  readonly peers = new SharedTable(sharedPeer);
  readonly services = new SharedTable(sharedService);
  readonly endpoints = new SharedTable(sharedEndpoint);
  readonly ingressFiles = new SharedTable(sharedIngressFile);
  /** The store version that the rows reflect. */
  version: number;

  constructor(view: StoreView) {
    this.version = view.version;
    for (const { id } of view.nodes.peers.all()) this.peers.update(view, id);
    for (const { id } of view.attachments.all()) this.endpoints.update(view, id);
    for (const key of new Set(ingressFileKeys(view))) this.ingressFiles.update(view, key);
    for (const service of view.services.all()) {
      this.services.update(view, service.id);
      if (isPublished(service) || networksOfService(service).size > 0)
        for (const { task } of view.tasks.lazyByService(service.id)) this.endpoints.update(view, task.id);
    }
  }

  /** Applies the changed rows of one log entry; `view` is the store after it. */
  update(view: StoreView, rows: readonly ChangedRow[]): void {
    this.version = view.version;
    for (const { topic, id } of rows)
      if (topic === 'peers' || topic === 'services' || topic === 'endpoints' || topic === 'ingressFiles')
        this[topic].update(view, id as never);
  }
}

/** Rows of one kind, indexed by the networks that decide which nodes need them. */
export class SharedTable<Id, Row> {
  readonly #compute: (view: StoreView, id: Id) => SharedRow<Row> | undefined;
  readonly #rows = new Map<Id, SharedRow<Row>>();
  readonly #ids = new Map<NetworkId | 'all', Set<Id>>();

  constructor(compute: (view: StoreView, id: Id) => SharedRow<Row> | undefined) {
    this.#compute = compute;
  }

  /** Returns the row if a node on these networks needs it. */
  get(id: Id, networks: ReadonlySet<NetworkId>): Row | undefined {
    const shared = this.#rows.get(id);
    return shared?.needs.every((list) => list.some((each) => networks.has(each))) ? shared.row : undefined;
  }

  /**
   * Returns the ids of the rows that nodes on this network may need. With `all`, returns the ids that every node needs.
   */
  idsOn(network: NetworkId | 'all'): Iterable<Id> {
    return this.#ids.get(network) ?? [];
  }

  update(view: StoreView, id: Id): void {
    for (const key of keysOf(this.#rows.get(id))) {
      this.#ids.get(key)?.delete(id);
      if (this.#ids.get(key)?.size === 0) this.#ids.delete(key);
    }
    const shared = this.#compute(view, id);
    if (shared === undefined) this.#rows.delete(id);
    else this.#rows.set(id, shared);
    for (const key of keysOf(shared)) this.#ids.set(key, (this.#ids.get(key) ?? new Set<Id>()).add(id));
  }
}

function keysOf(shared: SharedRow<unknown> | undefined): (NetworkId | 'all')[] {
  if (shared === undefined) return [];
  return shared.needs.length === 0 ? ['all'] : shared.needs.flat();
}

function sharedPeer(view: StoreView, id: NodeId): SharedRow<NetworkPeer> | undefined {
  const node = view.nodes.get(id);
  const row = node && networkPeerOf(node);
  return row && { row: { ...row, ...routePortsOfPeer(view, node) }, needs: [] };
}

/** Only ingress nodes may get the row; `changedAssignments` sees to that. */
function sharedIngressFile(view: StoreView, key: string): SharedRow<IngressFile> | undefined {
  const row = ingressFile(view, key);
  return row && { row, needs: [] };
}

function sharedService(view: StoreView, id: ServiceId): SharedRow<ServiceInfo> | undefined {
  const service = view.services.get(id);
  return service && ofService(service, serviceInfo(view, service));
}

function sharedEndpoint(view: StoreView, id: EndpointId): SharedRow<EndpointInfo> | undefined {
  if (isAttachmentId(id)) {
    const attachment = view.attachments.get(id);
    const row = attachment && attachedEndpoint(attachment);
    return row && { row: { ...row, ...followerReachOf(view, attachment) }, needs: [[attachment.networkId]] };
  }
  const task = view.tasks.get(id);
  const service = task && view.services.get(task.serviceId);
  // A task may still be on a network that its service has left.
  return (
    service &&
    ofService(
      service,
      endpointInfo(view, task),
      task.networks.map(({ networkId }) => networkId),
    )
  );
}

/**
 * Adds the receivers to a row of a service: all nodes if the service is published, otherwise the nodes on its networks.
 */
function ofService<Row>(
  service: Service,
  row: Row | undefined,
  ...alsoNeeds: NetworkId[][]
): SharedRow<Row> | undefined {
  if (row === undefined) return undefined;
  if (isPublished(service)) return { row, needs: [] };
  const networks = [...networksOfService(service)];
  return networks.length === 0 ? undefined : { row, needs: [networks, ...alsoNeeds] };
}
