import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { useCell } from '../../client/cell.ts';
import { colourOf, isDark } from '../../client/theme.ts';
import { objectHref } from '../../model/address.ts';
import { counted } from '../../model/format.ts';
import type { Live, LiveNode } from '../../model/live.ts';
import {
  type Grid,
  gridOf,
  isChanging,
  markOf,
  marksText,
  mostTelling,
  type TaskMark,
  tileAt,
} from '../../model/overview/task-map.ts';
import { nodeState } from '../../model/tones.ts';
import { type Content, html } from '../../parts/html.ts';

interface DenseMapProps extends Pick<Live, 'nodes' | 'tasksByNode'> {
  readonly newest: ReadonlyMap<string, number>;
}

type Palette = Readonly<Record<TaskMark | 'tile' | 'changing' | 'idle', string>>;

/** The gap between two tiles, and the padding of one. */
const GAP = 3;

/** Left, top, width and height of the filled part of each mark, in parts of its size. styles/overview.css has the same. */
const SHAPES: Readonly<Record<TaskMark, readonly [number, number, number, number]>> = {
  running: [0, 0, 1, 1],
  starting: [0, 0, 1, 1],
  outdated: [0, 0.5, 1, 0.5],
  stopping: [0, 0.375, 1, 0.25],
  unknown: [0.25, 0.25, 0.5, 0.5],
};

function paletteNow(): Palette {
  return {
    ...{ running: colourOf('--mark-calm'), starting: colourOf('--accent'), outdated: colourOf('--muted') },
    ...{ stopping: colourOf('--warning'), unknown: colourOf('--error') },
    ...{ tile: colourOf('--sunken'), changing: colourOf('--tile-changing'), idle: colourOf('--muted') },
  };
}

/** A tile for each node, on a canvas: 10,000 elements would take too long. The filter leads to tiles with names and links. */
export function DenseMap({ nodes, tasksByNode, newest }: DenseMapProps): Content {
  const canvas = useRef<HTMLCanvasElement>(null);
  const [width, setWidth] = useState(0);
  const [pointed, setPointed] = useState<string>();
  const palette = useMemo(paletteNow, [useCell(isDark)]);
  const marksOn = ({ ID, State }: LiveNode): TaskMark[] =>
    (tasksByNode.get(ID) ?? []).map((task) => markOf(task, State === 'down', newest));
  const marks = useMemo(() => nodes.map(marksOn), [nodes, tasksByNode, newest]);
  const grid = gridOf(nodes.length, Math.max(...marks.map(({ length }) => length)), width);
  useLayoutEffect(() => {
    const element = canvas.current as HTMLCanvasElement;
    const resizes = new ResizeObserver(() => setWidth(element.clientWidth));
    setWidth(element.clientWidth);
    resizes.observe(element.parentElement as HTMLElement);
    return () => resizes.disconnect();
  }, []);
  const drawn = useMemo<string[]>(() => [], [width, grid.height, grid.tileStep, nodes.length, palette]);
  useLayoutEffect(() => {
    const element = canvas.current as HTMLCanvasElement;
    const context = drawn.length === 0 ? cleared(element, width, grid.height) : element.getContext('2d');
    if (context === null || width === 0) return;
    for (const [at, node] of nodes.entries()) {
      // Most tiles stay as they are, also during an update.
      const look = `${node.State} ${node.Availability} ${node.Drain} ${marks[at]}`;
      if (drawn[at] !== look) drawTile(context, { grid, palette }, at, node, marks[at] ?? []);
      drawn[at] = look;
    }
  }, [marks, drawn]);
  const nodeAt = ({ offsetX, offsetY }: MouseEvent): LiveNode | undefined =>
    nodes[tileAt(grid, offsetX, offsetY)];
  const open = (event: MouseEvent): void => {
    const node = nodeAt(event);
    if (node !== undefined) location.hash = objectHref('node', node.Name);
  };
  const node = nodes.find(({ ID }) => ID === pointed);
  const all = `${counted(nodes.length, 'node')}: ${marksText(marks.flat())}`;
  return html`
    <div class="dense-map">
      <p class="muted">${node ? `${node.Name}, ${nodeState(node).text}: ${marksText(marksOn(node))}` : all}</p>
      <canvas ref=${canvas} role="img" aria-label=${all} style=${{ height: `${width > 0 ? grid.height : 0}px` }} onClick=${open}
        onMouseMove=${(event: MouseEvent) => setPointed(nodeAt(event)?.ID)} onMouseLeave=${() => setPointed(undefined)} />
    </div>`;
}

function cleared(canvas: HTMLCanvasElement, width: number, height: number): CanvasRenderingContext2D | null {
  const scale = Math.min(2, devicePixelRatio);
  [canvas.width, canvas.height] = [width * scale, height * scale];
  const context = canvas.getContext('2d');
  context?.scale(scale, scale);
  return context;
}

/** A tile whose tasks change is tinted. A node that is down is crossed out; one that takes no tasks has a dashed frame. */
function drawTile(
  context: CanvasRenderingContext2D,
  { grid, palette }: { readonly grid: Grid; readonly palette: Palette },
  at: number,
  node: LiveNode,
  marks: readonly TaskMark[],
): void {
  const { columns, side, taskStep, tileStep } = grid;
  const [left, top] = [(at % columns) * tileStep, Math.floor(at / columns) * tileStep];
  const [tile, size] = [tileStep - GAP, taskStep - Math.ceil(taskStep / 5)];
  context.fillStyle = marks.some(isChanging) ? palette.changing : palette.tile;
  context.fillRect(left, top, tile, tile);
  for (const [index, mark] of mostTelling(marks, side ** 2, (each) => each !== 'running').entries()) {
    const [x, y] = [left + GAP + (index % side) * taskStep, top + GAP + Math.floor(index / side) * taskStep];
    const [dx, dy, width, height] = SHAPES[mark];
    context.fillStyle = palette[mark];
    context.fillRect(x + dx * size, y + dy * size, width * size, height * size);
    if (mark === 'starting') context.clearRect(x + size / 4, y + size / 4, size / 2, size / 2);
  }
  if (nodeState(node).tone === 'good') return;
  const isDown = node.State !== 'ready';
  context.strokeStyle = isDown ? palette.unknown : palette.idle;
  context.setLineDash(isDown ? [] : [2, 2]);
  context.strokeRect(left + 0.5, top + 0.5, tile - 1, tile - 1);
  if (isDown) context.stroke(new Path2D(`M${left + 1} ${top + tile - 1}l${tile - 2} ${2 - tile}`));
}
