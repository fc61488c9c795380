import type { PlannedRestore, RestorePlan, RestoreSource, RestoreWish } from '#proto/api/restores.ts';
import type { BackupView } from '#proto/api/volumes.ts';
import { isoTime } from '#proto/base/duration.ts';
import { refused } from '#proto/base/errors.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import { VOLUME_SETTINGS } from '#proto/types/settings/volume-table.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { runsRestoreCommand } from '#proto/types/volumes/contents.ts';
import { newerInOtherLines } from '#proto/types/volumes/forks.ts';
import { isOfCluster, writerName } from '#proto/types/volumes/lines.ts';
import type { BackupOfVolume, BackupSet } from '#proto/types/volumes/moments.ts';
import { volumesOf } from '#proto/types/volumes/moments.ts';
import { formerAsOfMs, snapshotMsOf } from '#proto/types/volumes/replacements.ts';
import { whyRestoreIgnoresErrors } from '#proto/types/volumes/restore-command.ts';
import type { AsideFolder, Volume } from '#proto/types/volumes/volume.ts';
import { volumeBackupViews } from '../../api/convert/backup-replies.ts';
import { timestamp } from '../../api/convert/time.ts';
import { nodeNameOf } from '../../orchestrator/slots.ts';
import { whySharedNetwork } from '../../orchestrator/volumes/operations/failover.ts';
import { wantedTasksOf } from '../../orchestrator/volumes/operations/load-tasks.ts';
import { outcomeOf } from '../../orchestrator/volumes/operations/operation.ts';
import { findVolume } from '../../orchestrator/volumes/operations/requests.ts';
import type { RestoreItem } from '../../orchestrator/volumes/operations/restores.ts';
import type { StoreView } from '../../store/view.ts';
import type { Catalog } from './catalog.ts';
import { rowsOf, volumesOfStack } from './catalog.ts';
import type { Choice } from './choice.ts';
import { chooseBackups } from './choice.ts';
import { dueJobsAfter } from './due-jobs.ts';
import { imageWarningsOf, replaysFor } from './logs.ts';
import { loneMemberDangers } from './members.ts';

/* Says what a restore would replace, and by what. Pure. */

export function planRestore(
  view: StoreView,
  wish: RestoreWish,
  catalog: Catalog,
  lost: readonly string[] = [],
): RestorePlan {
  const choice = chooseBackups(view, wish, catalog);
  if (wish.Stack !== undefined) requireWholeStack(view, wish.Stack, choice);
  const replays = replaysFor(view, wish, choice.sets, catalog, lost);
  const Volumes = choice.sets
    .flatMap(({ backups, atMs }) => backups.map((backup) => plannedOf(view, { ...backup, atMs }, catalog)))
    .map((planned) => ({ ...planned, ...replays.get(planned.Name) }))
    .sort((a, b) => a.Name.localeCompare(b.Name));
  const ofContents = choice.sets
    .flatMap(({ backups }) => backups)
    .flatMap((backup) => [
      ...dumpWarningsOf(view, backup),
      ...excludeWarningsOf(view, backup),
      ...imageWarningsOf(view, backup),
    ]);
  const times = choice.sets
    .flatMap(({ backups }) => backups)
    .map(({ volume: { name }, moment, atMs }) => {
      const replayedAt = replays.get(name)?.ReplayedAt;
      return [name, replayedAt ? Date.parse(replayedAt) : (moment?.beganAtMs ?? atMs)] as const;
    });
  const Dangers = loneMemberDangers(
    view,
    Volumes.map(({ Name }) => Name),
  );
  return {
    Volumes,
    ...(Dangers.length > 0 && { Dangers }),
    ...dueJobsAfter(view, new Map(times)),
    Warnings: [...fitWarningsOf(view, wish, choice), ...ofContents, ...lineWarningsOf(choice, catalog)],
  };
}

/** The repository of a removed volume is known only from the stack's files. */
function requireWholeStack(view: StoreView, stack: string, { sets }: Choice): void {
  if (volumesOfStack(view, stack).some(({ users }) => users.length > 0)) return;
  const backups = sets.flatMap((set) => set.backups);
  const waysOut = 'deploy the stack first, and restore then; or name the volumes with "shoal volume restore"';
  const restored = sets.flatMap(volumesOf);
  const unknown = backups
    .flatMap(({ volumesElsewhere = [] }) => volumesElsewhere)
    .filter((name) => !restored.includes(name) && view.volumes.get(name)?.data === undefined);
  if (unknown.length > 0)
    throw refused(
      `stack ${stack} is not deployed, and the backups of ${[...new Set(unknown)].join(', ')} are in a repository that only its files name: ${waysOut}`,
    );
  if (
    backups.some(({ stack: tagged, volume }) => tagged === undefined && !view.volumes.get(volume.name)?.data)
  )
    throw refused(
      `stack ${stack} is not deployed, and its backups are of a release that did not record all its volumes: ${waysOut}`,
    );
}

