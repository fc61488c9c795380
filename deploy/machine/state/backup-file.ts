import { createWriteStream, existsSync, openSync, rmSync } from 'node:fs';
import { basename, dirname } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { keyOf, PUBLIC_KEY } from '#manager/api/backup-file.ts';
import { type Disk, machineDisk } from '#manager/consensus/log/disk.ts';
import type { DataKey, KeyRing } from '#manager/consensus/log/keys.ts';
import { SnapshotReader } from '#manager/consensus/snapshots/snapshot-store.ts';
import { messageWithoutAdvice } from '#manager/consensus/tools/finding.ts';
import { messageOf, refused, ShoalError, subcodeOf } from '#proto/base/errors.ts';

/* manager/api/backup-file.ts has the format. */

/**
 * Stores an encrypted backup, and returns its size. The file appears under its name when it is complete and durable. Throws if it
 * already exists.
 */
export async function writeBackupFile(path: string, encrypted: AsyncIterable<Uint8Array>): Promise<number> {
  checkNewFile(path);
  const partial = `${path}.partial`;
  const file = createWriteStream(partial, { fd: openSync(partial, 'wx', 0o600), flush: true });
  try {
    await pipeline(encrypted, file);
    machineDisk.rename(partial, path);
    machineDisk.syncDirectory(dirname(path));
    return file.bytesWritten;
  } finally {
    rmSync(partial, { force: true });
  }
}

/** Returns the decrypted backup. Throws FAILED_PRECONDITION if the file is damaged or has another passphrase. */
export async function* readBackupFile(
  path: string,
  passphrase: string | undefined,
): AsyncGenerator<Uint8Array, void, undefined> {
  const reader = openFile(path, passphrase);
  try {
    for (let piece = nextOf(path, reader); piece !== undefined; piece = nextOf(path, reader)) yield piece;
  } finally {
    reader.close();
  }
}

function nextOf(path: string, reader: SnapshotReader): Uint8Array | undefined {
  try {
    return reader.next();
  } catch (error) {
    throw ofBackup(path, error);
  }
}

/** Replaces the advice in an error of the snapshot reader, which is meant for managers, with advice for backups. */
function ofBackup(path: string, error: unknown): unknown {
  const reason = messageWithoutAdvice(error);
  if (reason === messageOf(error)) return error;
  const message = `backup ${path}: ${reason}. Nothing was changed. Use another backup, or create a new one`;
  return refused(message, { cause: error });
}

/** With a wrong passphrase the first record cannot be decrypted. */
function openFile(path: string, passphrase: string | undefined): SnapshotReader {
  try {
    return new SnapshotReader(path, { disk: machineDisk, keys: keysOf(path, passphrase) });
  } catch (error) {
    if (subcodeOf(error) !== 'wrong-key') throw ofBackup(path, error);
    throw refused(`${path} is encrypted with another passphrase`, {
      cause: error,
    });
  }
}

/** Throws if the backup file cannot be created. Call it before requesting the backup. */
export function checkNewFile(path: string, disk: Disk = machineDisk): void {
  const folder = dirname(path);
  if (!existsSync(folder))
    throw new ShoalError(
      'NOT_FOUND',
      `the directory ${folder} does not exist: make it first, or name another file`,
    );
  if (disk.list(folder).includes(basename(path))) {
    throw new ShoalError('CONFLICT', `${path} exists already: name another file, or remove it first`);
  }
}

function keysOf(path: string, passphrase: string | undefined): KeyRing {
  return {
    get current(): DataKey {
      throw new ShoalError('INTERNAL', 'the keys of a backup opened for reading cannot encrypt');
    },
    find(id) {
      if (id === PUBLIC_KEY.id) return PUBLIC_KEY;
      if (passphrase !== undefined) return keyOf(passphrase, id);
      throw refused(`${path} is encrypted: give --passphrase-file`);
    },
  };
}
