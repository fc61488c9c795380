import { changedRows } from '#proto/base/changed-rows.ts';
import {
  type Fragment,
  type FragmentPart,
  type Fragments,
  type NamespaceId,
  namespacesOf,
} from './fragment.ts';
import { type Item, LINK } from './items.ts';
import {
  type Chain,
  changedChains,
  changeTable,
  hasDuplicateKey,
  type SetElement,
  type TableContents,
  type WholeTable,
  wholeTableScript,
} from './table.ts';

/** An object to create or change, and the fragment that wants it. */
export interface ItemChange {
  readonly cause: string;
  readonly item: Item;
  /** The object does not exist, so `create` runs first. */
  readonly fresh: boolean;
}

/** The changes in one namespace. */
export interface NamespaceChange {
  /** The namespace must be created. */
  readonly fresh: boolean;
  /** Kernel settings to write before devices are created. */
  readonly settings: Readonly<Record<string, number>>;
  readonly set: readonly ItemChange[];
  /** Links to delete first, because they are created again with other properties. */
  readonly remade: readonly Item[];
  /** Objects to delete, in this order. */
  readonly unset: readonly Item[];
  readonly table: TableChange;
  /** The fragments whose sets and chains change. A failed transaction is reported for them. */
  readonly tableCauses: ReadonlySet<string>;
}

/** A script that replaces the whole table, commands that form one transaction, or existing chains with new content. */
export type TableChange =
  | { readonly replace: string; readonly whole: WholeTable }
  | { readonly commands: readonly string[] }
  | { readonly chains: readonly Chain[] };

export interface Change {
  readonly namespaces: ReadonlyMap<NamespaceId, NamespaceChange>;
  /** Namespaces to remove after all other changes. */
  readonly remove: readonly NamespaceId[];
}

/** The objects that were read from namespaces. Their nftables tables are not read but replaced. */
export type KernelItems = ReadonlyMap<NamespaceId, readonly Item[] | 'absent'>;

/**
 * Returns the smallest change from one plan to another. Namespaces in `found` are compared with the objects that were
 * read from them, not with the old plan.
 */
export function planDifference(
  before: Fragments,
  after: Fragments,
  found: KernelItems,
  table: string,
): Change {
  // Keep the order of the new plan: a router's device must exist before the service routes that use it.
  const { put, removed } = changedRows(before, after);
  const touched = [...put, ...removed].map(([cause]) => cause);
  const old = sidesOf(before, touched);
  const now = sidesOf(after, touched);
  const wanted = namespacesOf(after);
  const namespaces = new Map<NamespaceId, NamespaceChange>();
  const remove: NamespaceId[] = [];
  for (const id of new Set([...old.keys(), ...now.keys(), ...found.keys()])) {
    const asFound = found.get(id);
    const was = asFound === undefined ? (old.get(id) ?? new Side()) : foundSide(asFound);
    if (!wanted.has(id)) {
      remove.push(id);
      namespaces.set(id, linkDeletions(was));
      continue;
    }
    const is = now.get(id) ?? new Side();
    const differs = is.base !== was.base || is.base6 !== was.base6 || hasDuplicateKey(is);
    const whole = asFound !== undefined || differs ? sideOf(after, id) : undefined;
    namespaces.set(id, namespaceChange(table, was, asFound === undefined ? is : (whole as Side), whole));
  }
  dropImplicitDeletions(namespaces, remove);
  return { namespaces, remove: remove.sort() };
}

/**
 * Drops deletions that the kernel does by itself: objects on the other end of a deleted link, and links into a
 * namespace that is removed.
 */
function dropImplicitDeletions(
  namespaces: Map<NamespaceId, NamespaceChange>,
  remove: readonly NamespaceId[],
): void {
  const ends = new Set<string>();
  for (const { unset } of namespaces.values())
    for (const { createIn, inner } of unset) if (inner !== undefined) ends.add(`${createIn} ${inner}`);
  for (const [id, change] of namespaces) {
    const needed = (item: Item): boolean =>
      !ends.has(`${id} ${item.device}`) && !(item.goesWithPeer && remove.includes(item.createIn ?? ''));
    namespaces.set(id, { ...change, unset: change.unset.filter(needed) });
  }
}

/** The objects of a plan, or of some of its fragments, in one namespace. */
class Side {
  readonly items: { readonly cause: string; readonly item: Item }[] = [];
  readonly chains: Chain[] = [];
  readonly elements: SetElement[] = [];
  readonly tableParts = new Map<string, TableContents>();
  base: string | undefined;
  base6: string | undefined;
  bridgeBase: string | undefined;
  settings: Readonly<Record<string, number>> | undefined;

