import { messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Retention } from '#proto/types/settings/backup-types.ts';
import { type BackupSubject, seriesTagsOf } from '#proto/types/volumes/backups.ts';
import { hasFailed } from './failures.ts';
import { type LockModules, type LockWait, whenUnlocked } from './locks.ts';
import { type Credentials, PATIENT } from './restic.ts';

const POSTPONED_MS_MAX = 12 * 3_600_000;
/** Other backups wait during a prune. What exceeds this is left for the next one. */
const REPACK_MAX = '1G';

/** Returns the arguments that delete the old backups of one series; undefined if all are kept. */
function forgetArgsOf(subject: BackupSubject, keep: Retention): string[] | undefined {
  const counts = Object.entries(keep).map(([period, count]) => `--keep-${period}=${count}`);
  if (counts.length === 0) return undefined;
  const series = [`--tag=${seriesTagsOf(subject).join(',')}`, '--group-by='];
  return [
    'forget',
    '--quiet',
    ...series,
    ...counts,
    '--prune',
    `--max-repack-size=${REPACK_MAX}`,
    '--cleanup-cache',
  ];
}

interface Postponed {
  readonly ending: AbortController;
  readonly ended: Promise<void>;
}

/**
 * Deletes old backups. While other backups run, that is postponed: with a common schedule, a small volume would otherwise
 * always find the repository in use.
 */
export class Retentions implements AsyncDisposable {
  readonly #modules: LockModules & { readonly log: Log };
  /** By repository and series. */
  readonly #postponed = new Map<string, Postponed>();

  constructor(modules: LockModules & { readonly log: Log }) {
    this.#modules = modules;
  }

  /** Returns a warning if the backups cannot be deleted. */
  async apply(
    access: Credentials,
    { subject, keep }: { readonly subject: BackupSubject; readonly keep: Retention },
    signal: AbortSignal,
  ): Promise<string | undefined> {
    const key = `${access.repository} ${seriesTagsOf(subject).join()}`;
    await this.#withdraw(key);
    const args = forgetArgsOf(subject, keep);
    if (args === undefined) return undefined;
    try {
      await this.#forget(access, args, { waitMsMax: 0, signal });
      return undefined;
    } catch (error) {
      signal.throwIfAborted();
      if (!hasFailed(error, 'locked')) return `older backups were not deleted: ${messageOf(error)}`;
      this.#postpone(key, access, args);
      return undefined;
    }
  }

  async #forget(access: Credentials, args: readonly string[], wait: LockWait): Promise<void> {
    const call = { args, patience: PATIENT, signal: wait.signal };
    await whenUnlocked(access, () => this.#modules.restic.call(access, call), wait, this.#modules);
  }

  #postpone(key: string, access: Credentials, args: readonly string[]): void {
    const ending = new AbortController();
    const ended = this.#forget(access, args, { waitMsMax: POSTPONED_MS_MAX, signal: ending.signal })
      .catch((err: unknown) => {
        if (!ending.signal.aborted) this.#modules.log.warn('cannot delete old backups', { series: key, err });
      })
      .finally(() => this.#postponed.delete(key));
    this.#postponed.set(key, { ending, ended });
  }

  async #withdraw(key: string): Promise<void> {
    const postponed = this.#postponed.get(key);
    postponed?.ending.abort(new Error('the deletion of old backups was withdrawn'));
    await postponed?.ended;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#postponed.keys()].map((key) => this.#withdraw(key)));
  }
}
