import { messageOf, refused } from '#proto/base/errors.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import type { ManagersBackup } from '#proto/types/volumes/backup-state.ts';
import { isAt } from '#proto/types/volumes/parts.ts';
import { isSwarmsPassword, repositoryOfManagers } from '#proto/types/volumes/repository.ts';
import { recordAfter } from '#proto/types/volumes/series.ts';
import { backupDueAtMs, withBackupState } from '../../control/backup-state.ts';
import { type DutyModules, runDuty } from '../../leader/duty.ts';
import { retryOutOfSequence } from '../../store/retry.ts';
import type { StoreEvent, StoreView } from '../../store/view.ts';
import { hasParts, partOf } from './parts.ts';
import type { Repositories } from './repositories.ts';

export interface BackupKeeperModules extends DutyModules {
  readonly repositories: Pick<Repositories, 'list' | 'prepare' | 'save'>;
  /** Returns the managers' state in the format of a backup, with secrets. */
  readonly contents: () => AsyncIterable<Uint8Array>;
  /** Returns a temporary folder with the images that no registry has; undefined if there are none. */
  readonly exportImages: (
    signal: AbortSignal,
  ) => Promise<(AsyncDisposable & { readonly path: string }) | undefined>;
}

const RETRY_MS = 5_000;

/** Writes the managers' backups, scheduled and requested, while this manager leads. Runs until the signal aborts. */
export function keepManagersBackedUp(modules: BackupKeeperModules, signal: AbortSignal): Promise<void> {
  const iterate = (): Promise<number> => runIteration(modules, signal);
  const concerns = (event: StoreEvent): boolean =>
    event.table === 'deployment' && event.row?.status.result !== undefined;
  return runDuty(
    { name: 'managers-backup', tables: ['cluster'], concerns, retryMs: RETRY_MS, iterate },
    modules,
    signal,
  );
}

/** Performs a backup that was started, or starts one that is due. Returns the time until the next check. */
async function runIteration(modules: BackupKeeperModules, signal: AbortSignal): Promise<number> {
  const { store, clock } = modules;
  const view = store.view();
  const { cluster } = view;
  if (cluster === undefined) return Infinity;
  if (cluster.backup?.startedAtMs !== undefined) {
    await record(modules, await backUp(modules, signal));
    return 0;
  }
  const nowMs = Math.floor(clock.wallMs());
  const waitMs = (backupDueAtMs(cluster, nowMs, lastDeploymentEndMs(view)) ?? Infinity) - nowMs;
  if (waitMs > 0) return waitMs;
  await store.update(withBackupState(cluster, { backup: { ...cluster.backup, startedAtMs: nowMs } }));
  return 0;
}

function lastDeploymentEndMs({ deployments }: StoreView): number {
  return Iterator.from(deployments.all()).reduce(
    (last, { status }) => Math.max(last, status.endedAtMs ?? 0),
    0,
  );
}

type Outcome = Pick<ManagersBackup, 'last' | 'failure'>;

async function backUp(modules: BackupKeeperModules, signal: AbortSignal): Promise<Outcome> {
  const { store, repositories, contents, clock, log } = modules;
  try {
    const whole = repositoryOfManagers(store.view());
    const isInPart = await hasParts(store.view(), whole, modules, signal);
    const access = await (isInPart
      ? preparePart(whole, modules, signal)
      : repositories.prepare(() => whole, signal));
    const keep = swarmSettingsOf(store.view().cluster?.spec).backupKeep;
    // The schedule follows the store's clock.
    const atMs = Math.floor(clock.wallMs());
    const { imagesId, error } = await saveImages(access, isInPart, modules, signal);
    const written = await repositories.save(access, {
      of: { isInPart, ...(imagesId && { imagesId }) },
      async *source() {
        // The state would carry the new password into a repository that the former one opens.
        if (!isSwarmsPassword(store.view(), whole.password))
          throw refused("the swarm's password has changed during the backup: start it again");
        yield* contents();
      },
      keep,
      signal,
    });
    log.info('backed up the managers', { backup: written.id, repository: access.repository });
    return {
      last: { ...written, atMs },
      ...(error !== undefined && { failure: { atMs: Math.floor(clock.wallMs()), error } }),
    };
  } catch (err) {
    signal.throwIfAborted();
    log.warn('cannot back up the managers', { err });
    return { failure: { atMs: Math.floor(clock.wallMs()), error: messageOf(err) } };
  }
}

/**
 * Before its first backup, also prepares the part `volumes`. That shows that the storage is mounted if volumes have backups, and
 * no node may create that part once the managers have one.
 */
async function preparePart(
  whole: RepositoryAccess,
  { store, repositories }: BackupKeeperModules,
  signal: AbortSignal,
): Promise<RepositoryAccess> {
  const { cluster } = store.view();
  const managers = partOf(whole, 'managers', cluster);
  if (isAt(cluster?.backup?.last, whole.repository))
    return await repositories.prepare(() => managers, signal);
  const volumes = partOf(whole, 'volumes');
  await repositories.prepare(
    () => ({ ...volumes, mayCreate: repositoryOfManagers(store.view()).mayCreate }),
    signal,
  );
  return await repositories.prepare(() => ({ ...managers, hasBackups: false, mayCreate: true }), signal);
}

/** The state is worth saving also without the images. */
async function saveImages(
  access: RepositoryAccess,
  isInPart: boolean,
  { repositories, exportImages }: BackupKeeperModules,
  signal: AbortSignal,
): Promise<{ readonly imagesId?: string; readonly error?: string }> {
  try {
    await using folder = await exportImages(signal);
    if (folder === undefined) return {};
    const request = { of: { holdsImages: true, isInPart }, source: folder.path, keep: {}, signal };
    return { imagesId: (await repositories.save(access, request)).id };
  } catch (error) {
    signal.throwIfAborted();
    return { error: `the backup lacks the images that no registry has: ${messageOf(error)}` };
  }
}

async function record({ store }: BackupKeeperModules, outcome: Outcome): Promise<void> {
  await retryOutOfSequence(async () => {
    const view = store.view();
    const { cluster } = view;
    if (cluster === undefined) return;
    const startedAtMs = cluster.backup?.startedAtMs ?? 0;
    const isRequested =
      (backupDueAtMs(cluster, startedAtMs, lastDeploymentEndMs(view)) ?? Infinity) > startedAtMs;
    const last = outcome.last
      ? recordAfter(cluster.backup?.last, outcome.last, isRequested)
      : cluster.backup?.last;
    await store.update(withBackupState(cluster, { backup: { ...outcome, ...(last && { last }) } }));
  });
}
