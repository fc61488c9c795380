import { retry } from '#proto/base/backoff.ts';
import type { Clock } from '#proto/base/clock.ts';
import { messageOf, ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import type { Retention } from '#proto/types/settings/backup-types.ts';
import type { RepositoryAccess } from '#proto/types/volumes/assigned.ts';
import { type BackupSubject, type StoredBackup, tagsOf } from '#proto/types/volumes/backups.ts';
import type { VolumeBackup } from '#proto/types/volumes/volume.ts';
import type { StepJob } from '../step-runner.ts';
import { hasFailed, ResticError } from './failures.ts';
import { type LockModules, whenUnlocked } from './locks.ts';
import { parseBackupLine, parseSize, parseSnapshots, unexpected } from './output.ts';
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

export interface RepositoriesModules extends ResticModules {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

export interface SaveRequest {
  /** The volume that is saved; absent for the managers' state. */
  readonly volume?: BackupSubject['volume'];
  /** A folder, or a function that returns the contents of one file for each attempt. */
  readonly source: string | (() => AsyncIterable<Uint8Array>);
  readonly keep: Retention;
  readonly onProgress?: StepJob['onProgress'];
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
/** Longer than the 30 minutes after which the lock of a lost node is stale. */
const LOCK_WAIT_MS_MAX = 45 * 60_000;
const ATTEMPTS_MAX = 3;

/** What a node does with repositories of restic. */
export class Repositories implements AsyncDisposable {
  readonly #hostname: string;
  readonly #modules: LockModules & { readonly restic: Restic };
  readonly #retentions: Retentions;

  constructor(opts: ResticOpts, modules: RepositoriesModules) {
    const locking = { ...modules, restic: new Restic(opts, modules) };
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
      const output = await this.#read(access, { args: ['snapshots', '--json'], patience: BRIEF, signal });
      return parseSnapshots(Buffer.concat(output).toString());
    } catch (error) {
      if (!hasFailed(error, 'missing')) throw error;
      checkMayBeNew(access, this.#hostname);
      return [];
    }
  }

  /** Writes a backup to a prepared repository, then deletes the backups that `keep` does not cover. */
  async save(access: RepositoryAccess, request: SaveRequest): Promise<VolumeBackup> {
    const { volume, keep, signal } = request;
    const subject = { clusterId: access.clusterId, epoch: access.epoch, ...(volume && { volume }) };
    const backup = await repeatWhile(
      (error) => hasFailed(error, 'incomplete'),
      () => this.#whenUnlocked(access, () => this.#saveOnce(access, subject, request), signal),
    );
    const warning = await this.#retentions.apply(access, { subject, keep }, signal);
    return { ...backup, repository: access.repository, ...(warning !== undefined && { warning }) };
  }

  async #saveOnce(access: Credentials, subject: BackupSubject, request: SaveRequest): Promise<VolumeBackup> {
    const atMs = Math.floor(this.#modules.clock.wallMs());
    const seen: { written?: VolumeBackup; work?: number } = {};
    const onLine = (text: string): boolean => {
      const line = parseBackupLine(text);
      if (line?.kind === 'summary') seen.written = { id: line.id, sizeBytes: line.sizeBytes, atMs };
      if (line?.kind !== 'status' || seen.work === line.copiedBytes + line.files) return false;
      seen.work = line.copiedBytes + line.files;
      request.onProgress?.({ copiedBytes: line.copiedBytes, totalBytes: line.totalBytes });
      return true;
    };
    try {
      await this.#modules.restic.call(access, { ...backupCallOf(subject, request), onLine });
    } catch (error) {
      if (seen.written && hasFailed(error, 'incomplete'))
        await this.#discard(access, seen.written.id, request.signal);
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
          `backup ${id} lacks files that could not be read: delete it with "restic forget ${id}". Shoal could not: ${messageOf(error)}`,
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
    return this.#modules.restic.restoresHoles(signal);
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

function backupCallOf(subject: BackupSubject, { source, signal }: SaveRequest): Call {
  const args = [
    // Without --force, restic skips files with unchanged times, and a write through mmap need not change them.
    ...['backup', '--json', '--force'],
    `--host=${subject.volume?.name ?? 'managers'}`,
    `--tag=${tagsOf(subject).join(',')}`,
  ];
  const call = { patience: PATIENT, signal };
  return typeof source === 'string'
    ? { ...call, args: [...args, FOLDER_PATH], mounts: [{ source, target: FOLDER_PATH }] }
    : { ...call, args: [...args, '--stdin', `--stdin-filename=${FILE_NAME}`], input: source() };
}

/** Repeats a read if a file of the repository has vanished: reads take no lock, so a prune may have replaced it. */
export function repeatAfterPrune<T>(read: () => Promise<T>): Promise<T> {
  const hasVanished = (error: unknown): boolean =>
    error instanceof ResticError &&
    error.kind === 'other' &&
    /no such file|does not exist|not found/.test(error.detail);
  return repeatWhile(hasVanished, read);
}

function repeatWhile<T>(mayPass: (error: unknown) => boolean, work: () => Promise<T>): Promise<T> {
  return retry(
    () => work(),
    (error, attempt) => attempt + 1 < ATTEMPTS_MAX && mayPass(error),
  );
}
