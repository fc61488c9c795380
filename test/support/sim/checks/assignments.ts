import { isDeepStrictEqual } from 'node:util';
import { applyDiff, NOTHING_ASSIGNED } from '#agent/session/assigned.ts';
import { completeAssignments } from '#manager/dispatcher/plan/assignments.ts';
import { DataPlaneRows } from '#manager/dispatcher/plan/data-plane.ts';
import type { StoreView } from '#manager/store/view.ts';
import type { NodeAssignments } from '#proto/types/assignments.ts';
import type { SimNode } from '../cluster/node.ts';

/**
 * Compares what running agents have built from differences, paced messages and resumed sessions with complete assignments
 * computed from the store. Returns the first difference; undefined if there is none.
 */
export function assignmentsDifference(view: StoreView, nodes: readonly SimNode[]): string | undefined {
  const source = { view, dataPlane: new DataPlaneRows(view) };
  for (const { id, name, daemon, assigned } of nodes) {
    if (daemon === undefined) continue;
    const actual = rowsOf(assigned ?? NOTHING_ASSIGNED);
    const expected = rowsOf(
      applyDiff(NOTHING_ASSIGNED, completeAssignments(source, id).diff) as NodeAssignments,
    );
    const keys = [...actual.keys(), ...expected.keys()];
    const key = keys.find((each) => !isDeepStrictEqual(actual.get(each), expected.get(each)));
    if (key !== undefined)
      return `${name} has ${key} as ${JSON.stringify(actual.get(key))}, expected ${JSON.stringify(expected.get(key))}`;
  }
  return undefined;
}

/** Leaves out the states of tasks, which are not sent back to the agent that reports them, and what counts only at a start. Revisions never change. */
function rowsOf({ version, self, tasks, revisions, ...tables }: NodeAssignments): Map<string, unknown> {
  const rows = new Map<string, unknown>([['self', self]]);
  for (const [
    id,
    {
      state,
      predecessor,
      replacesHealthy,
      hostname,
      nodeHostname,
      qosClass,
      newerFiles,
      restoredFiles,
      ...task
    },
  ] of tasks)
    rows.set(`tasks/${id}`, task);
  for (const key of revisions.keys()) rows.set(`revisions/${key}`, true);
  for (const [name, table] of Object.entries(tables))
    for (const [id, row] of table) rows.set(`${name}/${id}`, row);
  return rows;
}
