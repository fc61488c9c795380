import { messageOf } from '#proto/base/errors.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import type { ManagersBackup } from '#proto/types/volumes/backup-state.ts';
import { repositoryOfManagers } from '#proto/types/volumes/repository.ts';
import { backupDueAtMs, withBackupState } from '../../control/backup-state.ts';
import { type DutyModules, runDuty } from '../../leader/duty.ts';
import { mayWriteTable } from '../../store/releases.ts';
import { retryOutOfSequence } from '../../store/retry.ts';
import type { StoreEvent, StoreView } from '../../store/view.ts';
import type { Repositories } from './repositories.ts';

export interface BackupKeeperModules extends DutyModules {
  readonly repositories: Pick<Repositories, 'prepare' | 'save'>;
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
  const step = (): Promise<number> => takeStep(modules, signal);
  const concerns = (event: StoreEvent): boolean =>
    event.table === 'deployment' && event.row?.status.result !== undefined;
  return runDuty(
    { name: 'managers-backup', tables: ['cluster'], concerns, retryMs: RETRY_MS, step },
    modules,
    signal,
  );
}

/** Performs a backup that was started, or starts one that is due. Returns the time until the next check. */
async function takeStep(modules: BackupKeeperModules, signal: AbortSignal): Promise<number> {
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
  // The state of backups came with the same release as the table of volumes.
  if (!mayWriteTable('volume', view, nowMs)) return Infinity;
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
    const access = await repositories.prepare(() => repositoryOfManagers(store.view()), signal);
    const keep = swarmSettingsOf(store.view().cluster?.spec).backupKeep;
    // The schedule follows the store's clock.
    const atMs = Math.floor(clock.wallMs());
    const { imagesId, error } = await saveImages(access, modules, signal);
    const written = await repositories.save(access, {
      of: { ...(imagesId && { imagesId }) },
      source: contents,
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

/** The state is worth saving also without the images. */
async function saveImages(
  access: RepositoryAccess,
  { repositories, exportImages }: BackupKeeperModules,
  signal: AbortSignal,
): Promise<{ readonly imagesId?: string; readonly error?: string }> {
  try {
    await using folder = await exportImages(signal);
    if (folder === undefined) return {};
    return {
      imagesId: (
        await repositories.save(access, { of: { holdsImages: true }, source: folder.path, keep: {}, signal })
      ).id,
    };
  } catch (error) {
    signal.throwIfAborted();
    return { error: `the backup lacks the images that no registry has: ${messageOf(error)}` };
  }
}

async function record({ store }: BackupKeeperModules, outcome: Outcome): Promise<void> {
  await retryOutOfSequence(async () => {
    const { cluster } = store.view();
    if (cluster === undefined) return;
    const last = cluster.backup?.last;
    await store.update(withBackupState(cluster, { backup: { ...(last && { last }), ...outcome } }));
  });
}