function lineWarningsOf({ sets }: Choice, { backups, access }: Catalog): string[] {
  return sets
    .flatMap((set) => set.backups)
    .flatMap((chosen) => {
      const newer = isOfCluster(chosen, access) && newerInOtherLines(chosen, backups, access).at(-1);
      return newer
        ? `Backup ${newer.id} of ${chosen.volume.name} is newer, but not in this cluster's line: ${writerName(newer)} has written it.`
        : [];
    });
}

function plannedOf(view: StoreView, backup: BackupOfVolume, { access }: Catalog): PlannedRestore {
  const { name } = backup.volume;
  const row = view.volumes.get(name);
  const [{ ID, At, Origin, Live }] = volumeBackupViews([backup], access, {
    name,
    uid: row?.data?.stamp.uid,
  }) as [BackupView];
  const LoadsDump = runsRestoreCommand(backup.contents, row?.labels);
  return { ...replacedOf(view, name), BackupID: ID, At, Origin, LoadsDump, ...(Live && { Live }) };
}

export function replacedOf(
  view: StoreView,
  Name: string,
): Pick<PlannedRestore, 'Name' | 'Node' | 'Services'> {
  const row = view.volumes.get(Name);
  const nodeId = row?.data?.nodeId;
  const active = new Set(wantedTasksOf(view, row ? [row] : []).map(({ serviceId }) => serviceId));
  const Services = [...active].flatMap((id) => view.services.get(id)?.spec.name ?? []);
  return { Name, Services, ...(nodeId && { Node: nodeNameOf(view.nodes, nodeId) }) };
}

function boundSpecsOf({ services }: StoreView, row: Volume | undefined): ServiceSpec[] {
  return (row?.users ?? []).flatMap(
    ({ serviceId, isBound }) => (isBound && services.get(serviceId)?.spec) || [],
  );
}

function fitWarningsOf(
  view: StoreView,
  wish: RestoreWish,
  { sets, missing, skipped: [skipped] }: Choice,
): string[] {
  const known = [...sets.flatMap(volumesOf), ...missing];
  const staying = rowsOf(view, wish).filter(({ id }) => !known.includes(id));
  const guessed = sets.filter(({ backups }) => backups.length > 1 && !backups[0]?.moment);
  return [
    ...missing.map((name) => `Volume ${name} has no backup of that time, and stays as it is.`),
    ...staying.map(({ id }) => `Volume ${id} shares a task with a restored one, and stays as it is.`),
    ...guessed.map(
      (set) =>
        `The backups of ${volumesOf(set).join(', ')} do not name their pause, so they were matched by their times.`,
    ),
    ...(skipped ? [skippedText(skipped)] : []),
  ];
}

function skippedText(set: BackupSet): string {
  return `${volumesOf(set).join(', ')} has a newer backup, of ${isoTime(set.atMs)}, but other volumes have none that fits it. "shoal volume restore --alone" takes it.`;
}

/** A backup does not record its patterns, so this names the current ones. A dump makes up for what they exclude. */
function excludeWarningsOf(view: StoreView, { volume: { name }, contents }: BackupOfVolume): string[] {
  const labels = view.volumes.get(name)?.labels ?? {};
  const { backupExcludes, restoreCommand } = volumeSettingsOf({ labels });
  if (!backupExcludes?.length || restoreCommand || contents === 'dump') return [];
  return [
    `Volume ${name} excludes ${backupExcludes.join(', ')} from its backups. The restored volume will have only the files that are in the backup.`,
  ];
}

