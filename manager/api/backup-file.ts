import { scryptSync } from 'node:crypto';
import { systemRandom as random } from '#proto/base/random.ts';
import type { DataKey } from '../consensus/log/keys.ts';
import { NO_MEMBERSHIP } from '../consensus/log/membership.ts';
import { SnapshotWriter } from '../consensus/snapshots/snapshot-store.ts';

/* A backup file has the format of a Raft snapshot: each record has a checksum and is encrypted. The key comes from a passphrase. */

const SECRET_BYTES = 32;
/** scrypt parameters: one guess takes about 64 MB of memory and 0.1 s. */
const SCRYPT = { N: 2 ** 16, r: 8, p: 1, maxmem: 128 * 1024 * 1024 };

/** The key of files that releases before 0.7.0 wrote without a passphrase. Any other key id is the salt of a passphrase. */
export const PUBLIC_KEY: DataKey = { id: 0, secret: new Uint8Array(SECRET_BYTES) };

export function keyOf(passphrase: string, id: number): DataKey {
  return { id, secret: scryptSync(passphrase, `shoal backup ${id}`, SECRET_BYTES, SCRYPT) };
}

/** Yields the bytes of a file with this backup. */
export async function* encryptBackup(
  backup: AsyncIterable<Uint8Array>,
  passphrase: string,
): AsyncGenerator<Uint8Array> {
  const key = keyOf(passphrase, Math.max(1, Buffer.from(random.bytes(4)).readUInt32LE()));
  const written: Uint8Array[] = [];
  const ignore = (): void => undefined;
  // The writer only appends, and reuses its buffer.
  const file = {
    write: (bytes: Uint8Array) => void written.push(Buffer.from(bytes)),
    sync: ignore,
    close: ignore,
  };
  const writer = new SnapshotWriter(
    'backup',
    { index: 0, term: 0, membership: NO_MEMBERSHIP },
    { disk: { open: () => file, remove: ignore }, keys: { current: key, find: () => key }, random },
    ignore,
  );
  for await (const piece of backup) {
    writer.write(piece);
    yield* written.splice(0);
  }
  writer.commit();
  yield* written;
}
