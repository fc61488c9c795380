import { lstat } from 'node:fs/promises';
import { join } from 'node:path';
import { retry } from '#proto/base/backoff.ts';
import type { Clock } from '#proto/base/clock.ts';
import { Coalescer } from '#proto/base/coalescer.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { messageOf, refused } from '#proto/base/errors.ts';
import { isJsonObject } from '#proto/base/json.ts';
import type { Limiter } from '#proto/base/limiter.ts';
import type { Log } from '#proto/base/log.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { AssignedVolume, RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import type { LogArchive } from '#proto/types/volumes/database-log.ts';
import { writerOf } from '#proto/types/volumes/lines.ts';
import { isArchived, LOG_KEPT_MS } from '#proto/types/volumes/log-archive.ts';
import { replaceFile } from '../../../core/linux/files/durable.ts';
import { maybeReadJson } from '../../../core/linux/files/maybe-read.ts';
import type { Repositories } from '../../backup/repositories.ts';
import type { ChainFolders } from '../follower/chain-folders.ts';
import { type ChainKey, FIRST_SEGMENT, type Segment } from '../follower/plan/chain.ts';
import { freezeSegments } from './batch-folder.ts';
import { type ArchiveRecord, afterUpload, claimedUntilMs, hasEnded, withWholeBatch } from './plan/record.ts';

export interface ArchiveModules {
  readonly folders: Pick<ChainFolders, 'folderOf' | 'logPathOf' | 'segments' | 'freeBytes'>;
  readonly repositories: Pick<Repositories, 'saveBatch' | 'forgetSuperseded'>;
  readonly accessOf: (volume: string, signal: AbortSignal) => Promise<RepositoryAccess>;
  /** Returns whether the follower has stored all that its server had committed at the time of the call. */
  readonly catchUp: (chain: ChainKey, signal: AbortSignal) => Promise<boolean>;
  /** Called when the report, or the segments that the archive needs, have changed. */
  readonly onChange: (chain: ChainKey) => void;
  readonly uploads: Pick<Limiter, 'run'>;
  readonly clock: Clock;
  readonly log: Log;
}

const UPLOAD_EVERY_MS = 5 * MINUTE_MS;
/** If the server dies, the last check of the follower ends the range that can be restored. */
const CHECK_EVERY_MS = MINUTE_MS;
const FIRST_SEGMENT_EVERY_MS = 1_000;
/** An hour of uploads. Each listing reads all snapshots, and deleting needs the repository alone. */
const UPLOADS_KEPT_MAX = 12;
const ERROR_CHARS_MAX = 1_000;
const ATTEMPTS_MAX = 5;

/** Uploads the log of one chain to the backup repository. */
export class ChainArchive implements AsyncDisposable {
  readonly #chain: ChainKey;
  readonly #modules: ArchiveModules;
  readonly #passes = new Coalescer(() => this.#pass());
  readonly #stopping = new AbortController();
  #volume: AssignedVolume;
  #record: ArchiveRecord | undefined;
  #claimedUntilMs = 0;
  /** The repository has all commits from before this time. */
  #archivedUntilMs: number;
  #error: string | undefined;
  #isFinished = false;
  #isRequested = false;
  /** On the monotonic clock. */
  #uploadAtMs = 0;
  #cancelTimer: (() => void) | undefined;

