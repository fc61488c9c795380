import type { Owner } from '#proto/types/access/project.ts';
import type { Deployment, DeploymentId } from '#proto/types/deployment.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import type { ContainerAttachment, Node, Revision, Service } from '#proto/types/objects.ts';
import { TASK_SETTINGS } from '#proto/types/settings/task-table.ts';
import { nodesOf } from '#proto/types/volumes/rules.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { compareTexts, Tree } from './tree.ts';

/* The classes that hold the rows of a table, with the indexes by which they are read. */

/** A table at one version. Rows are frozen and iterated by id in ascending order. */
export interface TableView<Id extends string, Row> {
  get(id: Id): Row | undefined;
  readonly size: number;
  all(): Iterable<Row>;
}

type IdOf<Row> = Row extends { readonly id: infer Id extends string } ? Id : string;

/** Returns the key or keys of a row in an index; undefined if the index leaves the row out. */
type IndexKey<Row> = (row: Row) => string | readonly string[] | undefined;

function keysOf<Row>(keyOf: IndexKey<Row>, row: Row): readonly string[] {
  const keys = keyOf(row) ?? [];
  return typeof keys === 'string' ? [keys] : keys;
}

export class RowTable<Row> {
  readonly #rows: Tree<string, Row>;
  readonly #indexes = new Map<IndexKey<Row>, RowTable<Row>>();

  constructor(from?: RowTable<Row>) {
    this.#rows = from ? from.#rows.copy() : new Tree(compareTexts);
    for (const key of this.indexKeys()) this.#indexes.set(key, new RowTable(from?.index(key)));
  }

  get size(): number {
    return this.#rows.size;
  }

  get(id: IdOf<Row>): Row | undefined {
    return this.#rows.get(id);
  }

  first(): Row | undefined {
    return this.#rows.first();
  }

  /** Returns the rows in order of id. */
  all(): Iterable<Row> {
    return this.#rows.values();
  }

  /** Returns the rows whose ids start with `prefix`, in order of id. */
  byIdPrefix(prefix: string): Row[] {
    return this.#rows.between(prefix, `${prefix}\uffff`);
  }

