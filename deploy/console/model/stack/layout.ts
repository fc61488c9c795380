/* Arranges a directed graph in columns, so that every edge leads to the right (after Sugiyama, Tagawa and Toda, 1981). */

export interface Edge {
  readonly from: string;
  readonly to: string;
}

export interface Place {
  readonly column: number;
  /** The distance of its middle from the top. A box takes up a height of 1. */
  readonly y: number;
}

export interface Layout {
  readonly columns: number;
  readonly height: number;
  /** The ends of all edges, column by column from the top. */
  readonly places: ReadonlyMap<string, Place>;
  /** Each has a place in every column from its start to its end. An edge that would close a cycle has no path. */
  readonly paths: readonly (Edge & { readonly places: readonly Place[] })[];
}

/** A box, or the lane on which a long edge passes the boxes of a column. */
interface Slot {
  readonly id?: string;
  readonly neighbours: Slot[];
  readonly column: number;
  y: number;
}

const LANE_HEIGHT = 0.3;
const SWEEPS = 4;

/** `entries` are the ends that belong in the first column. */
export function layOut(edges: readonly Edge[], entries: ReadonlySet<string>): Layout {
  const forward = withoutCycles(edges);
  const boxes = new Map(
    [...columnsOf(forward, entries)].map(([id, column]): [string, Slot] => [
      id,
      { id, column, neighbours: [], y: 0 },
    ]),
  );
  const chains = forward.map((edge) => ({
    edge,
    slots: chainOf(boxes.get(edge.from) as Slot, boxes.get(edge.to) as Slot),
  }));
  const slots = [...new Set(chains.flatMap((chain) => chain.slots))].sort((a, b) => a.column - b.column);
  const columns = [...Map.groupBy(slots, ({ column }) => column).values()];
  const height = Math.max(0, ...columns.map(heightOf));
  arrange(columns, height);
  const placeOf = ({ column, y }: Slot): Place => ({ column, y });
  return {
    columns: (slots.at(-1)?.column ?? -1) + 1,
    height,
    places: new Map(
      columns.flat().flatMap((slot) => (slot.id === undefined ? [] : [[slot.id, placeOf(slot)]])),
    ),
    paths: chains.map((chain) => ({ ...chain.edge, places: chain.slots.map(placeOf) })),
  };
}

function withoutCycles(edges: readonly Edge[]): Edge[] {
  const kept: Edge[] = [];
  for (const edge of edges) {
    const reached = new Set([edge.to]);
    for (const id of reached) for (const { from, to } of kept) if (from === id) reached.add(to);
    if (!reached.has(edge.from)) kept.push(edge);
  }
  return kept;
}

/** Puts each end right of all that lead to it. One to which nothing leads stands beside its nearest target. */
function columnsOf(edges: readonly Edge[], entries: ReadonlySet<string>): Map<string, number> {
  const incoming = Map.groupBy(edges, ({ to }) => to);
  const first = edges.some(({ from }) => entries.has(from)) ? 1 : 0;
  const columns = new Map<string, number>();
  const columnOf = (id: string): number => {
    const before = columns.has(id) ? [] : (incoming.get(id) ?? []).map(({ from }) => columnOf(from) + 1);
    const column = columns.get(id) ?? (entries.has(id) ? Math.max(0, ...before) : Math.max(first, ...before));
    columns.set(id, column);
    return column;
  };
  for (const { to } of edges) columnOf(to);
  for (const [id, outgoing] of Map.groupBy(edges, ({ from }) => from))
    if (!incoming.has(id) && !entries.has(id))
      columns.set(id, Math.min(...outgoing.map(({ to }) => columnOf(to))) - 1);
  return columns;
}

function chainOf(from: Slot, to: Slot): Slot[] {
  const lanes = Array.from(
    { length: to.column - from.column - 1 },
    (_, at): Slot => ({ column: from.column + at + 1, neighbours: [], y: 0 }),
  );
  const chain = [from, ...lanes, to];
  for (const [at, slot] of chain.entries())
    slot.neighbours.push(...[chain[at - 1], chain[at + 1]].filter((each) => each !== undefined));
  return chain;
}

function heightOf(slots: readonly Slot[]): number {
  return slots.reduce((sum, { id }) => sum + (id === undefined ? LANE_HEIGHT : 1), 0);
}

/** Sweeps right and left. Each slot goes to the mean height of its neighbours in the column before, so few edges cross. */
function arrange(columns: readonly Slot[][], height: number): void {
  for (const column of columns) spread(column, ({ y }) => y, height);
  for (let sweep = 0; sweep < SWEEPS; sweep++) {
    const side = sweep % 2 === 0 ? -1 : 1;
    const wanted = ({ neighbours, column, y }: Slot): number => {
      const beside = neighbours.filter((each) => each.column === column + side);
      return beside.length === 0 ? y : beside.reduce((sum, each) => sum + each.y, 0) / beside.length;
    };
    for (const column of side < 0 ? columns : columns.toReversed()) spread(column, wanted, height);
  }
}

/** Sorts a column by the wanted heights, and moves its slots as near to them as they fit. */
function spread(column: Slot[], wanted: (slot: Slot) => number, height: number): void {
  column.sort((a, b) => wanted(a) - wanted(b));
  let top = 0;
  for (const [at, slot] of column.entries()) {
    const size = heightOf([slot]);
    top = Math.min(Math.max(top, wanted(slot) - size / 2), height - heightOf(column.slice(at)));
    slot.y = top + size / 2;
    top += size;
  }
}

/** Returns an SVG path in units of columns and boxes. A box is `boxWidth` wide, and a column 1. */
export function pathText(places: readonly Place[], boxWidth: number): string {
  const bend = (1 - boxWidth) / 2;
  const parts = places.map(({ column, y }, at) => {
    const before = places[at - 1];
    if (before === undefined) return `M${column + boxWidth} ${y}`;
    const passage = at < places.length - 1 ? `h${boxWidth}` : '';
    return `C${column - bend} ${before.y} ${column - bend} ${y} ${column} ${y}${passage}`;
  });
  return parts.join('');
}
