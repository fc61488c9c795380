import { messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Retention } from '#proto/types/settings/backup-types.ts';
import type { VolumeBackup } from '#proto/types/volumes/backup-state.ts';
import { type BackupSubject, deletableOf, type StoredBackup } from '#proto/types/volumes/backups.ts';
import { isSameLine } from '#proto/types/volumes/lines.ts';
import { expiredBatchesOf } from '#proto/types/volumes/log-archive.ts';
import { newestSharedOf } from '#proto/types/volumes/moments.ts';
import { countSeries, seriesKeyOf } from '#proto/types/volumes/series.ts';
import { hasFailed } from './failures.ts';
import { type LockModules, type LockWait, whenUnlocked } from './locks.ts';
import { parseExpired } from './output.ts';
import { type Credentials, PATIENT } from './restic.ts';
import { type Listing, listRepository } from './snapshots.ts';

const POSTPONED_MS_MAX = 12 * 3_600_000;
/** Other backups wait during a prune. What exceeds this is left for the next one. */
const REPACK_MAX = '1G';

interface Rule {
  readonly subject: BackupSubject;
  readonly keep: Retention;
  /** The backup that was just written. */
  readonly id: string;
}

type Snapshot = Pick<StoredBackup, 'id'>;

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

  /** Returns the count of the other backups, and a warning if those that have expired cannot be deleted. */
  async apply(
    access: Credentials,
    rule: Rule,
    signal: AbortSignal,
  ): Promise<Pick<VolumeBackup, 'series' | 'warning'>> {
    if (rule.subject.holdsImages) return {};
    const key = `${access.repository} ${seriesKeyOf(rule.subject)}`;
    await this.#withdraw(key);
    let counted: Pick<VolumeBackup, 'series'> = {};
    try {
      const listing = await listRepository(access, this.#modules.restic, { patience: PATIENT, signal });
      const { backups: stored } = listing;
      const deletable = await this.#deletable(access, rule, stored, signal);
      const written = stored.find(({ id }) => id === rule.id);
      if (written) counted = { series: countSeries(written, stored, deletable) };
      const expired = [...deletable, ...this.#expiredLog(rule, listing)];
      await this.#forget(access, expired, { waitMsMax: 0, signal }).catch((error: unknown) => {
        if (!hasFailed(error, 'locked')) throw error;
        this.#postpone(key, access, expired);
      });
      return counted;
    } catch (error) {
      signal.throwIfAborted();
      return { ...counted, warning: `older backups were not deleted: ${messageOf(error)}` };
    }
  }

  /** The log of a database expires also after its label is gone. */
  #expiredLog({ subject }: Rule, listing: Listing): Snapshot[] {
    const { volume } = subject;
    return volume
      ? expiredBatchesOf(listing, { ...subject, volume: volume.name }, this.#modules.clock.wallMs())
      : [];
  }

  async #forget(access: Credentials, backups: readonly Snapshot[], wait: LockWait): Promise<void> {
    if (backups.length === 0) return;
    const ids = backups.map(({ id }) => id);
    const args = [
      'forget',
      '--quiet',
      ...ids,
      '--prune',
      `--max-repack-size=${REPACK_MAX}`,
      '--cleanup-cache',
    ];
    const call = { args, patience: PATIENT, signal: wait.signal };
    await whenUnlocked(access, () => this.#modules.restic.call(access, call), wait, this.#modules);
  }

  async #deletable(
    access: Credentials,
    { subject, keep }: Rule,
    stored: readonly StoredBackup[],
    signal: AbortSignal,
  ): Promise<StoredBackup[]> {
    const { restic, clock } = this.#modules;
    const key = seriesKeyOf(subject);
    const series = stored.filter((each) => seriesKeyOf(each) === key);
    const counts = Object.entries(keep).map(([period, count]) => `--keep-${period}=${count}`);
    const unprotected = deletableOf(series, series.slice(0, -1), clock.wallMs());
    if (counts.length === 0 || unprotected.length === 0) return [];
    const args = ['forget', '--dry-run', '--group-by=', ...counts, '--json', `--tag=${key}`];
    const output = await restic.call(access, { args, patience: PATIENT, isReadOnly: true, signal });
    const expired = new Set(parseExpired(Buffer.concat(output).toString()).map(({ id }) => id));
    const shared = lastSharedOf(subject, stored);
    const deletable = unprotected.filter(({ id }) => expired.has(id) && id !== shared?.id);
    if (!deletable.some(({ imagesId }) => imagesId)) return deletable;
    // Images go with the last backup of the managers that names them. The newest may belong to one that is being written.
    const needed = new Set(
      series.filter((each) => !deletable.includes(each)).map(({ imagesId }) => imagesId),
    );
    const imagesKey = seriesKeyOf({ ...subject, holdsImages: true });
    const images = stored.filter((each) => seriesKeyOf(each) === imagesKey);
    return [...deletable, ...images.slice(0, -1).filter(({ id }) => !needed.has(id))];
  }

  #postpone(key: string, access: Credentials, backups: readonly Snapshot[]): void {
    const ending = new AbortController();
    const ended = this.#forget(access, backups, { waitMsMax: POSTPONED_MS_MAX, signal: ending.signal })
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

/** The uploads of the other volumes of a pause may yet fail, so the last backup that all have stays. */
function lastSharedOf(subject: BackupSubject, stored: readonly StoredBackup[]): StoredBackup | undefined {
  const { volume, moment } = subject;
  if (volume === undefined || moment === undefined || moment.volumes.length < 2) return undefined;
  const own = stored.filter((each) => isSameLine(each, subject));
  return newestSharedOf(own, volume.name, moment.volumes);
}