  constructor(chain: ChainKey, volume: AssignedVolume, modules: ArchiveModules) {
    this.#chain = chain;
    this.#modules = modules;
    this.#volume = volume;
    const stored = maybeReadJson(this.#pathOf('archive.json'));
    this.#record = isJsonObject(stored) ? (stored as unknown as ArchiveRecord) : undefined;
    this.#archivedUntilMs = this.#record?.uploaded?.untilMs ?? 0;
    this.#claimedUntilMs = claimedUntilMs(volume, chain.chainId);
    void this.#passes.run();
  }

  /** A new backup, a restore and the end of the chain do not wait for the next upload. */
  assign(volume: AssignedVolume): void {
    const { chainId } = this.#chain;
    const causesOf = (each: AssignedVolume): unknown => [
      each.log?.lastBase,
      each.operation?.kind === 'restore' && each.operation.step,
      hasEnded(each, chainId),
      each.settings,
    ];
    const hasCause = !sameValue(causesOf(this.#volume), causesOf(volume));
    this.#volume = volume;
    this.#claimedUntilMs = Math.max(this.#claimedUntilMs, claimedUntilMs(volume, chainId));
    if (!hasCause) return;
    this.#isRequested ||= !hasEnded(volume, chainId);
    void this.#passes.run();
  }

  /** The name of the oldest segment that must stay; undefined if none. */
  get needsFrom(): string | undefined {
    if (this.#isFinished || !isArchived(this.#volume.settings)) return undefined;
    return this.#record?.first ?? FIRST_SEGMENT;
  }

  get report(): LogArchive | undefined {
    if (!this.#record?.repository) return undefined;
    const { sinceMs, uploaded, hasDropped } = this.#record;
    const times = { sinceMs, untilMs: this.#archivedUntilMs, uploadedUntilMs: uploaded?.untilMs ?? 0 };
    return { ...times, ...(this.#error && { error: this.#error }), ...(hasDropped && { hasDropped }) };
  }

  /** Uploads all that the database has committed until now. */
  async upload(): Promise<void> {
    this.#isRequested ||= !hasEnded(this.#volume, this.#chain.chainId);
    await this.#passes.run();
    if (this.#error !== undefined) throw refused(this.#error);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort(new Error('the archive of the chain has ended'));
    await this.#passes.idle();
    this.#cancelTimer?.();
  }

  async #pass(): Promise<void> {
    const { clock, log, onChange } = this.#modules;
    if (this.#stopping.signal.aborted || this.#isFinished) return;
    this.#cancelTimer?.();
    const stateOf = (): unknown => [this.report, this.needsFrom];
    const before = stateOf();
    try {
      await (isArchived(this.#volume.settings) ? this.#archive() : this.#forget());
      this.#error = undefined;
    } catch (err) {
      if (this.#stopping.signal.aborted) return;
      if (this.#error === undefined)
        log.warn('cannot archive the log of a database, retrying', { ...this.#chain, err });
      this.#error = messageOf(err).slice(0, ERROR_CHARS_MAX).toWellFormed();
    }
    const awaitsSegment = this.needsFrom === FIRST_SEGMENT && this.#error === undefined;
    this.#cancelTimer = clock.timer(
      awaitsSegment ? FIRST_SEGMENT_EVERY_MS : CHECK_EVERY_MS,
      () => void this.#passes.run(),
    );
    if (!sameValue(before, stateOf())) onChange(this.#chain);
  }

  async #forget(): Promise<void> {
    // The next batch must not get the number of an earlier one.
    if (this.#record) await this.#store({ ...this.#record, repository: '' });
  }

  async #archive(): Promise<void> {
    const { clock, catchUp } = this.#modules;
    const [isRequested, isEnded] = [this.#isRequested, hasEnded(this.#volume, this.#chain.chainId)];
    this.#isRequested = false;
    const listed = await this.#list();
    if (listed === undefined) {
      this.#isFinished = isEnded;
      return;
    }
    const askedAtMs = Math.floor(clock.wallMs());
    const isCaughtUp = !isEnded && (await catchUp(this.#chain, this.#stopping.signal));
    const completeUntilMs = Math.max(
      listed.record.completeUntilMs,
      this.#claimedUntilMs,
      isCaughtUp ? askedAtMs : 0,
    );
    await this.#store({ ...listed.record, completeUntilMs });
    // Without its server, the chain may be all that is left of the database.
    const isDue =
      isRequested || !isCaughtUp || this.#error !== undefined || clock.monotonicMs() >= this.#uploadAtMs;
    const isExpired = isEnded && Math.max(completeUntilMs, listed.record.fromMs) < askedAtMs - LOG_KEPT_MS;
    if (isDue && !isExpired) await this.#maybeUpload(isRequested || isEnded);
    this.#isFinished = isEnded;
  }

  /** Returns the segments of the open batch; undefined if the directory has none. */
  async #list(): Promise<{ record: ArchiveRecord; segments: Segment[]; files: string } | undefined> {
    const { folders, clock } = this.#modules;
    const all = await folders.segments(this.#chain);
    const [oldest, newest] = [all[0], all.at(-1)];
    if (oldest === undefined || newest === undefined) return undefined;
    const statOf = ({ file }: Segment) =>
      lstat(join(folders.logPathOf(this.#chain), file)).catch(() => undefined);
    // Some file systems do not record the time of creation.
    const createdAtMs = Math.ceil((await statOf(oldest))?.birthtimeMs || clock.wallMs());
    const { backupRepository } = volumeSettingsOf({ labels: this.#volume.settings });
    const record = withWholeBatch(this.#record, backupRepository?.location ?? '', {
      name: oldest.name,
      createdAtMs,
    });
    await this.#store(record);
    const files = `${record.sinceMs} ${newest.file} ${(await statOf(newest))?.mtimeMs}`;
    return { record, segments: all.filter(({ name }) => name >= record.first), files };
  }

  /** With `namesTime`, a snapshot is also written to record that no commit has followed. */
  async #maybeUpload(namesTime: boolean): Promise<void> {
    const { clock, accessOf, uploads } = this.#modules;
    const { signal } = this.#stopping;
    const { record, files } = (await this.#list()) ?? {};
    if (record === undefined) return;
    const { completeUntilMs, uploaded } = record;
    if (files !== uploaded?.files || (namesTime && completeUntilMs !== uploaded?.untilMs)) {
      const access = await accessOf(this.#chain.volume, signal);
      // The first backup creates the repository.
      if (!access.hasBackups) return;
      const hasVanished = (error: unknown, attempt: number): boolean =>
        (error as NodeJS.ErrnoException).code === 'ENOENT' && attempt < ATTEMPTS_MAX;
      await uploads.run(() => retry(() => this.#save(access), hasVanished), signal);
      await this.#maybeForget(access);
    }
    this.#archivedUntilMs = completeUntilMs;
    this.#uploadAtMs = clock.monotonicMs() + UPLOAD_EVERY_MS - CHECK_EVERY_MS / 2;
  }

  async #save(access: RepositoryAccess): Promise<void> {
    const { folders, repositories, clock } = this.#modules;
    const listed = await this.#list();
    if (listed === undefined) return;
    const [{ record, segments, files }, atMs] = [listed, Math.ceil(clock.wallMs())];
    const { number, fromMs, completeUntilMs: untilMs } = record;
    const batch = {
      ...writerOf(access),
      ...this.#chain,
      number,
      fromMs,
      untilMs,
      lastFile: segments.at(-1)?.name ?? '',
    };
    const folder = this.#pathOf('upload');
    await using _frozen = await freezeSegments(folders.logPathOf(this.#chain), segments, folder);
    await repositories.saveBatch(access, batch, folder, this.#stopping.signal);
    const freeBytes = await folders.freeBytes();
    await this.#store(afterUpload(record, { segments, atMs, freeBytes, uploaded: { untilMs, files } }));
  }

  /** A failure leaves more snapshots, but loses nothing. The next upload tries again. */
  async #maybeForget(access: RepositoryAccess): Promise<void> {
    const { repositories, log } = this.#modules;
    const record = this.#record;
    if (!record || (record.uploads < UPLOADS_KEPT_MAX && !hasEnded(this.#volume, this.#chain.chainId)))
      return;
    try {
      await repositories.forgetSuperseded(access, this.#chain.volume, this.#stopping.signal);
      await this.#store({ ...record, uploads: 0 });
    } catch (err) {
      this.#stopping.signal.throwIfAborted();
      log.warn('cannot delete replaced snapshots of a log', { ...this.#chain, err });
    }
  }

  async #store(record: ArchiveRecord): Promise<void> {
    if (sameValue(record, this.#record)) return;
    await replaceFile(this.#pathOf('archive.json'), `${JSON.stringify(record)}\n`);
    this.#record = record;
  }

  #pathOf(name: string): string {
    return join(this.#modules.folders.folderOf(this.#chain), name);
  }
}
