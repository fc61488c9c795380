import { retry } from '#proto/base/backoff.ts';
import type { Clock } from '#proto/base/clock.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { messageOf, refused, ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import type { Retention } from '#proto/types/settings/backup-types.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import type { RepositoryFindings } from '#proto/types/volumes/backup-state.ts';
import { type BackupSubject, type StoredBackup, tagsOf } from '#proto/types/volumes/backups.ts';
import { type Writer, writerOf } from '#proto/types/volumes/lines.ts';
import { supersededOf, tagsOfBatch } from '#proto/types/volumes/log-archive.ts';
import type { LogBatch } from '#proto/types/volumes/stored-backup.ts';
import type { VolumeBackup } from '#proto/types/volumes/volume.ts';
import type { PhaseJob } from '../phase-runner.ts';
import { Connections } from './connections.ts';
import { countLostFiles, type DataPart, refuseRotten, repairIndex, verify } from './damage.ts';
import { hasFailed } from './failures.ts';
import { linkWarning } from './links.ts';
import { LOCK_WAIT_MS_MAX, type LockModules, whenUnlocked } from './locks.ts';
import { parseBackupLine, parseSize, unexpected } from './output.ts';
import { checkMayBeNew, prepareRepository } from './prepare.ts';
import {
  BRIEF,
  type Call,
  type Credentials,
  PATIENT,
  Restic,
  type ResticModules,
  type ResticOpts,
} from './restic.ts';
import { Retentions } from './retention.ts';
import { listRepository } from './snapshots.ts';

export interface RepositoriesModules extends Omit<ResticModules, 'connections'> {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

export interface SaveRequest {
  readonly of: Omit<BackupSubject, keyof Writer>;
  /** A folder, or a function that returns the contents of one file for each attempt. */
  readonly source: string | (() => AsyncIterable<Uint8Array>);
  /** See PATH_PATTERNS. */
  readonly excludes?: readonly string[] | undefined;
  readonly keep: Retention;
  readonly onProgress?: PhaseJob['onProgress'];
  readonly signal: AbortSignal;
}

export interface RestoreRequest {
  readonly id: string;
  /** An empty folder. It gets the owner, mode and attributes of the folder that was saved. */
  readonly folder: string;
  readonly hasHoles: boolean;
  readonly onWritten: (bytes: number) => void;
  readonly signal: AbortSignal;
}

/** The paths in a snapshot. They are the same on every node. */
const FOLDER_PATH = '/data';
const FILE_NAME = 'managers.backup';
const RESTORE_PATH = '/restore';
/** Longer than a prune takes. */
const BATCH_LOCK_WAIT_MS_MAX = 10 * MINUTE_MS;
const ATTEMPTS_MAX = 3;
const RESTORES_HOLES_SINCE = 15;

/** What a node does with repositories of restic. */
export class Repositories implements AsyncDisposable {
  readonly connections: Connections;
  readonly #hostname: string;
  readonly #modules: LockModules & { readonly restic: Restic };
  readonly #retentions: Retentions;

  constructor(opts: ResticOpts, modules: RepositoriesModules) {
    this.connections = new Connections(modules.clock);
    const locking = { ...modules, restic: new Restic(opts, { ...modules, connections: this.connections }) };
    this.#hostname = opts.hostname;
    this.#modules = locking;
    this.#retentions = new Retentions(locking);
  }

