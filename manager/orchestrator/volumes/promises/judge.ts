import { absenceOf } from '#proto/types/conditions.ts';
import type { Node } from '#proto/types/objects.ts';
import { isRebooting } from '#proto/types/reboot.ts';
import { VOLUME_SETTINGS } from '#proto/types/settings/volume-table.ts';
import { isAskedToStop } from '#proto/types/states.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { type StoreView, wholeOf } from '../../../store/view.ts';
import { nodeNameOf } from '../../slots.ts';
import { boundTasksOf } from '../bindings.ts';
import { isClaimComing } from '../database/reasons.ts';
import { hasData, hasLiveData, type Placed } from '../operations/begin.ts';
import { whyUnfenceable } from '../operations/failover.ts';
import { groupOf } from '../operations/group.ts';
import { type OperationContext, settingsOfVolume } from '../operations/operation.ts';
import { standbyTargetOf } from '../operations/standby.ts';
import {
  type Flaw,
  type FlawContext,
  type Group,
  quorumFlawOf,
  refusalFlawOf,
  restartFlawOf,
  silenceFlawOf,
} from './flaws.ts';
import { EVENTUALLY_MS, ImaginedLoss } from './imagined-loss.ts';
import { usageWith } from './usage.ts';

/* Checks beforehand that the loss of a node would end as the label `shoal.volume.on-node-loss` promises. */

export interface BrokenPromise extends Flaw {
  /** Stands for all volumes that share its tasks. */
  readonly volume: string;
  readonly summary: string;
  /** The next standby copy or scheduled backup mends it. */
  readonly isPassing: boolean;
}

/** In a larger cluster, a lost node's tasks spread thinly, and placing each would take long. */
const PLACING_NODES_MAX = 50;

const PROMISES = {
  standby: 'fail over',
  restore: 'be restored',
  empty: 'start empty',
  wait: undefined,
} as const;

/** Returns what a volume's labels say that it does without its node; undefined if it waits. */
export function promiseOf(view: StoreView, volume: Volume): string | undefined {
  return volume.data && PROMISES[settingsOfVolume(view, volume).onNodeLoss ?? 'wait'];
}

/** Imagines the loss of each node that has promised data of this view. Yields after each node. */
export function* brokenPromises(
  scoped: StoreView,
  context: OperationContext,
): Generator<undefined, BrokenPromise[]> {
  const view = wholeOf(scoped);
  const promised = [...scoped.volumes.all()].filter(hasData).filter((volume) => promiseOf(view, volume));
  const broken: BrokenPromise[] = [];
  for (const id of new Set(promised.map(({ data }) => data.nodeId))) {
    const node = view.nodes.get(id);
    if (node && !isRebooting(node) && !absenceOf(node)) broken.push(...judgeNode({ ...context, view }, node));
    yield;
  }
  return broken.filter(({ volume }) => scoped.volumes.get(volume) !== undefined);
}

function judgeNode(context: FlawContext, node: Node): BrokenPromise[] {
  const { view } = context;
  const groups = groupsOn(view, node);
  const present = flawsOf(context, node, groups);
  if (!present.some(Boolean)) return [];
  const lasting = flawsOf(
    context,
    node,
    groups.map((group) => withNextCopies(context, group)),
  );
  return groups.flatMap(([volume], index) => {
    const flaw = present[index] && (lasting[index] ?? present[index]);
    if (flaw === undefined) return [];
    return { ...flaw, volume: volume.id, summary: summaryOf(view, volume, flaw), isPassing: !lasting[index] };
  });
}

function summaryOf(view: StoreView, volume: Placed, { kind }: Flaw): string {
  if (kind === 'silence')
    return `volume ${volume.id}: its tasks would stop responding if the node of its standby copy were lost`;
  const lost = `${kind === 'restart' ? 'the disk of ' : ''}${nodeNameOf(view.nodes, volume.data.nodeId)}`;
  return `volume ${volume.id} would not ${promiseOf(view, volume)} if ${lost} were lost`;
}

/** Returns the groups with a promise that tasks need now. Each is named after a volume with labels of its own, if it has one. */
function groupsOn(view: StoreView, node: Node): Group[] {
  const isHere = (volume: Volume): volume is Placed =>
    volume.data?.nodeId === node.id && hasLiveData(view, volume);
  const promised = view.volumes
    .byNode(node.id)
    .filter(isHere)
    .filter((volume) => promiseOf(view, volume));
  const [seen, groups] = [new Set<string>(), [] as Group[]];
  for (const volume of promised.sort((a, b) => Number(!a.labels) - Number(!b.labels))) {
    if (seen.has(volume.id)) continue;
    const others = groupOf(view, volume)
      .filter(isHere)
      .filter(({ id }) => id !== volume.id);
    for (const { id } of others) seen.add(id);
    groups.push([volume, ...others]);
  }
  return groups.filter((group) => !group.flatMap((each) => boundTasksOf(view, each)).every(isAskedToStop));
}

/** Returns the flaw of each group, if it has one. Earlier groups take room from later ones. */
function flawsOf(context: FlawContext, node: Node, groups: readonly Group[]): (Flaw | undefined)[] {
  const loss = new ImaginedLoss(context.view, node, groups.flat(), context);
  if (mayLackRoom(context, node, groups)) loss.placeOtherTasks();
  return groups.map((group) => {
    const reason = loss.replace(group);
    return (
      quorumFlawOf(context, group) ??
      (reason === undefined ? undefined : refusalFlawOf(context, group, loss, reason)) ??
      restartFlawOf(context, group) ??
      silenceFlawOf(context, group)
    );
  });
}

/** False if the groups find room even beside all tasks of the lost node, so that it does not matter where these go. */
function mayLackRoom({ view, usage, nowMs }: FlawContext, node: Node, groups: readonly Group[]): boolean {
  if (view.nodes.size > PLACING_NODES_MAX) return false;
  const crowded = usageWith(usage, () => usage.nodes.of(node.id));
  const loss = new ImaginedLoss(view, node, groups.flat(), { usage: crowded, nowMs });
  return groups.some((group) => loss.replace(group) !== undefined);
}

/** Returns the volumes as their next round and their next scheduled backup would leave them. */
function withNextCopies({ view, usage, nowMs }: FlawContext, group: Group): Group {
  const [first, ...others] = group;
  const choice = standbyTargetOf(view, group, first.data.nodeId, { usage, nowMs: EVENTUALLY_MS });
  const copy = 'nodeId' in choice && { id: 0, ...choice, atMs: nowMs };
  const renewed = (volume: Placed): Placed => {
    const { onNodeLoss, backupSchedule = 'never' } = settingsOfVolume(view, volume);
    const getsBackup = backupSchedule !== 'never' || volume.operation?.kind === 'backup';
    // With its claim, a database fails over like any other volume.
    const { [VOLUME_SETTINGS.database.label]: database, ...labels } = volume.labels ?? {};
    return {
      ...volume,
      ...(database && isClaimComing(view, volume) && { labels }),
      ...(onNodeLoss === 'standby' &&
        copy && { standby: { ...copy, isFenced: !whyUnfenceable(view, volume) } }),
      ...(onNodeLoss === 'restore' && getsBackup && { lastBackup: { id: '', atMs: nowMs, sizeBytes: 0 } }),
    };
  };
  return [renewed(first), ...others.map(renewed)];
}
