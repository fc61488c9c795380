import { mkdtemp, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import test from 'ava';
import { readBackupFile, writeBackupFile } from '#deploy/machine/state/backup-file.ts';
import { encryptBackup } from '#manager/api/backup-file.ts';

/** Compressed with gzip. */
const RELEASED_FILE =
  'H4sIAAAAAAACAwv28Hf0CfYLYGTADoo+/LVMKNiwcn/D22C5uOd/zJy8fRlGwSgYBaNgFIyCUTAKRsEoGAWjYBSMglEwpEBxRn4OCxZxLkXJRSA6ycq5w//wjNRklxep/AozXWU0t7yE6eMD0ujjBva7PkaD6Ht1BtwejVXqXcw5Mjc0y6Qu1v2VOrLnSJpRh77/mUCIfpA6JrAuhCkfGBnmg2iWL+mWltuiJ93qto9uW3VXGABLdOPiqBAAAA==';
const CONTENT = Buffer.from('what the cluster knows '.repeat(100_000));

async function inFolder(run: (folder: string) => Promise<void>): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'shoal-test-backup-'));
  await run(folder).finally(() => rm(folder, { recursive: true }));
}

async function* pieces(): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < CONTENT.length; at += 60_000) yield CONTENT.subarray(at, at + 60_000);
}

function encrypted(): AsyncIterable<Uint8Array> {
  return encryptBackup(pieces(), 'right');
}

async function contentOf(path: string, passphrase?: string): Promise<Buffer> {
  const found: Uint8Array[] = [];
  for await (const piece of readBackupFile(path, passphrase)) found.push(piece);
  return Buffer.concat(found);
}

test('backup file: only its owner can read it, and its content is restored unchanged', async (t) => {
  await inFolder(async (folder) => {
    const path = join(folder, 'b');
    t.is(await writeBackupFile(path, encrypted()), (await stat(path)).size);
    t.true((await contentOf(path, 'right')).equals(CONTENT));
    t.is((await stat(path)).mode & 0o777, 0o600);
    t.deepEqual(await readdir(folder), ['b']);
  });
});

test('backup file: opens only with its passphrase', async (t) => {
  await inFolder(async (folder) => {
    const path = join(folder, 'b');
    await writeBackupFile(path, encrypted());
    t.false((await readFile(path)).includes('what the cluster knows'));
    t.true((await contentOf(path, 'right')).equals(CONTENT));
    await t.throwsAsync(contentOf(path), { message: /is encrypted: give --passphrase-file/ });
    await t.throwsAsync(contentOf(path, 'wrong'), { message: /is encrypted with another passphrase/ });
  });
});

test('backup file: one that release 0.6.0 wrote without a passphrase is read', async (t) => {
  await inFolder(async (folder) => {
    const path = join(folder, 'b');
    await writeFile(path, gunzipSync(Buffer.from(RELEASED_FILE, 'base64')));
    t.is(String(await contentOf(path)), 'state of 0.6.0');
  });
});

test('backup file: a changed or truncated file is refused', async (t) => {
  await inFolder(async (folder) => {
    const path = join(folder, 'b');
    await writeBackupFile(path, encrypted());
    const originalBytes = await readFile(path);
    for (const at of [9, 4_100, 5_000, originalBytes.length - 20]) {
      const changed = Buffer.from(originalBytes);
      changed[at] = (changed[at] ?? 0) ^ 1;
      await writeFile(path, changed);
      await t.throwsAsync(contentOf(path, 'right'), { code: 'FAILED_PRECONDITION' }, `byte ${at}`);
    }
    await writeFile(path, originalBytes.subarray(0, -100));
    await t.throwsAsync(contentOf(path, 'right'), {
      message: /is damaged at byte \d+\. Nothing was changed\. Use another backup/,
    });
    await writeFile(path, 'no backup at all');
    await t.throwsAsync(contentOf(path), { message: /has an invalid header\. .*Use another backup/ });
  });
});

test('backup file: an existing file is not overwritten, and a failed backup leaves no file', async (t) => {
  await inFolder(async (folder) => {
    const path = join(folder, 'b');
    await writeFile(path, 'kept');
    await t.throwsAsync(writeBackupFile(path, encrypted()), {
      message: /exists already/,
    });
    t.is(await readFile(path, 'utf8'), 'kept');
    const broken = async function* (): AsyncGenerator<Uint8Array> {
      yield CONTENT.subarray(0, 10);
      throw new Error('the connection broke');
    };
    await t.throwsAsync(writeBackupFile(join(folder, 'c'), broken()));
    t.deepEqual(await readdir(folder), ['b']);
  });
});
