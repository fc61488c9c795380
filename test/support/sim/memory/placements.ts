import type { EventBatch, StoreEvent, StoreView } from '#manager/store/view.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node, Task } from '#proto/types/objects.ts';
import { isTerminal, TaskState } from '#proto/types/states.ts';
import { MIB } from './sim-memory.ts';

/* Judges each placement by the stored rows, as docs/concepts/memory.md describes it. Uses no code of the scheduler. */

/** Other entries can be committed for this time between a decision and its own entry. */
const DECIDES_MS_MAX = 2_000;

/** The rows that a decision may have read. */
interface Moment {
  readonly nodes: readonly Node[];
  /** Those that have a node, and have not ended. */
  readonly tasks: readonly Sized[];
  readonly estimates: ReadonlyMap<string, number>;
  /** When the next entry was applied. */
  untilMs: number;
}

interface Sized extends Task {
  readonly name: string;
  readonly reservedBytes: number;
  readonly replicasMax: number;
  /** The host names that its constraints exclude. */
  readonly excluded: readonly string[];
  readonly isGlobal: boolean;
}

/** Finds tasks that were put where they do not fit, although an allowed node had room. */
export class Placements {
  readonly #nowMs: () => number;
  #moments: Moment[] = [];
  #version = 0;
  /** While true, no task has to leave its node, so each new one must fit. */
  areVoluntary = false;
  /** Placements for which some allowed nodes had room, and others had none. */
  choices = 0;

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  /** Returns the violation of an entry. Each counts once, when the first manager applies it. */
  check(view: StoreView, { version, events }: EventBatch): string | undefined {
    if (version <= this.#version) return undefined;
    this.#version = version;
    const nowMs = this.#nowMs();
    const last = this.#moments.at(-1);
    if (last !== undefined) last.untilMs = nowMs;
    const moments = this.#moments.filter(({ untilMs }) => nowMs - untilMs <= DECIDES_MS_MAX);
    const placed = events.flatMap(placedTask).map((task) => sized(view, task));
    // The leader plans a pass only after it has applied the one before.
    this.#moments = [...(placed.length > 0 ? [] : moments), momentOf(view)];
    if (last === undefined || placed.length === 0) return undefined;
    this.choices += placed.filter((task) => isChoice(last, task)).length;
    const faults = moments.map((moment) => faultOf(moment, placed, this.areVoluntary));
    return faults.includes(undefined) ? undefined : faults.at(-1);
  }
}

function placedTask(event: StoreEvent): Task[] {
  if (event.table !== 'task' || event.row?.status.state !== TaskState.Assigned) return [];
  return (event.previous?.status.state ?? TaskState.New) < TaskState.Assigned ? [event.row] : [];
}

function momentOf(view: StoreView): Moment {
  const tasks = [...view.tasks.all()].filter(
    ({ status: { state } }) => state >= TaskState.Assigned && !isTerminal(state),
  );
  return {
    nodes: [...view.nodes.all()],
    tasks: tasks.map((task) => sized(view, task)),
    estimates: new Map([...view.memoryEstimates.all()].map(({ id, bytes }) => [id, bytes])),
    untilMs: Number.POSITIVE_INFINITY,
  };
}

function sized(view: StoreView, task: Task): Sized {
  const revision = view.revision(task.serviceId, task.specVersion);
  const { resources, placement } = revision?.task ?? {};
  return {
    ...task,
    name: `${revision?.serviceName}.${task.slot}`,
    reservedBytes: resources?.reservations?.memoryBytes ?? 0,
    replicasMax: placement?.maxReplicas || Number.POSITIVE_INFINITY,
    excluded: (placement?.constraints ?? []).map((text) => text.replace('node.hostname!=', '')),
    isGlobal: task.slot === 0,
  };
}

function bytesOf({ estimates }: Moment, tasks: readonly Sized[]): number {
  return tasks.reduce((sum, task) => sum + (task.reservedBytes || (estimates.get(task.serviceId) ?? 0)), 0);
}

function on(nodeId: NodeId, tasks: readonly Sized[]): Sized[] {
  return tasks.filter((task) => task.nodeId === nodeId);
}

/** Returns the free memory of a node after these tasks have got their nodes. */
function roomOf(moment: Moment, { id, description }: Node, placed: readonly Sized[]): number {
  const usedBytes = (moment.estimates.get(id) ?? 0) + bytesOf(moment, on(id, [...moment.tasks, ...placed]));
  return (description?.resources.memoryBytes ?? 0) - usedBytes;
}

function allowedNodes({ nodes, tasks }: Moment, task: Sized, placed: readonly Sized[]): Node[] {
  const replicas = [...tasks, ...placed].filter(({ serviceId }) => serviceId === task.serviceId);
  return nodes
    .filter(({ status, spec }) => status.state === 'ready' && spec.availability === 'active')
    .filter(({ description }) => !task.excluded.includes(description?.hostname ?? ''))
    .filter(({ id }) => on(id, replicas).length < task.replicasMax);
}

function isChoice(moment: Moment, task: Sized): boolean {
  const fits = allowedNodes(moment, task, []).map(
    (node) => roomOf(moment, node, []) >= bytesOf(moment, [task]),
  );
  return !task.isGlobal && fits.includes(true) && fits.includes(false);
}

function faultOf(moment: Moment, placed: readonly Sized[], areVoluntary: boolean): string | undefined {
  const roomyFor = (task: Sized): Node | undefined =>
    allowedNodes(moment, task, placed).find(
      (node) => roomOf(moment, node, placed) >= bytesOf(moment, [task]),
    );
  for (const node of moment.nodes) {
    const task = unfitTask(moment, node, placed, (each) => areVoluntary || roomyFor(each) !== undefined);
    if (task === undefined) continue;
    const what = `task ${task.name} of ${bytesOf(moment, [task]) / MIB} MiB does not fit on ${node.id}`;
    return areVoluntary ? `needless move: ${what}` : `no room: ${what}, but on ${roomyFor(task)?.id}`;
  }
  return undefined;
}

/**
 * Returns a task that did not fit on this node although it had an alternative. The order within an entry is unknown: the task
 * did not fit even if it was the first, or the last did not fit, and all had an alternative.
 */
function unfitTask(
  moment: Moment,
  node: Node,
  placed: readonly Sized[],
  hasAlternative: (task: Sized) => boolean,
): Sized | undefined {
  const arriving = on(node.id, placed).filter((task) => !task.isGlobal && bytesOf(moment, [task]) > 0);
  const freedBytes = bytesOf(moment, on(node.id, stoppingFirst(moment, placed)));
  const roomBytes = roomOf(moment, node, placed) + bytesOf(moment, arriving) + freedBytes;
  if (bytesOf(moment, arriving) > roomBytes && arriving.every(hasAlternative)) return arriving[0];
  return arriving.find((task) => bytesOf(moment, [task]) > roomBytes && hasAlternative(task));
}

/** Returns the tasks that stop before their successors among `placed` start. */
function stoppingFirst({ tasks }: Moment, placed: readonly Sized[]): Sized[] {
  const held = placed.filter(({ desired }) => desired === TaskState.Ready);
  return tasks.filter(({ serviceId, slot }) =>
    held.some((task) => task.serviceId === serviceId && task.slot === slot),
  );
}
