import { labelOf } from '../comparisons.ts';
import type { NodeLoad } from '../node-load.ts';

/** Nodes with the same values of the first placement preferences. */
export interface NodeGroup {
  readonly rows: Int32Array;
  /** One group for each value of the next preference, in order of these values; undefined after the last preference. */
  readonly branches: readonly NodeGroup[] | undefined;
  /** By row: the position of the node's branch in `branches`, or without branches that of the node in `rows`. */
  readonly positions: Int32Array;
}

/** Builds a tree with one level for each label, such as `node.labels.zone`. Each group keeps the order of `all`. */
export function groupNodes(
  loads: readonly NodeLoad[],
  all: Int32Array,
  labels: readonly string[],
): NodeGroup {
  // The groups of one level have no node in common, so they share a column.
  const columns = Array.from({ length: labels.length + 1 }, () => new Int32Array(loads.length));
  const groupOf = (rows: Int32Array, level: number): NodeGroup => {
    const label = labels[level];
    const positions = columns[level] as Int32Array;
    const parts = label === undefined ? undefined : divide(loads, rows, label);
    if (parts === undefined) for (let at = 0; at < rows.length; at++) positions[rows[at] as number] = at;
    else for (const [at, part] of parts.entries()) for (const row of part) positions[row] = at;
    return { rows, positions, branches: parts?.map((part) => groupOf(part, level + 1)) };
  };
  return groupOf(all, 0);
}

function divide(loads: readonly NodeLoad[], rows: Int32Array, label: string): Int32Array[] {
  return [...Map.groupBy(rows, (row) => labelOf((loads[row] as NodeLoad).node, label) ?? '')]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, part]) => new Int32Array(part));
}
