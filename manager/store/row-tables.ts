import { Edition } from '#proto/types/edition.ts';
import type { AttachmentId, NodeId, ServiceId } from '#proto/types/ids.ts';
import type { ContainerAttachment, Node, Revision, Service } from '#proto/types/objects.ts';
import { compareTexts, Tree } from './tree.ts';
import type { AttachmentTable, NamedTable, NodeTable, ServiceTable, TableView } from './view.ts';

/* The rows of one table each, with the indexes by which they are read. */

export class RowTable<Id extends string, Row> implements TableView<Id, Row> {
  protected readonly rows: Tree<string, Row>;

  constructor(from?: RowTable<Id, Row>) {
    this.rows = from ? from.rows.copy() : new Tree(compareTexts);
  }

  get size(): number {
    return this.rows.size;
  }

  get(id: Id): Row | undefined {
    return this.rows.get(id);
  }

  first(): Row | undefined {
    return this.rows.first();
  }

  all(): Iterable<Row> {
    return this.rows.values();
  }

  put(id: Id, row: Row): void {
    this.rows.set(id, row);
  }

  remove(id: Id): void {
    this.rows.delete(id);
  }

  copy(): RowTable<Id, Row> {
    return new RowTable(this);
  }
}

interface NamedRow {
  readonly id: string;
  readonly spec: { readonly name: string };
  readonly pendingDelete?: boolean;
}

export class NamedRows<Id extends string, Row extends NamedRow>
  extends RowTable<Id, Row>
  implements NamedTable<Id, Row>
{
  /** Rows that are not pendingDelete, by name. Among these, names are unique. */
  readonly #byName: Tree<string, Row>;

  constructor(from?: NamedRows<Id, Row>) {
    super(from);
    this.#byName = from ? from.#byName.copy() : new Tree(compareTexts);
  }

  byName(name: string): Row | undefined {
    return this.#byName.get(name);
  }

  byPrefix(prefix: string): readonly Row[] {
    return this.#byName.between(prefix, `${prefix}\uffff`);
  }

  override put(id: Id, row: Row): void {
    this.#removeName(id);
    super.put(id, row);
    if (!row.pendingDelete) this.#byName.set(row.spec.name, row);
  }

  override remove(id: Id): void {
    this.#removeName(id);
    super.remove(id);
  }

  override copy(): NamedRows<Id, Row> {
    return new NamedRows(this);
  }

  #removeName(id: Id): void {
    const name = this.get(id)?.spec.name;
    if (name !== undefined && this.#byName.get(name)?.id === id) this.#byName.delete(name);
  }
}

export class ServiceRows extends NamedRows<ServiceId, Service> implements ServiceTable {
  readonly #withoutEndpoint: Tree<string, Service>;

  constructor(from?: ServiceRows) {
    super(from);
    this.#withoutEndpoint = from ? from.#withoutEndpoint.copy() : new Tree(compareTexts);
  }

  withoutEndpoint(): Iterable<Service> {
    return this.#withoutEndpoint.values();
  }

  override put(id: ServiceId, service: Service): void {
    super.put(id, service);
    if (service.endpoint === undefined) this.#withoutEndpoint.set(id, service);
    else this.#withoutEndpoint.delete(id);
  }

  override remove(id: ServiceId): void {
    super.remove(id);
    this.#withoutEndpoint.delete(id);
  }

  override copy(): ServiceRows {
    return new ServiceRows(this);
  }
}

/** Whether the agent of a node has named an address at which other nodes reach it. */
export function isPeer({ description }: Node): boolean {
  return Boolean(description?.dataPathAddr || description?.peerAddr);
}

/** Controllers look up the node of every task that they read. */
export class NodeRows extends RowTable<NodeId, Node> implements NodeTable {
  readonly managers: RowTable<NodeId, Node>;
  readonly peers: RowTable<NodeId, Node>;
  readonly withoutMeshIndex: RowTable<NodeId, Node>;
  #edition: Edition<NodeId>;
  /** The nodes found so far, shared by the copies until a node changes: a map is faster than the tree. */
  #found: Map<NodeId, Node>;

  constructor(from?: NodeRows) {
    super(from);
    this.managers = new RowTable(from?.managers);
    this.peers = new RowTable(from?.peers);
    this.withoutMeshIndex = new RowTable(from?.withoutMeshIndex);
    this.#edition = from ? from.#edition : new Edition();
    this.#found = from ? from.#found : new Map();
  }

  get edition(): Edition<NodeId> {
    return this.#edition;
  }

  override get(id: NodeId): Node | undefined {
    const known = this.#found.get(id);
    if (known !== undefined) return known;
    const node = super.get(id);
    if (node !== undefined) this.#found.set(id, node);
    return node;
  }

  override put(id: NodeId, node: Node): void {
    this.#forget(id);
    super.put(id, node);
    if (node.spec.role === 'manager' || node.role === 'manager' || node.manager) this.managers.put(id, node);
    if (isPeer(node)) this.peers.put(id, node);
    if (node.meshIndex === undefined) this.withoutMeshIndex.put(id, node);
  }

  override remove(id: NodeId): void {
    this.#forget(id);
    super.remove(id);
  }

  #forget(id: NodeId): void {
    this.#found = new Map();
    this.#edition = this.#edition.after(id);
    this.managers.remove(id);
    this.peers.remove(id);
    this.withoutMeshIndex.remove(id);
  }

  override copy(): NodeRows {
    return new NodeRows(this);
  }
}

export class AttachmentRows extends RowTable<AttachmentId, ContainerAttachment> implements AttachmentTable {
  /** By node and id, separated by a space. */
  readonly #byNode: Tree<string, ContainerAttachment>;

  constructor(from?: AttachmentRows) {
    super(from);
    this.#byNode = from ? from.#byNode.copy() : new Tree(compareTexts);
  }

  byNode(nodeId: NodeId): readonly ContainerAttachment[] {
    // In the order of characters, `!` follows the space.
    return this.#byNode.between(`${nodeId} `, `${nodeId}!`);
  }

  override put(id: AttachmentId, row: ContainerAttachment): void {
    this.remove(id);
    super.put(id, row);
    this.#byNode.set(`${row.nodeId} ${id}`, row);
  }

  override remove(id: AttachmentId): void {
    const row = this.get(id);
    if (row !== undefined) this.#byNode.delete(`${row.nodeId} ${id}`);
    super.remove(id);
  }

  override copy(): AttachmentRows {
    return new AttachmentRows(this);
  }
}

export class RevisionRows extends RowTable<string, Revision> {
  /** Returns the revisions of a service, the oldest first. */
  byService(id: ServiceId): readonly Revision[] {
    // In the order of characters, `0` follows the slash of a revisionKey().
    return this.rows.between(`${id}/`, `${id}0`).sort((a, b) => a.specVersion - b.specVersion);
  }

  override copy(): RevisionRows {
    return new RevisionRows(this);
  }
}