  put(id: string, row: Row): void {
    this.#removeFromIndexes(id);
    this.#rows.set(id, row);
    for (const [keyOf, index] of this.#indexes)
      for (const key of keysOf(keyOf, row)) index.#rows.set(key, row);
  }

  remove(id: string): void {
    this.#removeFromIndexes(id);
    this.#rows.delete(id);
  }

  copy(): this {
    return new (this.constructor as new (from: this) => this)(this);
  }

  /** Subclasses return one function for each of their indexes. */
  protected indexKeys(): readonly IndexKey<Row>[] {
    return [];
  }

  /** Returns the rows by the key that one of `indexKeys()` gives them. */
  protected index(key: IndexKey<Row>): RowTable<Row> {
    return this.#indexes.get(key) as RowTable<Row>;
  }

  #removeFromIndexes(id: string): void {
    const row = this.#rows.get(id);
    if (row === undefined) return;
    // While a transaction is undone, another row can have taken the key.
    for (const [keyOf, index] of this.#indexes)
      for (const key of keysOf(keyOf, row)) if (index.#rows.get(key) === row) index.#rows.delete(key);
  }
}

export interface NamedRow {
  readonly id: string;
  readonly spec: { readonly name: string };
  readonly pendingDelete?: boolean;
}

const byName: IndexKey<NamedRow> = (row) => (row.pendingDelete ? undefined : row.spec.name);

/** Rows with names. Those that are pendingDelete are not found by name; among the others, names are unique. */
export class NamedRows<Row extends NamedRow> extends RowTable<Row> {
  byName(name: string): Row | undefined {
    return this.index(byName).get(name as IdOf<Row>);
  }

  /** Returns the rows whose names start with `prefix`, in order of name. */
  byPrefix(prefix: string): readonly Row[] {
    return this.index(byName).byIdPrefix(prefix);
  }

  protected override indexKeys(): readonly IndexKey<Row>[] {
    return [byName];
  }
}

const withoutEndpoint: IndexKey<Service> = ({ id, endpoint }) => (endpoint === undefined ? id : undefined);

/** Whether ingress nodes serve HTTP routes of the service. */
export function hasRoutes(service: Service | undefined): boolean {
  return service !== undefined && !service.pendingDelete && routesOf(service.spec).length > 0;
}

const withRoutes: IndexKey<Service> = (service) => (hasRoutes(service) ? service.id : undefined);

const joining: IndexKey<Service> = ({ id, spec }) =>
  spec.labels?.[TASK_SETTINGS.joins.label] ? id : undefined;

export class ServiceRows extends NamedRows<Service> {
  /** See `hasRoutes`. */
  readonly withRoutes: TableView<ServiceId, Service> = this.index(withRoutes);
  /** The services whose tasks run in the namespaces of another. */
  readonly joining: TableView<ServiceId, Service> = this.index(joining);

  /** Returns the services that have no endpoint yet, in order of id. Usually there is none. */
  withoutEndpoint(): Iterable<Service> {
    return this.index(withoutEndpoint).all();
  }

  protected override indexKeys(): readonly IndexKey<Service>[] {
    return [byName, withoutEndpoint, withRoutes, joining];
  }
}

/** Whether the agent of a node has named an address at which other nodes reach it. */
export function isPeer({ description }: Node): boolean {
  return Boolean(description?.dataPathAddr || description?.peerAddr);
}

/** Whether a node is a manager in any respect: by spec, certificate or membership in the Raft group. */
export function isAnyManager({ spec, role, manager }: Node): boolean {
  return spec.role === 'manager' || role === 'manager' || manager !== undefined;
}

const managers: IndexKey<Node> = (node) => (isAnyManager(node) ? node.id : undefined);
const peers: IndexKey<Node> = (node) => (isPeer(node) ? node.id : undefined);
const withoutMeshIndex: IndexKey<Node> = ({ id, meshIndex }) => (meshIndex === undefined ? id : undefined);

export class NodeRows extends RowTable<Node> {
  /** See `isAnyManager`. */
  readonly managers: TableView<NodeId, Node> = this.index(managers);
  /** The nodes that other nodes can reach. */
  readonly peers: TableView<NodeId, Node> = this.index(peers);
  readonly withoutMeshIndex: TableView<NodeId, Node> = this.index(withoutMeshIndex);
  /**
   * Cache for get(), shared by copies of the table until a node changes. Controllers look up the node of every task that
   * they read, and a map is faster than the tree.
   */
  #found: Map<NodeId, Node>;

  constructor(from?: NodeRows) {
    super(from);
    this.#found = from ? from.#found : new Map();
  }

  override get(id: NodeId): Node | undefined {
    const known = this.#found.get(id);
    if (known !== undefined) return known;
    const node = super.get(id);
    if (node !== undefined) this.#found.set(id, node);
    return node;
  }

  override put(id: NodeId, node: Node): void {
    this.#found = new Map();
    super.put(id, node);
  }

  override remove(id: NodeId): void {
    this.#found = new Map();
    super.remove(id);
  }

  protected override indexKeys(): readonly IndexKey<Node>[] {
    return [managers, peers, withoutMeshIndex];
  }
}

const byNode: IndexKey<ContainerAttachment> = ({ nodeId, id }) => `${nodeId} ${id}`;

export class AttachmentRows extends RowTable<ContainerAttachment> {
  /** Returns the attachments of a node's containers, in order of id. */
  byNode(nodeId: NodeId): readonly ContainerAttachment[] {
    return this.index(byNode).byIdPrefix(`${nodeId} `);
  }

  protected override indexKeys(): readonly IndexKey<ContainerAttachment>[] {
    return [byNode];
  }
}

const volumesByNode: IndexKey<Volume> = (volume) => nodesOf(volume).map((nodeId) => `${nodeId} ${volume.id}`);
const volumesByUser: IndexKey<Volume> = ({ id, users }) => users.map(({ serviceId }) => `${serviceId} ${id}`);

/** The id of a volume is its name. */
export class VolumeRows extends RowTable<Volume> {
  /** Returns the volumes of which a node has the data or a copy, or on whose operation it works; in order of name. */
  byNode(nodeId: NodeId): readonly Volume[] {
    return this.index(volumesByNode).byIdPrefix(`${nodeId} `);
  }

  /** Returns the volumes that list a service as a user, in order of name. */
  byService(id: ServiceId): readonly Volume[] {
    return this.index(volumesByUser).byIdPrefix(`${id} `);
  }

  protected override indexKeys(): readonly IndexKey<Volume>[] {
    return [volumesByNode, volumesByUser];
  }
}

const byStack: IndexKey<Deployment> = ({ stack, id }) => `${stack} ${id}`;
const unfinished: IndexKey<Deployment> = ({ id, status }) => (status.result === undefined ? id : undefined);

export class DeploymentRows extends RowTable<Deployment> {
  /** The deployments that have no result yet. Usually there is none. */
  readonly unfinished: TableView<DeploymentId, Deployment> = this.index(unfinished);

  /** Returns the deployments of a stack, the oldest first. */
  byStack(stack: string): readonly Deployment[] {
    return this.index(byStack)
      .byIdPrefix(`${stack} `)
      .sort((a, b) => a.number - b.number);
  }

  /** Returns the deployments of a stack that have no result yet. The first is being carried out; the others wait. */
  unfinishedOf(stack: string): readonly Deployment[] {
    return this.unfinished.size === 0
      ? []
      : this.byStack(stack).filter(({ status }) => status.result === undefined);
  }

  protected override indexKeys(): readonly IndexKey<Deployment>[] {
    return [byStack, unfinished];
  }
}

export class OwnerRows extends RowTable<Owner> {
  #generation: object;

  constructor(from?: OwnerRows) {
    super(from);
    this.#generation = from ? from.#generation : {};
  }

  /** Shared by copies of the table until an owner changes, so it can be the key of a cache. */
  get generation(): object {
    return this.#generation;
  }

  override put(id: string, owner: Owner): void {
    this.#generation = {};
    super.put(id, owner);
  }

  override remove(id: string): void {
    this.#generation = {};
    super.remove(id);
  }
}

/** The id of a revision is its revisionKey(). */
export class RevisionRows extends RowTable<Revision> {
  /** Returns the revisions of a service, the oldest first. */
  byService(id: ServiceId): readonly Revision[] {
    return this.byIdPrefix(`${id}/`).sort((a, b) => a.specVersion - b.specVersion);
  }
}
