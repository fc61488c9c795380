import { messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Retention } from '#proto/types/settings/backup-types.ts';
import {
  type BackupSubject,
  deletableOf,
  type StoredBackup,
  seriesTagsOf,
} from '#proto/types/volumes/backups.ts';
import { isSameLine } from '#proto/types/volumes/lines.ts';
import { newestSharedOf } from '#proto/types/volumes/moments.ts';
import { hasFailed } from './failures.ts';
import { type LockModules, type LockWait, whenUnlocked } from './locks.ts';
import { parseForgetting, parseSnapshots } from './output.ts';
import { type Credentials, PATIENT } from './restic.ts';

const POSTPONED_MS_MAX = 12 * 3_600_000;
/** Other backups wait during a prune. What exceeds this is left for the next one. */
const REPACK_MAX = '1G';

interface Rule {
  readonly subject: BackupSubject;
  readonly keep: Retention;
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
  async apply(access: Credentials, rule: Rule, signal: AbortSignal): Promise<string | undefined> {
    const key = `${access.repository} ${seriesTagsOf(rule.subject).join()}`;
    await this.#withdraw(key);
    if (Object.keys(rule.keep).length === 0) return undefined;
    try {
      await this.#forget(access, rule, { waitMsMax: 0, signal });
      return undefined;
    } catch (error) {
      signal.throwIfAborted();
      if (!hasFailed(error, 'locked')) return `older backups were not deleted: ${messageOf(error)}`;
      this.#postpone(key, access, rule);
      return undefined;
    }
  }

  async #forget(access: Credentials, rule: Rule, wait: LockWait): Promise<void> {
    const { signal } = wait;
    const forget = async (): Promise<void> => {
      const ids = (await this.#deletable(access, rule, signal)).map(({ id }) => id);
      const args = [
        'forget',
        '--quiet',
        ...ids,
        '--prune',
        `--max-repack-size=${REPACK_MAX}`,
        '--cleanup-cache',
      ];
      if (ids.length > 0) await this.#modules.restic.call(access, { args, patience: PATIENT, signal });
    };
    await whenUnlocked(access, forget, wait, this.#modules);
  }

  /** Images go with the last backup of the managers that names them. The newest may belong to one that is being written. */
  async #deletable(
    access: Credentials,
    { subject, keep }: Rule,
    signal: AbortSignal,
  ): Promise<StoredBackup[]> {
    const read = async (of: BackupSubject, ...args: string[]): Promise<string> => {
      const call = {
        args: [...args, '--json', `--tag=${seriesTagsOf(of).join(',')}`],
        patience: PATIENT,
        signal,
      };
      return Buffer.concat(await this.#modules.restic.call(access, { ...call, isReadOnly: true })).toString();
    };
    const counts = Object.entries(keep).map(([period, count]) => `--keep-${period}=${count}`);
    const { series, expired } = parseForgetting(
      await read(subject, 'forget', '--dry-run', '--group-by=', ...counts),
    );
    const shared = expired.length > 0 ? await this.#newestShared(access, subject, signal) : undefined;
    const deletable = deletableOf(series, expired).filter(({ id }) => id !== shared?.id);
    if (!deletable.some(({ imagesId }) => imagesId)) return deletable;
    const needed = series
      .filter(({ id }) => !deletable.some((each) => each.id === id))
      .map(({ imagesId }) => imagesId);
    const images = parseSnapshots(await read({ ...subject, holdsImages: true }, 'snapshots'));
    return [...deletable, ...images.slice(0, -1).filter(({ id }) => !needed.includes(id))];
  }

  /** The uploads of the other volumes of a pause may yet fail, so the last backup that all have stays. */
  async #newestShared(
    access: Credentials,
    subject: BackupSubject,
    signal: AbortSignal,
  ): Promise<StoredBackup | undefined> {
    const { volume, moment, clusterId, epoch } = subject;
    if (volume === undefined || moment === undefined || moment.volumes.length < 2) return undefined;
    const args = ['snapshots', '--json', `--tag=cluster=${clusterId},epoch=${epoch}`];
    const output = await this.#modules.restic.call(access, {
      args,
      patience: PATIENT,
      isReadOnly: true,
      signal,
    });
    const own = parseSnapshots(Buffer.concat(output).toString()).filter((each) => isSameLine(each, subject));
    return newestSharedOf(own, volume.name, moment.volumes);
  }

  #postpone(key: string, access: Credentials, rule: Rule): void {
    const ending = new AbortController();
    const ended = this.#forget(access, rule, { waitMsMax: POSTPONED_MS_MAX, signal: ending.signal })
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
