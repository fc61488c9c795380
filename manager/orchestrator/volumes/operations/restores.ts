import { invalid, refused, ShoalError } from '#proto/base/errors.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { INHERITED_SETTINGS, VOLUME_SETTINGS } from '#proto/types/settings/volume-table.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import type { LogTarget } from '#proto/types/volumes/database-log.ts';
import { folderOfLoss } from '#proto/types/volumes/losses.ts';
import type { BackupChoice, Volume, WriteLoss } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import { nodeNameOf } from '../../slots.ts';
import { uidPrefixOf } from '../unused.ts';
import { asGroup, firstPhaseOfRestore, peersOf, whyNoRepository } from './begin.ts';
import { groupOf } from './group.ts';
import { findLoss } from './losses.ts';
import { lossOf, whyNoTarget } from './nodes.ts';
import type { OperationContext } from './operation.ts';
import { begun, isOperating, nextOperationId, put, replacingStampOf, withdrawn } from './operation.ts';
import type { Started } from './requests.ts';
import { checkFor, findVolume, NOT_FOLLOWED, nodeForNewData, REQUESTED, started } from './requests.ts';
import { chooseTarget } from './target.ts';

/* Turns a request to restore volumes into changes of rows, like requests.ts. */

/** One volume of a restore. Its name needs no row. */
export interface RestoreItem extends BackupChoice {
  /** The name of a new volume that gets the backup. */
  readonly as?: string;
  /** `database` is the name of another item, or of this one. */
  readonly logTarget?: LogTarget;
}

export interface RestoreRequest {
  readonly items: readonly RestoreItem[];
  /** If absent, the leader chooses. */
  readonly nodeId?: NodeId | undefined;
}

/** Each row names all others, and all rows must fit into one log entry. */
export const RESTORED_VOLUMES_MAX = 64;

/** Replaces the data of volumes by backups, or creates volumes from them. Either all get their new files, or none. */
export function beginRestore(view: StoreView, request: RestoreRequest, context: OperationContext): Started {
  const { items } = request;
  checkItems(items);
  const targets = items.map((item) => ({
    item,
    volume: withoutBackup(view, checkedTargetOf(view, item), items, context.nowMs),
  }));
  const volumes = targets.map(({ volume }) => volume);
  const id = nextOperationId(view, volumes);
  const common = {
    id,
    reason: REQUESTED,
    ...asGroup(volumes),
  } as const;
  const first = { uid: `${uidPrefixOf(view)}restored-${id}`, generation: 1 };
  const along = volumes.map((volume) => volume.id);
  const nodes = new Map<string, NodeId>();
  const rows = targets.map(({ item, volume }) => {
    const { as: _, logTarget: _target, ...restoreFrom } = item;
    const company = companyOf(view, item.volume);
    const nodeId = nodeFor(
      view,
      volume,
      item,
      { wanted: request.nodeId ?? nodes.get(company), along },
      context,
    );
    nodes.set(company, nodeId);
    const stamp = volume.data ? replacingStampOf(volume.data) : first;
    return begun(
      volume,
      { ...common, nodeId, stamp, ...firstPhaseOfRestore(restoreFrom, logTargetOf(item, items)) },
      context.nowMs,
    );
  });
  return started(rows.map(put));
}

/** Withdraws the automatic backup of a database that is restored whole. One follows each restore, and must not hold up an undo. */
function withoutBackup(
  view: StoreView,
  volume: Volume,
  items: readonly RestoreItem[],
  nowMs: number,
): Volume {
  if (!isOperating(volume) || volume.operation.kind !== 'backup' || !volume.operation.isAutomatic)
    return volume;
  const peers = peersOf(view, volume);
  const isWhole = peers.every(({ id }) => items.some((item) => (item.as ?? item.volume) === id));
  return isWhole && peers.some(({ log }) => log)
    ? (withdrawn(volume, 'a restore has begun', nowMs) as Volume)
    : volume;
}

/** All volumes of a restore take the same phases. */
function logTargetOf({ logTarget }: RestoreItem, items: readonly RestoreItem[]): LogTarget | undefined {
  if (logTarget === undefined) return items.some((each) => each.logTarget) ? {} : undefined;
  const database = items.find(({ volume }) => volume === logTarget.database);
  if (database?.logTarget === undefined || items.some(({ asidePath }) => asidePath !== undefined))
    throw invalid(
      `a replay needs a backup of volume ${logTarget.database} in the same restore, and no AsidePath`,
    );
  return { ...database.logTarget, database: database.as ?? database.volume };
}

/** Returns the same value for volumes that share tasks. Nothing tells that of unused ones, so they all stay together. */
export function companyOf(view: StoreView, name: string): string {
  const volume = view.volumes.get(name);
  return volume?.users.length ? (groupOf(view, volume)[0]?.id ?? name) : '';
}

function checkItems(items: readonly RestoreItem[]): void {
  if (items.length === 0 || items.length > RESTORED_VOLUMES_MAX)
    throw invalid(`expected 1 to ${RESTORED_VOLUMES_MAX} volumes to restore, found ${items.length}`);
  const names = items.map(({ volume, as }) => as ?? volume);
  const twice = names.find((name, at) => names.indexOf(name) < at);
  if (twice !== undefined) throw invalid(`volume ${twice} is named twice: name it once`);
}

