import { mkdir } from 'node:fs/promises';
import type { Clock } from '#proto/base/clock.ts';
import { messageOf, refused, type ShoalError } from '#proto/base/errors.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import { unmountedFolderAbove } from '../../core/linux/files/configured-mounts.ts';
import { hasFailed } from './failures.ts';
import { BRIEF, isFolder, type Restic } from './restic.ts';

interface Modules {
  readonly restic: Pick<Restic, 'call'>;
  readonly clock: Clock;
  /** The machine's name, for messages. */
  readonly hostname: string;
}

const CREATION_MS_MAX = 120_000;
const CHECK_EVERY_MS = 2_000;

/**
 * Returns the access to a repository after checking that it can be written. Creates a missing repository, or waits for the
 * backup that may create it; `accessNow` is called again for each attempt.
 */
export async function prepareRepository(
  accessNow: () => Promise<RepositoryAccess> | RepositoryAccess,
  modules: Modules,
  signal: AbortSignal,
): Promise<RepositoryAccess> {
  const { clock, hostname } = modules;
  const untilMs = clock.monotonicMs() + CREATION_MS_MAX;
  for (;;) {
    // In this order: a repository that appears between the two is then found.
    const access = await accessNow();
    if (await exists(access, modules, signal)) return access;
    checkMayBeNew(access, hostname);
    if (access.mayCreate) return create(access, modules, signal);
    if (clock.monotonicMs() >= untilMs)
      throw notThere(
        access,
        hostname,
        'another backup was to create it. Check that all nodes see the same storage',
      );
    await clock.sleep(CHECK_EVERY_MS, signal);
  }
}

/** Takes a lock, which shows that the repository can be written. */
async function exists(access: RepositoryAccess, { restic }: Modules, signal: AbortSignal): Promise<boolean> {
  try {
    await restic.call(access, { args: ['cat', 'config'], patience: BRIEF, signal });
    return true;
  } catch (error) {
    if (hasFailed(error, 'missing')) return false;
    if (hasFailed(error, 'locked')) return true;
    throw error;
  }
}

/** Throws if a repository that was not found is probably just not mounted. */
export function checkMayBeNew(access: RepositoryAccess, hostname: string): void {
  const unmounted = isFolder(access) ? unmountedFolderAbove(access.repository) : undefined;
  if (unmounted !== undefined) throw notThere(access, hostname, `${unmounted} is not mounted. Mount it`);
  if (!access.hasBackups) return;
  const remedy = isFolder(access) ? 'Mount the same directory on every node' : 'Check its server';
  throw notThere(
    access,
    hostname,
    `this cluster has written backups to it. ${remedy}; if the repository is lost, create it with "restic init" as docs/guides/backups.md describes`,
  );
}

async function create(
  access: RepositoryAccess,
  modules: Modules,
  signal: AbortSignal,
): Promise<RepositoryAccess> {
  if (isFolder(access))
    await mkdir(access.repository, { recursive: true, mode: 0o700 }).catch((error: unknown) => {
      throw notThere(
        access,
        modules.hostname,
        `its directory cannot be created (${messageOf(error)}). Choose another one`,
      );
    });
  try {
    await modules.restic.call(access, { args: ['init', '--quiet'], patience: BRIEF, signal });
  } catch (error) {
    // Another cluster may have been faster.
    if (!(await exists(access, modules, signal))) throw error;
  }
  return access;
}

function notThere({ repository }: RepositoryAccess, hostname: string, why: string): ShoalError {
  return refused(`${hostname} finds no repository at ${repository}: ${why}`);
}