  add(cause: string, part: FragmentPart): void {
    for (const item of part.items) this.items.push({ cause, item });
    this.chains.push(...part.chains);
    this.elements.push(...part.elements);
    if (part.base !== undefined || part.chains.length + part.elements.length > 0)
      this.tableParts.set(cause, part);
    this.base ??= part.base;
    this.base6 ??= part.base6;
    this.bridgeBase ??= part.bridgeBase;
    this.settings ??= part.settings;
  }
}

function sidesOf(fragments: Fragments, causes: readonly string[]): Map<NamespaceId, Side> {
  const sides = new Map<NamespaceId, Side>();
  for (const cause of causes) addTo(sides, cause, fragments.get(cause));
  return sides;
}

function addTo(sides: Map<NamespaceId, Side>, cause: string, fragment: Fragment | undefined): void {
  for (const [id, part] of fragment ?? []) {
    const side = sides.getOrInsertComputed(id, () => new Side());
    side.add(cause, part);
  }
}

function sideOf(fragments: Fragments, id: NamespaceId): Side {
  const side = new Side();
  for (const [cause, fragment] of fragments) {
    const part = fragment.get(id);
    if (part !== undefined) side.add(cause, part);
  }
  return side;
}

function foundSide(items: readonly Item[] | 'absent'): Side {
  const side = new Side();
  if (items !== 'absent') side.add('found', { items, chains: [], elements: [], settings: {} });
  return side;
}

/** The kernel deletes the objects of a removed namespace with a delay, so its links are deleted explicitly. */
function linkDeletions(was: Side): NamespaceChange {
  const links = was.items.map(({ item }) => item).filter((item) => item.key.startsWith(LINK));
  return {
    fresh: false,
    settings: {},
    remade: [],
    set: [],
    unset: links.filter((item) => item.unset !== undefined),
    table: { chains: [] },
    tableCauses: new Set(),
  };
}

/**
 * Returns the change from `was` to `is`. `whole` has all objects of the namespace; if it is given, the nftables table is
 * replaced instead of changed.
 */
function namespaceChange(table: string, was: Side, is: Side, whole: Side | undefined): NamespaceChange {
  return {
    ...itemChanges(was, is),
    fresh: was.settings === undefined && is.settings !== undefined,
    settings: is.settings ?? {},
    table:
      whole?.base === undefined
        ? tableChange(table, was, is)
        : replacement({
            name: table,
            base: whole.base,
            base6: whole.base6 ?? (was.base6 && ''),
            bridgeBase: whole.bridgeBase,
            parts: whole.tableParts,
          }),
    tableCauses: new Set([...was.tableParts.keys(), ...is.tableParts.keys()]),
  };
}

function replacement(whole: WholeTable): TableChange {
  return { replace: wholeTableScript(whole), whole };
}

function tableChange(table: string, was: Side, is: Side): TableChange {
  const chains = changedChains(was, is);
  return chains === undefined ? { commands: changeTable(table, was, is) } : { chains };
}

function itemChanges(before: Side, after: Side): Pick<NamespaceChange, 'remade' | 'set' | 'unset'> {
  const old = new Map(before.items.map(({ item }) => [item.key, item]));
  const remade = after.items.flatMap(({ item }) => {
    const was = old.get(item.key);
    return was !== undefined && was.fixed !== item.fixed ? [was] : [];
  });
  for (const item of withItemsOn(remade, old.values())) old.delete(item.key);
  const set: ItemChange[] = [];
  for (const { cause, item } of after.items) {
    const was = old.get(item.key);
    old.delete(item.key);
    if (was?.value !== item.value) set.push({ cause, item, fresh: was === undefined });
  }
  return { remade, set, unset: explicitDeletions([...old.values()]) };
}

/** Returns the links and all objects on them. */
function withItemsOn(links: readonly Item[], items: Iterable<Item>): Item[] {
  const devices = new Set(links.map((item) => item.key.slice(LINK.length)));
  return [...items].filter((item) => links.includes(item) || devices.has(item.device ?? ''));
}

/**
 * Returns the objects that need a deletion of their own, in reverse order of creation. The others disappear with their
 * device.
 */
function explicitDeletions(gone: readonly Item[]): Item[] {
  const links = new Set(
    gone.filter((item) => item.key.startsWith(LINK)).map((item) => item.key.slice(LINK.length)),
  );
  return gone
    .filter((item) => item.unset !== undefined)
    .filter((item) => item.device === undefined || !links.has(item.device))
    .reverse();
}
