import type { RestoreWish } from '#proto/api/restores.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import type { StoredBackup } from '#proto/types/volumes/backups.ts';
import { isOfCluster } from '#proto/types/volumes/backups.ts';
import { locationOf, repositoryAccessOf } from '#proto/types/volumes/repository.ts';
import type { Volume, VolumeUser } from '#proto/types/volumes/volume.ts';
import { groupOf } from '../../orchestrator/volumes/operations/group.ts';
import { settingsOfVolume } from '../../orchestrator/volumes/operations/operation.ts';
import { findVolume } from '../../orchestrator/volumes/operations/requests.ts';
import type { StoreView } from '../../store/view.ts';
import { wholeOf } from '../../store/view.ts';
import { volumesAccessOf } from '../backups/parts.ts';
import type { Repositories } from '../backups/repositories.ts';

/* Finds the volumes that a restore is about, and reads their backups. */

export interface Catalog {
  /** The backups that the caller may restore, sorted by time. */
  readonly backups: readonly StoredBackup[];
  /** Tells which backups are this cluster's. */
  readonly access: RepositoryAccess;
}

export interface CatalogModules {
  readonly repositories: Pick<Repositories, 'list'>;
}

/** Returns the followed volumes that a stack's services use; if there are none, those that it has left behind. */
export function volumesOfStack(view: StoreView, stack: string): Volume[] {
  const isOfStack = ({ serviceId, isBound }: VolumeUser): boolean =>
    isBound && view.services.get(serviceId)?.spec.labels?.[STACK_LABEL] === stack;
  const followed = [...view.volumes.all()].filter(({ data }) => data !== undefined);
  const used = followed.filter(({ users }) => users.some(isOfStack));
  return used.length > 0
    ? used
    : followed.filter(({ labels, users }) => users.length === 0 && labels?.[STACK_LABEL] === stack);
}

/** Returns the rows of the volumes that a wish names, and of those that share tasks with them. */
export function rowsOf(view: StoreView, { Stack, Volumes = [] }: RestoreWish): Volume[] {
  // Backups are found by name, which another project or cluster may have had before.
  const named =
    Stack === undefined
      ? Volumes.flatMap((name) => (view.whole ? findVolume(view, name) : view.volumes.get(name)) ?? [])
      : volumesOfStack(view, Stack);
  if (view.whole && named.length === 0)
    throw new ShoalError('NOT_FOUND', `stack ${Stack} not found, or without volumes`);
  return [...new Set(named.flatMap((volume) => groupOf(view, volume)))];
}

/** Reads each repository of the wish's volumes once. A volume without a row has its backups in the swarm's. */
export async function readCatalog(
  view: StoreView,
  wish: RestoreWish,
  { repositories }: CatalogModules,
  signal: AbortSignal,
): Promise<Catalog> {
  const rows = rowsOf(view, wish).filter(
    (row) => wish.Volumes?.includes(row.id) || (!wish.Alone && settingsOfVolume(view, row).backupRepository),
  );
  const isRemoved = wish.Stack !== undefined && rows.every(({ users }) => users.length === 0);
  const needsSwarms =
    rows.length === 0 ||
    (isRemoved && swarmSettingsOf(wholeOf(view).cluster?.spec).backupRepository) ||
    wish.Volumes?.some((name) => !view.volumes.get(name));
  const labels = [...rows.map((row) => row.labels), ...(needsSwarms ? [undefined] : [])];
  const accesses = labels.map((each) => repositoryAccessOf(wholeOf(view), each));
  let backups: StoredBackup[] = [];
  for (const access of new Map(accesses.map((each) => [each.repository, each])).values()) {
    const part = await volumesAccessOf(wholeOf(view), access, { repositories }, signal);
    const all = await repositories.list(part, signal);
    backups = backups.concat(all.filter((backup) => isRestorable(view, backup, access)));
  }
  return { backups: backups.sort((a, b) => a.atMs - b.atMs), access: accesses[0] as RepositoryAccess };
}

/** A node looks only in the repository that a volume's labels name. Members get only the backups of their present volumes. */
function isRestorable(view: StoreView, backup: StoredBackup, access: RepositoryAccess): boolean {
  if (backup.volume === undefined) return false;
  const row = view.volumes.get(backup.volume.name);
  if (view.whole && !(backup.volume.uid === row?.data?.stamp.uid && isOfCluster(backup, access)))
    return false;
  return locationOf(wholeOf(view), row?.labels) === access.repository;
}
