import { refused, type ShoalError } from '#proto/base/errors.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import {
  isOlder,
  isOlderEngine,
  type Need,
  newestNeed,
  releaseOf,
  SHOAL_VERSION,
} from '#proto/types/version.ts';
import { type Change, replacedRow, type Transaction } from './changes.ts';
import { releaseNeededByChanges } from './log-entry.ts';
import { ROW_CONVERTERS, SCHEMA, TABLES } from './schema.ts';
import type { ReadonlyTables, StoreView } from './view.ts';

/*
 * Compatibility between releases of Shoal that run in one cluster during an upgrade. `since()` in the converters of
 * proto/convert marks values that the previous release cannot read. The leader refuses changes with such values until all nodes
 * that read them are upgraded. Log entries, and snapshots with such values, name the oldest release that can read them.
 */

type NeedOf = typeof releaseNeededByChanges;

/** Limit on the nodes that an error message lists. */
const NAMES_MAX = 5;

/**
 * How long a down manager with an old release blocks changes that it cannot read: longer than upgrading its machine takes.
 * If it returns later with the old release, it refuses to start and names the release that it needs.
 */
const RETURN_MS_MAX = 3_600_000;

/**
 * Throws FAILED_PRECONDITION if a node that will receive the changes runs a release too old to read them. Managers receive
 * all changes; a manager that went down recently counts too. Workers receive services and the cluster's row. `leader` is not
 * checked: it runs this code, even if its stored description still names an older release.
 */
export function refuseUnreadable(
  transaction: Pick<Transaction, 'changes' | 'atMs'>,
  view: StoreView,
  leader?: NodeId,
): void {
  const refusal = whyUnreadable(transaction, view, leader);
  if (refusal !== undefined) throw refusal;
}

/** Returns the error that `refuseUnreadable` throws; undefined if all nodes can read the changes. */
export function whyUnreadable(
  { changes, atMs }: Pick<Transaction, 'changes' | 'atMs'>,
  view: StoreView,
  leader?: NodeId,
  needOf: NeedOf = releaseNeededByChanges,
): ShoalError | undefined {
  const added = changes.filter((change) => addsNeed(change, view, needOf));
  const need = needOf(added);
  if (need === undefined) return undefined;
  const reachesAll = added.some(waitsForAllNodes);
  const removed = new Set(
    changes.flatMap((each) => (each.kind === 'delete' && each.table === 'node' ? each.id : [])),
  );
  const demoted = new Set(
    changes.flatMap((each) => (each.kind === 'setManagerStatus' && !each.manager ? each.nodeId : [])),
  );
  const old = [...view.nodes.all()].filter(
    (node) =>
      node.id !== leader &&
      !removed.has(node.id) &&
      (reachesAll || (node.manager !== undefined && !demoted.has(node.id))) &&
      mayRead(node, atMs) &&
      !runsRelease(node, need.release),
  );
  return old.length > 0 ? unreadable(need, old) : undefined;
}

/** Whether a node runs this release or a later one. A node that has not described itself yet counts as current. */
function runsRelease(node: Node, release: string): boolean {
  return !isOlderEngine(node.description?.engine.version ?? '', release);
}

/** Controllers plan no marked value before this holds, because its refusal would fail the whole pass. */
export function managersRun({ nodes }: Pick<StoreView, 'nodes'>, release: string): boolean {
  return [...nodes.managers.all()].every((node) => runsRelease(node, release));
}

/** Throws FAILED_PRECONDITION if the changes promote a node whose release cannot read the state. */
export function refuseOldPromotions(changes: readonly Change[], view: StoreView): void {
  for (const change of changes) {
    const node = promotedNode(change, view);
    if (node !== undefined) refuseOldManager(node.description?.engine.version ?? '', nameOf(node), view);
  }
}

/** Returns the stored worker that the change makes a manager. */
function promotedNode(change: Change, { nodes }: StoreView): Node | undefined {
  const id = nodeWithManagerRole(change);
  const node = id && nodes.get(id);
  return node?.spec.role === 'worker' ? node : undefined;
}

/** Returns the id of the node if the change writes a node spec with the manager role. */
export function nodeWithManagerRole(change: Change): NodeId | undefined {
  if (change.kind === 'setNodeSpec' && change.spec.role === 'manager') return change.nodeId;
  if (change.kind === 'putNode' && change.node.spec.role === 'manager') return change.node.id;
  return undefined;
}

/** Throws FAILED_PRECONDITION if a node with this engine version cannot be a manager, because it cannot read the state. */
export function refuseOldManager(engineVersion: string, name: string, view: StoreView): void {
  // A current release can read everything. Skip the scan of all rows, which is slow in a large swarm.
  if (!isOlderEngine(engineVersion, SHOAL_VERSION)) return;
  const need = newestNeed(needsOfRows(view));
  if (need === undefined || !isOlderEngine(engineVersion, need.release)) return;
  throw refused(
    `${name} runs Shoal ${releaseOf(engineVersion)}, which cannot read ${need.what} of this swarm, as managers must: upgrade it to ${need.release} or later first. It can be a worker until then`,
  );
}

/** Yields for each row the release that it needs, if any. Skips tables without marks. */
export function* needsOfRows(tables: ReadonlyTables): Generator<Need | undefined> {
  for (const table of TABLES) {
    const converter = ROW_CONVERTERS[table];
    if (converter.needOf) for (const row of tables[`${table}s`].all()) yield converter.needOf(row);
  }
}

function waitsForAllNodes(change: Change): boolean {
  const replaced = replacedRow(change);
  return replaced !== undefined && SCHEMA[replaced.table].waitsFor === 'all nodes';
}

function mayRead({ manager, status }: Node, nowMs: number): boolean {
  if (status.state !== 'down') return true;
  return manager !== undefined && nowMs - (status.sinceMs ?? nowMs) < RETURN_MS_MAX;
}

/** Whether the change needs a newer release than the stored row that it replaces. */
function addsNeed(change: Change, view: StoreView, needOf: NeedOf): boolean {
  const need = needOf([change]);
  if (need === undefined) return false;
  const stored = storedAs(change, view);
  const storedNeed = stored && needOf([stored]);
  return storedNeed === undefined || isOlder(storedNeed.release, need.release);
}

/** Returns the change that would write the stored row again; undefined if there is no such row. */
function storedAs(change: Change, view: StoreView): Change | undefined {
  const replaced = replacedRow(change);
  const row = replaced && view[`${replaced.table}s`].get(replaced.id as never);
  return replaced && row && { ...change, [replaced.table]: row };
}

function unreadable({ release, what }: Need, nodes: readonly Node[]): ShoalError {
  const names = nodes.slice(0, NAMES_MAX).map(nameOf);
  const others = nodes.length > NAMES_MAX ? ` and ${nodes.length - NAMES_MAX} more` : '';
  const isDown = nodes.some(({ status }) => status.state === 'down');
  const orDemote = isDown ? ', or demote managers that will not return' : '';
  return refused(
    `${names.join(', ')}${others} cannot read ${what}: upgrade to Shoal ${release} or later there first${orDemote}. Nothing was changed`,
  );
}

function nameOf({ description, id }: Node): string {
  return description?.hostname ?? id;
}
