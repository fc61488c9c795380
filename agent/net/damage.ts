import { isLasting, netnsPath } from './apply.ts';
import type { NamespaceChanges, NamespaceWatch, WatchOpts } from './namespace-watch.ts';
import { isAsPlanned } from './netlink/changes.ts';
import type { Change, NamespaceChange } from './plan/change.ts';
import { type Fragments, type NamespaceId, NODE_NAMESPACE, namespacesOf } from './plan/fragment.ts';
import type { Item } from './plan/items.ts';
import type { InstanceNames } from './plan/names.ts';

type ChangedItems = NamespaceChanges['items'];

export interface DamageOpts {
  readonly names: Pick<InstanceNames, 'table'>;
  readonly netnsDir: string;
}

export interface DamageModules {
  /** Throws if the namespace does not exist. */
  readonly watch: (opts: WatchOpts) => NamespaceWatch;
}

/** Finds namespaces in which another program changed or deleted objects of the plan. */
export class DamageFinder implements Disposable {
  readonly #opts: DamageOpts;
  readonly #modules: DamageModules;
  readonly #watches = new Map<NamespaceId, NamespaceWatch>();
  #settingsChanged = false;

  constructor(opts: DamageOpts, modules: DamageModules) {
    this.#opts = opts;
    this.#modules = modules;
  }

  /**
   * Starts watching the namespaces of this plan. In a container, links, addresses and routes are watched only if it is in
   * `fixed`: the containers that cannot change their own network.
   */
  follow(plan: Fragments, fixed: ReadonlySet<NamespaceId>): void {
    for (const id of namespacesOf(plan)) {
      if (this.#watches.has(id)) continue;
      const netns = netnsPath(this.#opts, id);
      const table = isLasting(id) ? { table: this.#opts.names.table } : {};
      const items = isLasting(id) || (fixed.has(id) && !hasOwnDevices(plan, id));
      try {
        this.#watches.set(id, this.#modules.watch({ netns, items, ...table }));
      } catch {
        // The namespace could not be created. The next change tries again.
      }
    }
  }

  /** Stops watching a namespace, so that the kernel can remove it. */
  release(id: NamespaceId): void {
    this.#watches.get(id)?.[Symbol.dispose]();
    this.#watches.delete(id);
  }

  /**
   * Returns the namespaces that differ from the plan, and restores deleted namespace files. `own` is this daemon's change
   * since the last call, which is not damage; it accounts for one transaction per nftables table.
   */
  find(plan: Fragments, own?: Change): NamespaceId[] {
    const damaged: NamespaceId[] = [];
    for (const [id, watch] of this.#watches) {
      watch.restoreFile();
      const changes = watch.read();
      if (id === NODE_NAMESPACE && changes.settings) this.#settingsChanged = true;
      const ownChange = own?.namespaces.get(id);
      const isTableChanged = changes.transactions > (changesTable(ownChange) ? 1 : 0);
      const items = changedByOthers(changes.items, ownChange);
      if (changes.incomplete || isTableChanged || differs(plan, id, items)) damaged.push(id);
    }
    return damaged;
  }

  /** Whether find() has seen a change to the settings of the node's devices since the last call. */
  takeSettingsNotice(): boolean {
    const changed = this.#settingsChanged;
    this.#settingsChanged = false;
    return changed;
  }

  [Symbol.dispose](): void {
    for (const id of [...this.#watches.keys()]) this.release(id);
  }
}

/** Whether the plan has a matching item in a namespace. Builds no list, because a plan may have thousands of items. */
function hasItem(plan: Fragments, id: NamespaceId, matches: (item: Item) => boolean): boolean {
  for (const fragment of plan.values()) if (fragment.get(id)?.items.some(matches)) return true;
  return false;
}

/** Whether the plan creates devices in a container's own namespace (macvlan). Its items cannot all be applied twice. */
function hasOwnDevices(plan: Fragments, id: NamespaceId): boolean {
  return hasItem(plan, id, (item) => item.create !== undefined);
}

function changesTable(change: NamespaceChange | undefined): boolean {
  if (change === undefined) return false;
  const { table } = change;
  return 'replace' in table || ('chains' in table ? table.chains : table.commands).length > 0;
}

/** Returns the changed objects whose state differs from the result of the daemon's own change. */
function changedByOthers(items: ChangedItems, own: NamespaceChange | undefined): ChangedItems {
  if (items.size === 0 || own === undefined) return items;
  const others = new Map(items);
  for (const { item } of own.set) if (isAsPlanned(item, items.get(item.key))) others.delete(item.key);
  for (const { key } of own.unset) if (items.get(key) === undefined) others.delete(key);
  return others;
}

/** Whether a changed item differs from the plan. Scans thousands of items, so pass only changes by other programs. */
function differs(plan: Fragments, id: NamespaceId, items: ChangedItems): boolean {
  if (items.size === 0) return false;
  return hasItem(plan, id, (item) => items.has(item.key) && !isAsPlanned(item, items.get(item.key)));
}
