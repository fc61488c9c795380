import { memoize } from '#proto/base/memoize.ts';
import { volumesPasswordOf } from '#proto/base/volumes-password.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import type { StoredBackup } from '#proto/types/volumes/backups.ts';
import { type Part, partAt } from '#proto/types/volumes/parts.ts';
import { checkOf, isSwarmsPassword, type RepositoryView } from '#proto/types/volumes/repository.ts';
import { recordedBackups } from '../../orchestrator/volumes/missing-backups.ts';
import type { StoreView } from '../../store/view.ts';
import type { Repositories } from './repositories.ts';

/* Finds out whether a location has parts (proto/types/volumes/parts.ts), and returns the access to one. */

export interface PartsModules {
  readonly repositories: Pick<Repositories, 'list'>;
}

const PASSWORDS_MAX = 64;
const derivedPasswords = new Map<string, string>();
const derive = memoize(derivedPasswords, (password: string) => {
  if (derivedPasswords.size >= PASSWORDS_MAX) derivedPasswords.clear();
  return volumesPasswordOf(password);
});

/** Returns the access to a part of the location that `access` names. */
export function partOf(
  access: RepositoryAccess,
  part: Part,
  cluster?: RepositoryView['cluster'],
): RepositoryAccess {
  const repository = partAt(access.repository, part);
  const password = part === 'volumes' ? derive(access.password) : access.password;
  return { ...access, repository, password, rottenPacks: checkOf(cluster, repository)?.rottenPacks ?? [] };
}

/** Returns the access to the repository that has the volumes' backups. */
export async function volumesAccessOf(
  view: StoreView,
  access: RepositoryAccess,
  modules: PartsModules,
  signal: AbortSignal,
): Promise<RepositoryAccess> {
  return (await hasParts(view, access, modules, signal)) ? partOf(access, 'volumes', view.cluster) : access;
}

/**
 * Returns whether a location has parts, or will get them. For the swarm's password, the answer "no" gives that password to
 * workers. It therefore rests only on what no worker can forge: the managers' own record, or backups that this password opens.
 */
export async function hasParts(
  view: StoreView,
  access: RepositoryAccess,
  modules: PartsModules,
  signal: AbortSignal,
): Promise<boolean> {
  const known = recordedParts(view, access.repository);
  if (known !== undefined) return known;
  if (isSwarmsPassword(view, access.password)) return !(await isUndivided(access, modules, signal));
  if (recordedBackups(view).some(({ location }) => location === access.repository)) return false;
  // A volume's own password may be one that the swarm had earlier. If the storage fails, the caller's next use reports that.
  const backups = await listIfThere(partOf(access, 'volumes'), modules, signal).catch(() => []);
  return backups.length > 0;
}

/** Returns whether a location has parts; undefined if the records of backups do not prove either. */
export function recordedParts(view: StoreView, wanted: string): boolean | undefined {
  const records = recordedBackups(view).filter(({ location }) => location === wanted);
  if (records.some(({ volume, repository }) => volume === undefined && repository === wanted)) return false;
  return records.some(({ repository }) => repository !== wanted) ? true : undefined;
}

/** Whether the location itself is a repository with backups. A worker could move the part `managers` there, which must not count. */
export async function isUndivided(
  access: RepositoryAccess,
  modules: PartsModules,
  signal: AbortSignal,
): Promise<boolean> {
  return (await listIfThere(access, modules, signal)).some(({ isInPart }) => !isInPart);
}

/** The backups in a location from which the managers are restored. */
export interface FoundBackups {
  /** Sorted by time. Those of volumes tell when a line last wrote. */
  readonly backups: readonly StoredBackup[];
  /** Returns the repository that has a backup of the managers, and its images. */
  readonly accessOf: (backup: StoredBackup) => RepositoryAccess;
}

/**
 * Lists a location without the store. Workers write to the part `volumes`, so a backup of managers in there is ignored.
 * If one repository has backups, a fault of another does not prevent their restore: a server may refuse the paths of parts.
 */
export async function findBackups(
  access: RepositoryAccess,
  modules: PartsModules,
  signal: AbortSignal,
): Promise<FoundBackups> {
  const managers = partOf(access, 'managers');
  const failures: unknown[] = [];
  const list = (each: RepositoryAccess): Promise<StoredBackup[]> =>
    listIfThere(each, modules, signal).catch((error: unknown) => {
      signal.throwIfAborted();
      failures.push(error);
      return [];
    });
  const inPart = await list(managers);
  const undivided = await list(access);
  if (inPart.length + undivided.length === 0 && failures.length > 0) throw failures[0];
  const ofWorkers = inPart.length > 0 ? await list(partOf(access, 'volumes')) : [];
  return {
    backups: [...inPart, ...undivided, ...ofWorkers.filter(({ volume }) => volume)].sort(
      (a, b) => a.atMs - b.atMs,
    ),
    accessOf: (backup) => (inPart.includes(backup) ? managers : access),
  };
}

/** Without `hasBackups`, a missing repository is listed as empty. */
function listIfThere(
  access: RepositoryAccess,
  { repositories }: PartsModules,
  signal: AbortSignal,
): Promise<StoredBackup[]> {
  return repositories.list({ ...access, hasBackups: false }, signal);
}
