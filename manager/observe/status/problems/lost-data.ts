import { type Absence, absenceOf } from '#proto/types/conditions.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { nodeWordOf } from '../../../orchestrator/nodes/word.ts';
import { rebuildText, witnessesOf } from '../../../orchestrator/volumes/members.ts';
import { whyHeldBack, whyRejoined } from '../../../orchestrator/volumes/operations/absences.ts';
import { obstacleOf } from '../../../orchestrator/volumes/operations/automatic.ts';
import { groupOf } from '../../../orchestrator/volumes/operations/group.ts';
import { nodeLossPolicyOf } from '../../../orchestrator/volumes/operations/lost-nodes.ts';
import { dataLossOf } from '../../../orchestrator/volumes/operations/nodes.ts';
import { replacesData } from '../../../orchestrator/volumes/operations/operation.ts';
import { servesUntilMs } from '../../../orchestrator/volumes/operations/serving.ts';
import { promiseOf } from '../../../orchestrator/volumes/promises/judge.ts';
import {
  absentStandbyOf,
  recoveryCommandOf,
  recoveryOf,
  waysOutOf,
} from '../../../orchestrator/volumes/recovery.ts';
import type { StoreView } from '../../../store/view.ts';
import { type CountedContext, timeText } from './context.ts';

interface Outlook {
  /** Present if the node is less lost than its state says. */
  readonly summary?: string;
  /** Undefined if the volumes are being replaced, or wait as their labels say. */
  readonly why: string | undefined;
  readonly next: string | undefined;
}

const RETURNS: Readonly<Record<Absence, string>> = {
  ShuttingDown: 'starting the machine',
  LeavingSwarm: 'joining the machine again',
  DaemonStopped: 'starting the daemon',
};

/** Returns why the tasks of these volumes do not continue without their node or its disk, and the command that helps. */
export function outlookOf(context: CountedContext, nodeId: NodeId, volumes: readonly Volume[]): Outlook {
  const { view, nowMs, usage } = context;
  const waiting = volumes.filter(({ operation }) => !replacesData(operation?.kind));
  const rejoined = whyRejoined(view, waiting);
  if (rejoined !== undefined) return { why: rejoined, next: `shoal node rm --force ${nodeId}` };
  const serving = waiting.find((volume) => servesUntilMs(view, volume, nowMs) > 0);
  if (serving !== undefined) return outlookOfServing(view, nodeId, serving);
  const obstacles = waiting.flatMap((volume) => (usage && obstacleOf(view, volume, { usage, nowMs })) ?? []);
  const obstacle = (obstacles.find(({ isLasting }) => isLasting) ?? obstacles[0])?.reason;
  const left = volumes.filter((volume) => !isUnderWay(context, volume));
  if (left.length === 0) return { why: obstacle, next: 'shoal volume ls' };
  const [node, command] = [view.nodes.get(nodeId), lossCommandOf(view, volumes, left)];
  if (node?.status.state === 'down' && !hasNamesake(view, node))
    return outlookOfReturn(view, node, left, { command, obstacle });
  const member = left.find((volume) => isRebuilt(view, volume));
  // The message of a volume whose directory is missing names all ways on.
  const rebuild = member && dataLossOf(view, nodeId) && rebuildText(view, member);
  return { why: obstacle ?? rebuild, next: command ?? (member && `shoal volume reset ${member.id}`) };
}

function outlookOfServing({ nodes }: StoreView, nodeId: NodeId, { id, standby }: Volume): Outlook {
  const name = nodeWordOf(nodeId, nodes.get(nodeId)?.description?.hostname);
  const force = standby?.isFenced
    ? `. "shoal volume failover --force ${id}" blocks their traffic, and loses the writes since ${timeText(standby.atMs)}`
    : '';
  return {
    summary: `the daemon of node ${name} is down, while its database still runs`,
    why: `the tasks of volume ${id} still serve, so it is not replaced: starting the daemon loses nothing${force}`,
    next: `ssh ${name} systemctl restart shoal`,
  };
}