function checkedTargetOf(view: StoreView, { volume: name, as, asidePath, lossId }: RestoreItem): Volume {
  const check = checkFor('restore', name);
  if (as !== undefined && asidePath !== undefined && lossId === undefined)
    throw invalid(
      `volume ${name}: only the directory of a loss can be restored under another name: add its LossID`,
    );
  if (as === name)
    throw invalid(
      `cannot restore volume ${name} as ${name}: a new volume needs another name. To replace the data, leave out --as`,
    );
  const volume = volumeToRestore(view, name, as ?? name);
  check(volume.data === undefined && volume.users.length > 0 ? NOT_FOLLOWED : undefined);
  if (asidePath === undefined) check(whyNoRepository(view, view.volumes.get(name) ?? volume));
  return volume;
}

function nodeFor(
  view: StoreView,
  volume: Volume,
  item: RestoreItem,
  { wanted, along }: { readonly wanted: NodeId | undefined; readonly along: readonly string[] },
  context: OperationContext,
): NodeId {
  const { volume: name, as, asidePath } = item;
  const check = checkFor('restore', name);
  const original = as === undefined ? undefined : view.volumes.get(name);
  const nodeId =
    asidePath === undefined
      ? (wanted ?? (original && trialNodeOf(view, original, context)))
      : nodeOfAside(view, findVolume(view, name), item);
  return nodeForNewData(view, volume, { nodeId, along }, context, check);
}

export function requireFolderOfLoss(
  volume: Volume,
  loss: WriteLoss,
): NonNullable<ReturnType<typeof folderOfLoss>> {
  const folder = folderOfLoss(volume, loss);
  if (folder !== undefined) return folder;
  throw refused(
    `no node reports the old data of volume ${volume.id}, which was on ${loss.nodeName}: bring that machine back with its disk, or join it to the swarm again`,
  );
}

/** Paths repeat from node to node, so only that of the replaced data counts. */
function nodeOfAside(view: StoreView, volume: Volume, { asidePath: path, lossId }: RestoreItem): NodeId {
  const { id, copies, data } = volume;
  const lost = lossId === undefined ? undefined : requireFolderOfLoss(volume, findLoss(volume, lossId));
  const nodeId = (lost ?? data?.replacement?.former)?.nodeId;
  const asides = lost ? [lost] : (copies.find((copy) => copy.nodeId === nodeId)?.asides ?? []);
  if (nodeId === undefined || !asides.some((aside) => aside.path === path))
    throw refused(`volume ${id} has no replaced data at ${path}: see "shoal volume inspect ${id}"`);
  const name = nodeNameOf(view.nodes, nodeId);
  if (nodeId === data?.nodeId ? lossOf(view, nodeId) : whyNoTarget(view, nodeId))
    throw refused(
      `the replaced data of volume ${id} is on node ${name}, which takes no tasks: make it ready and active first`,
    );
  return nodeId;
}

/** Returns a node on which the tasks of a volume may run, for a copy of it. No task names the copy yet. */
function trialNodeOf(view: StoreView, original: Volume, { usage }: OperationContext): NodeId | undefined {
  const choice = chooseTarget(view, usage, groupOf(view, original), {});
  return 'nodeId' in choice ? choice.nodeId : undefined;
}

/** Docker's rule for the names of volumes, within the length of a file name. */
const VOLUME_NAME = /^[a-zA-Z0-9][a-zA-Z0-9_.-]{1,199}$/;

function volumeToRestore(view: StoreView, source: string, name: string): Volume {
  const known = view.volumes.get(name);
  if (known !== undefined && name === source) return known;
  if (!VOLUME_NAME.test(name))
    throw invalid(`invalid volume name "${name}": expected 2 to 200 characters of [a-zA-Z0-9][a-zA-Z0-9_.-]`);
  if (known?.data !== undefined || known?.copies.some(({ folder }) => folder !== undefined))
    throw new ShoalError(
      'CONFLICT',
      `cannot restore volume ${source} as ${name}: that volume exists. Choose another name${known.users.length > 0 ? '' : `, or run "shoal volume rm ${name}"`}`,
    );
  const labels = repositoryLabelsOf(view.volumes.get(source));
  const empty = { id: name, version: 0, createdAtMs: 0, updatedAtMs: 0, users: [], copies: [], outcomes: [] };
  return { ...empty, ...known, ...(Object.keys(labels).length > 0 && { labels }) };
}

/** Returns the labels with which a volume that is restored under another name finds the repository, and loads its dump. */
function repositoryLabelsOf(source: Volume | undefined): LabelMap {
  const { backupRepository, backupPasswordSecret, backupKeysSecret } = INHERITED_SETTINGS;
  const names: string[] = [
    backupRepository.label,
    backupPasswordSecret.label,
    backupKeysSecret.label,
    VOLUME_SETTINGS.backupCommand.label,
    VOLUME_SETTINGS.restoreCommand.label,
    STACK_LABEL,
  ];
  return Object.fromEntries(Object.entries(source?.labels ?? {}).filter(([label]) => names.includes(label)));
}
