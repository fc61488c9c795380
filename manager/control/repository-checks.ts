import { DAY_MS, HOUR_MS, MINUTE_MS } from '#proto/base/duration.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import type { RepositoryCheck, RepositoryFindings } from '#proto/types/volumes/backup-state.ts';
import { checkOf } from '#proto/types/volumes/repository.ts';
import { recordedBackups } from '../orchestrator/volumes/missing-backups.ts';
import { whyNoRepository } from '../orchestrator/volumes/operations/begin.ts';
import { outcomeOf } from '../orchestrator/volumes/operations/operation.ts';
import type { StoreView } from '../store/view.ts';

/* When the leader reads which part of a repository back. Pure. */

/** One part a day, so that all data is read within a month. */
const PARTS = 28;
/** Leaves the storage to the first backups of all volumes. */
const FIRST_CHECK_MS = 10 * MINUTE_MS;
const RETRY_MS = HOUR_MS;
const REPOSITORIES_MAX = 100;

/** A repository that has backups of the managers, or of a volume. */
export interface UsedRepository {
  /** Those of a volume that name the repository and its secrets; none for the swarm's. */
  readonly labels: LabelMap;
  readonly backups: readonly EndedBackup[];
}

interface EndedBackup {
  readonly endedAtMs: number;
  readonly hasWarning: boolean;
}

/** Returns the repositories by location. */
export function usedRepositories(view: StoreView): Map<string, UsedRepository> {
  const used = new Map<string, UsedRepository>();
  for (const { volume, backup, repository } of recordedBackups(view)) {
    const labels = volume?.labels ?? {};
    // The secrets of a removed stack are gone, while its volumes stay.
    if (volume?.users.length === 0 && whyNoRepository(view, volume) !== undefined) continue;
    const endedAtMs = (volume && outcomeOf(volume, 'backup')?.endedAtMs) ?? backup.atMs;
    const known = used.get(repository) ?? { labels, backups: [] };
    used.set(repository, {
      ...known,
      backups: [...known.backups, { endedAtMs, hasWarning: backup.warning !== undefined }],
    });
  }
  return used;
}

/** Returns the stored checks of the used repositories, and new ones for those without. */
export function currentChecks(view: StoreView, nowMs: number): RepositoryCheck[] {
  return [...usedRepositories(view).keys()].slice(0, REPOSITORIES_MAX).map((repository) => {
    const stored = checkOf(view.cluster, repository);
    // A cycle that lies further ahead comes from a wrong clock.
    if (stored !== undefined && stored.cycleAtMs <= nowMs + 2 * DAY_MS) return stored;
    const { atMs: _, ...findings } = stored ?? {};
    return { ...findings, repository, cycleAtMs: nowMs + FIRST_CHECK_MS, partsRead: 0 };
  });
}

/** Returns when the next check is due. A backup may heal damage, or warn of it, so then a check follows at once. */
export function checkDueAtMs(check: RepositoryCheck, { backups }: UsedRepository): number {
  const { atMs = 0, damage, error, isRequested } = check;
  const isDoubtful = backups.some(
    ({ endedAtMs, hasWarning }) => endedAtMs > atMs && (hasWarning || (damage ?? error) !== undefined),
  );
  if (isRequested || isDoubtful) return 0;
  return error === undefined ? partDueAtMs(check) : atMs + RETRY_MS;
}

function partDueAtMs({ cycleAtMs, partsRead }: RepositoryCheck): number {
  return cycleAtMs + partsRead * DAY_MS;
}

export function nextPartOf({
  isRequested,
  partsRead,
}: RepositoryCheck): Readonly<Record<'number' | 'of', number>> {
  return isRequested ? { number: 1, of: 1 } : { number: partsRead + 1, of: PARTS };
}

/** Returns the state after a check that began at `atMs`. A check ahead of the schedule does not advance it. */
export function afterCheck(
  check: RepositoryCheck,
  atMs: number,
  result: RepositoryFindings | { readonly error: string },
): RepositoryCheck {
  const { isRequested, error: _error, ...known } = check;
  if ('error' in result) return { ...known, atMs, ...result };
  const { damage: _damage, rottenPacks: _rotten, ...progress } = known;
  const done = { ...progress, atMs, ...result };
  if (isRequested) return { ...done, cycleAtMs: atMs + DAY_MS, partsRead: 0, allReadAtMs: atMs };
  if (atMs < partDueAtMs(check)) return done;
  if (check.partsRead + 1 < PARTS) return { ...done, partsRead: check.partsRead + 1 };
  return { ...done, cycleAtMs: atMs + DAY_MS, partsRead: 0, allReadAtMs: check.cycleAtMs };
}