function dumpWarningsOf(view: StoreView, { id, volume: { name }, contents }: BackupOfVolume): string[] {
  const row = view.volumes.get(name);
  const { label } = VOLUME_SETTINGS.restoreCommand;
  if (!runsRestoreCommand(contents, row?.labels))
    return contents === 'dump'
      ? [`Backup ${id} has a dump: no task can use it unless volume ${name} has the label ${label}.`]
      : [];
  const ofClients = boundSpecsOf(view, row)
    .flatMap((spec) => whySharedNetwork(view, spec) ?? [])
    .map(
      (reason) =>
        `Stop the clients first. They can connect while the dump of ${name} is loaded, because ${reason}.`,
    );
  const unsafe = whyRestoreIgnoresErrors(row?.labels);
  return unsafe === undefined ? ofClients : [`Volume ${name}: ${unsafe} first.`, ...ofClients];
}

/** Takes back the last restore of the wish's volumes, with all volumes that it has replaced. */
export function planUndo(view: StoreView, wish: RestoreWish): RestorePlan {
  const named =
    wish.Stack === undefined
      ? (wish.Volumes ?? []).map((name) => findVolume(view, name))
      : volumesOfStack(view, wish.Stack);
  const restoreOf = ({ data }: Volume): number =>
    data?.replacement?.kind === 'restore' && data.replacement.former ? data.replacement.operationId : 0;
  const last = Math.max(0, ...named.map(restoreOf));
  const what = wish.Stack === undefined ? `volume ${wish.Volumes?.join(', ')}` : `stack ${wish.Stack}`;
  if (last === 0) throw refused(`no restore has replaced data of ${what}, so there is nothing to undo`);
  const rows = (wish.Alone ? named : [...view.volumes.all()]).filter((row) => restoreOf(row) === last);
  const ofOthers = named.flatMap((row) =>
    rows.includes(row) ? [] : `Volume ${row.id} was not in the last restore, and stays as it is.`,
  );
  const Warnings = [...ofOthers, ...rows.flatMap(failedSinceWarningsOf)];
  const times = new Map(rows.map((row) => [row.id, formerMsOf(row)]));
  return { Volumes: rows.map((row) => formerDataOf(view, row)), ...dueJobsAfter(view, times), Warnings };
}

/** A repeated load has an id of its own, but belongs to the restore that is undone. */
function failedSinceWarningsOf(volume: Volume): string[] {
  const { replacement, pendingLoad } = volume.data ?? {};
  const last = outcomeOf(volume, 'restore');
  if (!replacement || pendingLoad || !last?.error || last.id <= replacement.operationId) return [];
  return [
    `The last restore of volume ${volume.id} failed and changed nothing. This undoes the earlier restore of ${isoTime(replacement.atMs)}.`,
  ];
}

/** The files of a cancelled restore may have been set aside earlier with the same generation. */
function formerFolderOf({ data, copies }: Volume): AsideFolder | undefined {
  const { former } = data?.replacement ?? {};
  return copies
    .flatMap(({ nodeId, asides }) => (nodeId === former?.nodeId ? asides : []))
    .filter(({ generation }) => generation === former?.generation)
    .sort((a, b) => b.sinceMs - a.sinceMs)[0];
}

function formerMsOf(volume: Volume): number {
  const { former, atMs = 0 } = volume.data?.replacement ?? {};
  return formerAsOfMs({ atMs }, snapshotMsOf(formerFolderOf(volume), former?.mark));
}

function formerDataOf(view: StoreView, volume: Volume): PlannedRestore {
  const [{ id, data }, aside] = [volume, formerFolderOf(volume)];
  const { former, atMs = 0 } = data?.replacement ?? {};
  if (aside === undefined)
    throw refused(
      `no node reports the replaced data of volume ${id}: see "shoal volume inspect ${id}", or restore a backup`,
    );
  return {
    ...replacedOf(view, id),
    AsidePath: aside.path,
    // After a failed restore, the files are from before the first attempt.
    At: timestamp(snapshotMsOf(aside, former?.mark) ?? Math.min(atMs, aside.sinceMs)),
    Origin: 'this volume',
    LoadsDump: false,
  };
}

export function itemOf({ Name, BackupID, AsidePath, LossID, As, Replay }: RestoreSource): RestoreItem {
  const until = Replay?.Until !== undefined && { untilMs: Date.parse(Replay.Until) };
  return {
    volume: Name,
    ...(BackupID !== undefined && { backupId: BackupID }),
    ...(AsidePath !== undefined && { asidePath: AsidePath }),
    ...(LossID !== undefined && { lossId: LossID }),
    ...(As !== undefined && { as: As }),
    ...(Replay && { logTarget: { database: Replay.Database, ...until } }),
  };
}