/**
 * Advises bringing a node back, and then names the other ways. Neither giving up writes nor a second task beside the old one must
 * be a matter of pasting a line.
 */
function outlookOfReturn(
  view: StoreView,
  node: Node,
  volumes: readonly Volume[],
  { command, obstacle }: Record<'command' | 'obstacle', string | undefined>,
): Outlook {
  const absence = absenceOf(node);
  const [rebuild] = volumes.flatMap((volume) => rebuildText(view, volume) ?? []);
  const otherwise = rebuild ?? ((command ?? obstacle) ? undefined : waysOutOf(view, volumes[0] as Volume));
  const isHeldBack = absence !== undefined && volumes.some((each) => whyHeldBack(view, each));
  const [standby] = volumes.flatMap((volume) => absentStandbyOf(view, volume) ?? []);
  const why = [
    intactText(view, absence, volumes),
    command &&
      standby &&
      `. The standby copy on ${standby} has every transaction, so starting that node helps, too`,
    command && `. ${lossText(view, command, volumes, absence)}`,
    otherwise && `. If the node is gone for good, ${otherwise}`,
    obstacle && !isHeldBack ? `; ${obstacle}` : '',
  ].join('');
  // A daemon that hangs counts as started.
  const start = `ssh ${nodeWordOf(node.id, node.description?.hostname)} systemctl ${absence ? 'start' : 'restart'} shoal`;
  return { why, next: absence === 'LeavingSwarm' ? 'shoal node ls' : start };
}

/** A machine that was set up anew joins as another node, often with the name that it had. */
export function hasNamesake({ nodes }: StoreView, { description }: Node): boolean {
  return Iterator.from(nodes.all()).some(
    (other) => other.status.state === 'ready' && other.description?.hostname === description?.hostname,
  );
}

function isRebuilt(view: StoreView, volume: Volume): boolean {
  return witnessesOf(view, volume).length > 0;
}

/** Returns the command that continues from copies. `--lost` would include members, and the volumes that the leader is replacing. */
function lossCommandOf(
  view: StoreView,
  volumes: readonly Volume[],
  left: readonly Volume[],
): string | undefined {
  const copied = left.filter((volume) => !isRebuilt(view, volume));
  if (copied.length === volumes.length) return recoveryCommandOf(view, volumes);
  return copied.flatMap((volume) => recoveryCommandOf(view, [volume]) ?? [])[0];
}

/** Whether a volume is being replaced, follows another volume of its task, or is about to fail over. */
function isUnderWay({ view, nowMs, usage }: CountedContext, volume: Volume): boolean {
  const { action } = nodeLossPolicyOf(view, volume);
  const group = action === 'wait' ? [volume] : groupOf(view, volume);
  if (group.some(({ operation }) => replacesData(operation?.kind))) return true;
  if (action !== 'standby' || !volume.standby || !usage) return false;
  return obstacleOf(view, volume, { usage, nowMs })?.isLasting === false;
}

function intactText(view: StoreView, absence: Absence | undefined, volumes: readonly Volume[]): string {
  if (absence === undefined) return 'starting the machine or its daemon loses nothing';
  const held = volumes.some((volume) => promiseOf(view, volume)) ? ', so the failover is held back' : '';
  return `the node has announced its absence and has all writes${held}: ${RETURNS[absence]} loses nothing`;
}

function lossText(
  view: StoreView,
  command: string,
  volumes: readonly Volume[],
  absence: Absence | undefined,
): string {
  const copies = volumes
    .flatMap((volume) => recoveryOf(view, volume) ?? [])
    .filter(({ isComplete }) => !isComplete);
  if (copies.length === 0) return `"${command}" continues without it, and loses no transaction`;
  const sinceMs = Math.min(...copies.map(({ atMs }) => atMs));
  const mayRun = absence === undefined || absence === 'DaemonStopped';
  const caution = mayRun ? '; the old tasks may still run, so switch the machine off first' : '';
  return `"${command}" continues without it, and loses the writes since ${timeText(sinceMs)}${caution}`;
}