  /** See `prepareRepository`. */
  prepare(
    accessNow: () => Promise<RepositoryAccess> | RepositoryAccess,
    signal: AbortSignal,
  ): Promise<RepositoryAccess> {
    return prepareRepository(accessNow, { ...this.#modules, hostname: this.#hostname }, signal);
  }

  /** Returns the backups of all clusters, the oldest first; none if the repository is yet to be created. */
  async list(access: RepositoryAccess, signal: AbortSignal): Promise<StoredBackup[]> {
    try {
      const how = { patience: BRIEF, signal };
      return (await repeatAfterPrune(() => listRepository(access, this.#modules.restic, how))).backups;
    } catch (error) {
      if (!hasFailed(error, 'missing')) throw error;
      checkMayBeNew(access, this.#hostname);
      return [];
    }
  }

  /** Throws unless this node can write to a repository that exists. */
  async tryOut(access: RepositoryAccess, signal: AbortSignal): Promise<void> {
    await this.prepare(() => ({ ...access, hasBackups: true }), signal);
  }

  /** Writes a backup to a prepared repository, checks that all its data is there, and deletes those that `keep` does not cover. */
  async save(access: RepositoryAccess, request: SaveRequest): Promise<VolumeBackup> {
    const { of, source, keep, signal } = request;
    const subject = { ...writerOf(access), ...of };
    const { warning: ofDamage, ...backup } = await this.#saveWhole(access, subject, request);
    await refuseRotten(access, this.#modules, signal);
    const ofLinks =
      of.volume && typeof source === 'string' && (await linkWarning(source, this.#modules.restic, signal));
    const retained = await this.#retentions.apply(access, { subject, keep, id: backup.id }, signal);
    const warning = [ofDamage, ofLinks, retained.warning].filter(Boolean).join('; ');
    return { ...backup, ...retained, repository: access.repository, ...(warning && { warning }) };
  }

  /** Writes a snapshot of a folder with all files of a batch of a database's log. It reads only the files that have changed. */
  async saveBatch(access: Credentials, batch: LogBatch, source: string, signal: AbortSignal): Promise<void> {
    // A new hard link changes the ctime of its file.
    const options = [
      '--ignore-ctime',
      `--host=log-${batch.volume}-${batch.chainId}`,
      `--tag=${tagsOfBatch(batch).join(',')}`,
    ];
    const call = {
      args: ['backup', '--json', ...options, FOLDER_PATH],
      mounts: [{ source, target: FOLDER_PATH }],
    };
    const save = (): Promise<VolumeBackup> => this.#saveOnce(access, { ...call, patience: PATIENT, signal });
    await whenUnlocked(access, save, { waitMsMax: BATCH_LOCK_WAIT_MS_MAX, signal }, this.#modules);
  }

  /** Deletes the snapshots of a volume's log that later ones have replaced. The next prune frees their room. */
  async forgetSuperseded(access: RepositoryAccess, volume: string, signal: AbortSignal): Promise<void> {
    const { restic } = this.#modules;
    const { batches } = await listRepository(access, restic, { patience: PATIENT, signal });
    const ids = supersededOf(batches, { ...access, volume }).map(({ id }) => id);
    const call = { args: ['forget', '--quiet', ...ids], patience: PATIENT, signal };
    if (ids.length > 0)
      await whenUnlocked(access, () => restic.call(access, call), { waitMsMax: 0, signal }, this.#modules);
  }

  /** See `verify` in damage.ts. */
  verify(access: RepositoryAccess, part: DataPart, signal: AbortSignal): Promise<RepositoryFindings> {
    return verify(access, part, this.#modules, signal);
  }

  async #saveWhole(access: Credentials, subject: BackupSubject, request: SaveRequest): Promise<VolumeBackup> {
    const { signal } = request;
    for (let lostBefore = 0; ;) {
      const backup = await repeatWhile(
        (error) => hasFailed(error, 'incomplete'),
        () =>
          this.#whenUnlocked(
            access,
            () => this.#saveOnce(access, backupCallOf(subject, request), request.onProgress),
            signal,
          ),
      );
      const lost = await countLostFiles(access, this.#modules, signal);
      const warning = `the repository had lost ${lostBefore} of its files: this backup is whole, but older ones may lack data`;
      if (lost === 0) return { ...backup, ...(lostBefore > 0 && { warning }) };
      await this.#discard(access, backup.id, signal);
      if (lostBefore > 0)
        throw refused(
          `repository ${access.repository} loses files, also after a repair: check its storage, and rules that delete files there`,
        );
      await repairIndex(access, this.#modules, signal);
      lostBefore = lost;
    }
  }

  async #saveOnce(
    access: Credentials,
    call: Call,
    onProgress?: SaveRequest['onProgress'],
  ): Promise<VolumeBackup> {
    const atMs = Math.floor(this.#modules.clock.wallMs());
    const seen: { written?: VolumeBackup; work?: number } = {};
    const onLine = (text: string): boolean => {
      const line = parseBackupLine(text);
      if (line?.kind === 'summary') seen.written = { id: line.id, sizeBytes: line.sizeBytes, atMs };
      if (line?.kind !== 'status' || seen.work === line.copiedBytes + line.files) return false;
      seen.work = line.copiedBytes + line.files;
      onProgress?.({ copiedBytes: line.copiedBytes, totalBytes: line.totalBytes });
      return true;
    };
    try {
      await this.#modules.restic.call(access, { ...call, onLine });
    } catch (error) {
      if (seen.written && hasFailed(error, 'incomplete'))
        await this.#discard(access, seen.written.id, call.signal);
      throw error;
    }
    if (seen.written === undefined) throw unexpected('backup');
    return seen.written;
  }

  /** Deletes a snapshot that lacks files: nothing marks it as such, so a restore would take it. */
  async #discard(access: Credentials, id: string, signal: AbortSignal): Promise<void> {
    const call = { args: ['forget', '--quiet', id], patience: PATIENT, signal };
    await this.#whenUnlocked(access, () => this.#modules.restic.call(access, call), signal).catch(
      (error: unknown) => {
        throw new ShoalError(
          'UNAVAILABLE',
          `backup ${id} is incomplete: delete it with "restic forget ${id}". Shoal could not: ${messageOf(error)}`,
        );
      },
    );
  }

  /** Returns the bytes of all files in a backup. */
  async sizeOf(access: Credentials, id: string, signal: AbortSignal): Promise<number> {
    const output = await this.#read(access, { args: ['stats', '--json', id], patience: PATIENT, signal });
    return parseSize(Buffer.concat(output).toString());
  }

  restoresHoles(signal: AbortSignal): Promise<boolean> {
    return this.#modules.restic.isAtLeast(RESTORES_HOLES_SINCE, signal);
  }

  /** Restores the backup of a folder. */
  async restore(access: Credentials, { id, folder, hasHoles, ...opts }: RestoreRequest): Promise<void> {
    await this.#modules.restic.call(access, {
      args: ['restore', '--quiet', id, `--target=${RESTORE_PATH}`, ...(hasHoles ? ['--sparse'] : [])],
      mounts: [{ source: folder, target: RESTORE_PATH + FOLDER_PATH, isWritable: true }],
      patience: PATIENT,
      isReadOnly: true,
      ...opts,
    });
  }

  /** Returns the contents of a backup of one file. */
  readFile(access: Credentials, id: string, signal: AbortSignal): Promise<readonly Uint8Array[]> {
    return this.#read(access, { args: ['dump', '--quiet', id, `/${FILE_NAME}`], patience: PATIENT, signal });
  }

  #read(access: Credentials, call: Call): Promise<readonly Buffer[]> {
    return repeatAfterPrune(() => this.#modules.restic.call(access, { ...call, isReadOnly: true }));
  }

  #whenUnlocked<T>(access: Credentials, work: () => Promise<T>, signal: AbortSignal): Promise<T> {
    return whenUnlocked(access, work, { waitMsMax: LOCK_WAIT_MS_MAX, signal }, this.#modules);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#retentions[Symbol.asyncDispose]();
  }
}

function backupCallOf(subject: BackupSubject, { source, excludes = [], signal }: SaveRequest): Call {
  const args = [
    // Without --force, restic skips files with unchanged times, and a write through mmap need not change them.
    ...['backup', '--json', '--force'],
    `--host=${subject.volume?.name ?? 'managers'}`,
    `--tag=${tagsOf(subject).join(',')}`,
    ...excludes.map(
      (pattern) => `--exclude=${FOLDER_PATH}${pattern.startsWith('/') ? '' : '/**/'}${pattern}`,
    ),
  ];
  const call = { patience: PATIENT, signal };
  return typeof source === 'string'
    ? { ...call, args: [...args, FOLDER_PATH], mounts: [{ source, target: FOLDER_PATH }] }
    : { ...call, args: [...args, '--stdin', `--stdin-filename=${FILE_NAME}`], input: source() };
}

/** Repeats a read if a file of the repository has vanished: reads take no lock, so a prune may have replaced it. */
export function repeatAfterPrune<T>(read: () => Promise<T>): Promise<T> {
  const hasVanished = (error: unknown): boolean =>
    hasFailed(error, 'damaged') ||
    (hasFailed(error, 'other') && /no such file|does not exist|not found/.test(error.detail));
  return repeatWhile(hasVanished, read);
}

function repeatWhile<T>(mayPass: (error: unknown) => boolean, work: () => Promise<T>): Promise<T> {
  return retry(
    () => work(),
    (error, attempt) => attempt + 1 < ATTEMPTS_MAX && mayPass(error),
  );
}
