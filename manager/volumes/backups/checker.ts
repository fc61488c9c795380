import { messageOf } from '#proto/base/errors.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { RepositoryCheck } from '#proto/types/volumes/backup-state.ts';
import { PARTS, partAt } from '#proto/types/volumes/parts.ts';
import { repositoryAccessOf } from '#proto/types/volumes/repository.ts';
import { withBackupState } from '../../control/backup-state.ts';
import {
  afterCheck,
  checkDueAtMs,
  currentChecks,
  nextPartOf,
  type UsedRepository,
  usedRepositories,
} from '../../control/repository-checks.ts';
import { type DutyModules, runDuty } from '../../leader/duty.ts';
import { retryOutOfSequence } from '../../store/retry.ts';
import type { StoreEvent } from '../../store/view.ts';
import { markMissingBackups } from './missing.ts';
import { partOf } from './parts.ts';
import type { Repositories } from './repositories.ts';

export interface CheckerModules extends DutyModules {
  readonly repositories: Pick<Repositories, 'verify' | 'list'>;
}

const PAUSE_MS = 500;
const ERROR_CHARS_MAX = 1_000;

/** Looks for the recorded backups and reads the data of the repositories back while this manager leads. Runs until the signal aborts. */
export function keepRepositoriesChecked(modules: CheckerModules, signal: AbortSignal): Promise<void> {
  const concerns = (event: StoreEvent): boolean =>
    event.table === 'volume' && event.row?.lastBackup?.id !== event.previous?.lastBackup?.id;
  const iterate = (): Promise<number> => runIteration(modules, signal);
  return runDuty(
    { name: 'repository-checks', tables: ['cluster'], concerns, pauseMs: PAUSE_MS, iterate },
    modules,
    signal,
  );
}

/** Returns the time until the next check. */
async function runIteration(modules: CheckerModules, signal: AbortSignal): Promise<number> {
  const { store, clock } = modules;
  const [view, nowMs] = [store.view(), Math.floor(clock.wallMs())];
  if (view.cluster === undefined) return Infinity;
  const [repositoryChecks, used] = [currentChecks(view, nowMs), usedRepositories(view)];
  if (!sameValue(repositoryChecks, view.cluster.repositoryChecks ?? []))
    await store.update(withBackupState(view.cluster, { repositoryChecks }));
  let waitMs = Infinity;
  for (const check of repositoryChecks) {
    const repository = used.get(check.repository) as UsedRepository;
    waitMs = Math.min(waitMs, checkDueAtMs(check, repository) - nowMs);
    if (waitMs > 0) continue;
    await record(check, afterCheck(check, nowMs, await verify(check, repository, modules, signal)), modules);
    return 0;
  }
  return waitMs;
}

async function verify(
  check: RepositoryCheck,
  { labels }: UsedRepository,
  { store, repositories }: CheckerModules,
  signal: AbortSignal,
): Promise<Parameters<typeof afterCheck>[2]> {
  try {
    const view = store.view();
    const whole = repositoryAccessOf(view, labels);
    const part = PARTS.find((each) => partAt(whole.repository, each) === check.repository);
    const access = part ? partOf(whole, part, view.cluster) : whole;
    await markMissingBackups(access, { store, repositories }, signal);
    return await repositories.verify(access, nextPartOf(check), signal);
  } catch (error) {
    signal.throwIfAborted();
    return { error: messageOf(error).slice(0, ERROR_CHARS_MAX).toWellFormed() };
  }
}

/** A request that has come during the check stays. */
async function record(
  before: RepositoryCheck,
  after: RepositoryCheck,
  { store }: CheckerModules,
): Promise<void> {
  await retryOutOfSequence(async () => {
    const { cluster } = store.view();
    const repositoryChecks = cluster?.repositoryChecks?.map((stored) => {
      if (stored.repository !== after.repository) return stored;
      return stored.isRequested && !before.isRequested ? { ...after, isRequested: true } : after;
    });
    if (cluster && repositoryChecks) await store.update(withBackupState(cluster, { repositoryChecks }));
  });
}
