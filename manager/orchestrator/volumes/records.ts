import type { ServiceId } from '#proto/types/ids.ts';
import type { Stored } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { openLossesOf } from '#proto/types/volumes/losses.ts';
import { forgottenReplacement } from '#proto/types/volumes/replacements.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';
import type { Controller, Plan, Scope } from '../controller.ts';
import { volumesInScope } from '../in-scope.ts';
import { EMPTY_PLAN, joinPlans, waitUntil } from '../plans.ts';
import { stackOf } from '../stacks.ts';
import { hasStarted } from './adoption.ts';
import { boundTasksOf, isOnNode } from './bindings.ts';
import { dataOf, newerCopyOf } from './data.ts';
import { hasLabelsToShare, sharedLabelsOf } from './shared-labels.ts';
import { labelsOf, usersOf } from './users.ts';
import { type Use, usesOf } from './uses.ts';

type Row = Omit<Volume, keyof Stored>;

/** A row that has nothing but outcomes stays this long after the last, so that the client that waits for it can read it. */
const OUTCOME_KEPT_MS = 60_000;

/**
 * Keeps the rows of volumes: their users, their labels, and where their data is. Stops tasks that are bound to a volume and
 * are on another node than its data.
 */
export const volumeController: Controller = {
  name: 'volumes',
  plan(view, { scope, nowMs }) {
    const uses = usesInScope(view, scope);
    if (uses.size === 0) return EMPTY_PLAN;
    const pass = { nowMs, sharesLabels: hasLabelsToShare(view) };
    return joinPlans([...uses].map(([name, ofVolume]) => planVolume(view, name, ofVolume, pass)));
  },
};

/** Returns the volumes that the scope or its services name, each with all its uses in order of service. */
function usesInScope(view: StoreView, scope: Scope): Map<string, Use[]> {
  const byService = new Map([...scope.services].map((id) => [id, usesOf(view, id)]));
  const users = new Map(volumesInScope(view, scope).map(({ id }) => [id, new Set<ServiceId>()]));
  for (const [id, uses] of byService)
    for (const name of uses.keys()) users.getOrInsert(name, new Set()).add(id);
  const useOf = (id: ServiceId, name: string): Use | undefined => {
    if (!byService.has(id)) byService.set(id, usesOf(view, id));
    return byService.get(id)?.get(name);
  };
  return new Map(
    [...users].map(([name, ids]) => {
      for (const { serviceId } of view.volumes.get(name)?.users ?? []) ids.add(serviceId);
      return [name, [...ids].sort().flatMap((id) => useOf(id, name) ?? [])];
    }),
  );
}

function planVolume(
  view: StoreView,
  name: string,
  uses: readonly Use[],
  { nowMs, sharesLabels }: { readonly nowMs: number; readonly sharesLabels: boolean },
): Plan {
  const stored = view.volumes.get(name);
  const before = stored ? rowOf(stored) : { id: name, users: [], copies: [], outcomes: [] };
  const sharedLabels = sharesLabels && stored && sharedLabelsOf(view, stored);
  const row = { ...nextRow(view, before, uses, nowMs), ...(sharedLabels && { sharedLabels }) };
  const keptUntilMs = isEmpty(row)
    ? Math.max(0, ...row.outcomes.map(({ endedAtMs }) => endedAtMs + OUTCOME_KEPT_MS))
    : Number.POSITIVE_INFINITY;
  if (keptUntilMs <= nowMs) return { changes: [{ kind: 'delete', table: 'volume', id: name }] };
  if (!stored || !sameValue(row, before)) return { changes: [{ kind: 'putVolume', volume: row }] };
  return { ...waitUntil(keptUntilMs), changes: stopMisplaced(view, stored) };
}

/** Returns a stored volume as `putVolume` takes it. */
export function rowOf({ version: _, createdAtMs: _created, updatedAtMs: _updated, ...row }: Volume): Row {
  return row;
}

function nextRow(view: StoreView, before: Row, uses: readonly Use[], nowMs: number): Row {
  const {
    labels: _labels,
    sharedLabels: _sharedLabels,
    data: _data,
    wasRemoved: _wasRemoved,
    createdBy: _createdBy,
    operation,
    files,
    ...kept
  } = before;
  const copies = before.copies.filter(({ nodeId }) => view.nodes.get(nodeId) !== undefined);
  const labels = labelsOf({ ...before, copies }, uses);
  const wasRemoved = hasTracesOfRemoved({ ...before, copies }, uses);
  const known = { ...before, copies, labels: labels ?? {}, wasRemoved };
  const data = dataOf(view, known, uses);
  const forgotten = newerCopyOf(known) && { replacement: forgottenReplacement(data?.replacement, nowMs) };
  const createdBy = isEmpty(before) || isOnlyBackup(before) ? creatorOf(uses) : before.createdBy;
  return {
    ...kept,
    copies,
    users: usersOf(view, known, uses, data),
    ...(labels && { labels }),
    ...(data && { data: { ...data, ...forgotten } }),
    // A later service must not get the files of a project that has gone.
    ...(files && uses.length > 0 && { files }),
    ...(createdBy !== undefined && { createdBy }),
    ...(wasRemoved && data?.nodeId === undefined && { wasRemoved }),
    // An operation on a generation that has been replaced must not commit.
    ...(operation && newerCopyOf(known) === undefined && { operation }),
  };
}

/** Whether a restore has created the volume from its own backup, and no service has used it since. */
function isOnlyBackup({ id, users, data, createdBy }: Row): boolean {
  const isUnclaimed = users.length === 0 && createdBy === undefined;
  return isUnclaimed && data?.pendingLoad?.from.volume === id && data.replacement?.former === undefined;
}

/**
 * Returns the stack that declares a volume which no node has. An external volume lacks the stack's label. If a task has started
 * before the volume had a row, as in the state of release 0.3.0, the volume may be older than the stack.
 */
function creatorOf(uses: readonly Use[]): string | undefined {
  const [first] = uses;
  if (uses.some(({ tasks }) => tasks.some(hasStarted))) return undefined;
  const stack = first && stackOf(first.service);
  return first?.mount.volume?.labels?.[STACK_LABEL] === stack ? stack : undefined;
}

/** Whether a user has removed the data, and there are still copies or tasks from which it could be adopted again. */
function hasTracesOfRemoved({ wasRemoved, data, users, copies }: Row, uses: readonly Use[]): boolean {
  // Users are bound only while there is data.
  if (!wasRemoved && (data !== undefined || !users.some(({ isBound }) => isBound))) return false;
  return (
    copies.some(({ folder }) => folder !== undefined) || uses.some(({ tasks }) => tasks.some(hasStarted))
  );
}

/** Whether a row has nothing but the outcomes of operations. */
export function isEmpty(row: Row): boolean {
  const { users, copies, data, operation } = row;
  if (openLossesOf(row).length > 0) return false;
  return users.length === 0 && copies.length === 0 && data === undefined && operation === undefined;
}

function stopMisplaced(view: StoreView, volume: Volume): Change[] {
  return boundTasksOf(view, volume)
    .filter((task) => isOnNode(task) && !isAskedToStop(task) && task.nodeId !== volume.data?.nodeId)
    .map(({ task }) => ({ kind: 'setDesired', taskId: task.id, desired: TaskState.Shutdown }));
}
