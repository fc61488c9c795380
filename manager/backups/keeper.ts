import type { Clock } from '#proto/base/clock.ts';
import { codeOf, messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import type { ManagersBackup } from '#proto/types/volumes/backup-state.ts';
import { repositoryOfManagers } from '#proto/types/volumes/repository.ts';
import { retryOutOfSequence } from '../control/retry.ts';
import { mayWriteTable } from '../store/releases.ts';
import type { Store } from '../store/view.ts';
import type { Repositories } from './repositories.ts';
import { backupDueAtMs, withBackupState } from './state.ts';

export interface BackupKeeperModules {
  readonly store: Pick<Store, 'view' | 'update' | 'subscribe'>;
  readonly repositories: Pick<Repositories, 'prepare' | 'save'>;
  /** Returns the managers' state in the format of a backup, with secrets. */
  readonly contents: () => AsyncIterable<Uint8Array>;
  readonly clock: Clock;
  readonly log: Log;
}

/** Longest pause between two checks, so that a step of the clock is noticed. */
const CHECK_EVERY_MS = 60_000;
const RETRY_MS = 5_000;

/** Writes the managers' backups, scheduled and requested, while this manager leads. Runs until the signal aborts. */
export async function keepManagersBackedUp(modules: BackupKeeperModules, signal: AbortSignal): Promise<void> {
  const { store, clock, log } = modules;
  const wake = new WakeSignal();
  using stack = new DisposableStack();
  stack.defer(
    store.subscribe(({ events }) => {
      if (events.some(({ table }) => table === 'cluster')) wake.up();
    }),
  );
  while (!signal.aborted) {
    const waitMs = await takeStep(modules, signal).catch((err: unknown) => {
      if (!signal.aborted && codeOf(err) !== 'OUT_OF_SEQUENCE')
        log.warn("cannot start or record the managers' backup, retrying", { err });
      return RETRY_MS;
    });
    await wake.within(waitMs, clock, signal).catch(() => undefined);
  }
}

/** Performs a backup that was started, or starts one that is due. Returns the time until the next check. */
async function takeStep(modules: BackupKeeperModules, signal: AbortSignal): Promise<number> {
  const { store, clock } = modules;
  const view = store.view();
  const { cluster } = view;
  if (cluster === undefined) return CHECK_EVERY_MS;
  if (cluster.backup?.startedAtMs !== undefined) {
    await record(modules, await backUp(modules, signal));
    return 0;
  }
  const nowMs = Math.floor(clock.wallMs());
  const waitMs = (backupDueAtMs(cluster, nowMs) ?? Infinity) - nowMs;
  if (waitMs > 0) return Math.min(waitMs, CHECK_EVERY_MS);
  // The state of backups came with the same release as the table of volumes.
  if (!mayWriteTable('volume', view, nowMs)) return CHECK_EVERY_MS;
  await store.update(withBackupState(cluster, { ...cluster.backup, startedAtMs: nowMs }));
  return 0;
}

type Outcome = Pick<ManagersBackup, 'last' | 'failure'>;

async function backUp(modules: BackupKeeperModules, signal: AbortSignal): Promise<Outcome> {
  const { store, repositories, contents, clock, log } = modules;
  try {
    const access = await repositories.prepare(() => repositoryOfManagers(store.view()), signal);
    const keep = swarmSettingsOf(store.view().cluster?.spec).backupKeep;
    // The schedule follows the store's clock.
    const atMs = Math.floor(clock.wallMs());
    const written = await repositories.save(access, { source: contents, keep, signal });
    log.info('backed up the managers', { backup: written.id, repository: access.repository });
    return { last: { ...written, atMs } };
  } catch (err) {
    signal.throwIfAborted();
    log.warn('cannot back up the managers', { err });
    return { failure: { atMs: Math.floor(clock.wallMs()), error: messageOf(err) } };
  }
}

async function record({ store }: BackupKeeperModules, outcome: Outcome): Promise<void> {
  await retryOutOfSequence(async () => {
    const { cluster } = store.view();
    if (cluster === undefined) return;
    const last = cluster.backup?.last;
    await store.update(withBackupState(cluster, { ...(last && { last }), ...outcome }));
  });
}
