import { refused, type ShoalError } from '#proto/base/errors.ts';
import { lockBox, openBox } from '#proto/base/locked-box.ts';
import type { Random } from '#proto/base/random.ts';
import { type Disk, readWholeFile, writeAtomically } from './disk.ts';

/** A key with which one manager encrypts its log and snapshots. */
export interface DataKey {
  readonly id: number;
  /** 32 bytes. */
  readonly secret: Uint8Array;
}

/** All keys that existing files may use. New files use the newest. */
export interface KeyRing {
  readonly current: DataKey;
  /** Throws FAILED_PRECONDITION if the key is missing. */
  find(id: number): DataKey;
}

const FORMAT = 1;
const SECRET_BYTES = 32;
const FILE = 'keys.json';

/** Locked key files have a newer format, so that an older Shoal rejects them. */
const LOCKED_FORMAT = 2;
const BOX = 'state keys';

interface StoredKey {
  readonly id: number;
  /** Base64. */
  readonly secret: string;
}

interface Locking {
  readonly lock: Uint8Array;
  readonly random: Pick<Random, 'bytes'>;
}

/** Either plain `keys`, or `locked`: the keys encrypted with the unlock secret (autolock). */
interface KeyFile {
  readonly format: number;
  readonly keys?: readonly StoredKey[];
  readonly locked?: string;
}

/** The keys of a state directory. A rotation adds one while the directory is in use. */
export class Keys implements KeyRing {
  #keys: readonly [DataKey, ...DataKey[]];

  /** `keys`: newest last. */
  constructor(keys: readonly [DataKey, ...DataKey[]]) {
    this.#keys = keys;
  }

  get current(): DataKey {
    return this.#keys.at(-1) as DataKey;
  }

  /** New files use this key from now on. A key that exists already is ignored. */
  add(key: DataKey): void {
    if (!this.#keys.some(({ id }) => id === key.id)) this.#keys = [...this.#keys, key];
  }

  find(id: number): DataKey {
    const key = this.#keys.find((candidate) => candidate.id === id);
    if (key !== undefined) return key;
    throw refused(
      `the Raft state is encrypted with key ${id}, which ${FILE} does not hold: restore the ${FILE} that belongs to it`,
    );
  }
}

/** Returns a ring of these keys, newest last. */
export function keyRing(keys: readonly [DataKey, ...DataKey[]]): Keys {
  return new Keys(keys);
}

/** Whether a state directory has a key file. */
export function hasKeys(disk: Disk, directory: string): boolean {
  return disk.list(directory).includes(FILE);
}

/** Creates the first key of a new state directory, in a file that only its owner can read. */
export function createKeys(disk: Disk, directory: string, random: Random): Keys {
  const key = { id: 1, secret: random.bytes(SECRET_BYTES) };
  writeKeys(disk, directory, [storedKey(key)]);
  return keyRing([key]);
}

/** Whether the keys of a state directory are locked (autolock). */
export function areKeysLocked(disk: Disk, directory: string): boolean {
  const path = `${directory}/${FILE}`;
  return parse<KeyFile>(path, readWholeFile(disk, path).toString()).locked !== undefined;
}

/** Returns the secret among `locks` that decrypts the key file; the first secret if none does or the file is not locked. */
export function findKeyLock(
  disk: Disk,
  directory: string,
  locks: readonly Uint8Array[],
): Uint8Array | undefined {
  const fits = (lock: Uint8Array): boolean => {
    try {
      return readKeys(disk, directory, lock).length > 0;
    } catch {
      return false;
    }
  };
  return locks.find(fits) ?? locks[0];
}

/** Adds a new key to the key file. Consensus uses it from its next start. */
export function addKey(
  disk: Disk,
  directory: string,
  lock: Uint8Array | undefined,
  random: Pick<Random, 'bytes'>,
): DataKey {
  const keys = readKeys(disk, directory, lock);
  const key = { id: Math.max(0, ...keys.map(({ id }) => id)) + 1, secret: random.bytes(SECRET_BYTES) };
  writeKeys(disk, directory, [...keys, storedKey(key)], lockingOf(disk, directory, lock, random));
  return key;
}

/** Deletes all keys but the newest. No file may use an older one any more. */
export function dropOldKeys(
  disk: Disk,
  directory: string,
  lock: Uint8Array | undefined,
  random: Pick<Random, 'bytes'>,
): void {
  const keys = readKeys(disk, directory, lock);
  if (keys.length > 1) writeKeys(disk, directory, keys.slice(-1), lockingOf(disk, directory, lock, random));
}

/** The newest key of an unfinished rotation; undefined if none is in progress. */
export function unfinishedRotation(
  disk: Disk,
  directory: string,
  lock: Uint8Array | undefined,
): DataKey | undefined {
  const keys = readKeys(disk, directory, lock);
  return keys.length > 1 ? loadKeys(disk, directory, lock).current : undefined;
}

/** Returns the locking options for rewriting the key file: a locked file stays locked, a plain file stays plain. */
function lockingOf(
  disk: Disk,
  directory: string,
  lock: Uint8Array | undefined,
  random: Pick<Random, 'bytes'>,
): Locking | undefined {
  return lock !== undefined && areKeysLocked(disk, directory) ? { lock, random } : undefined;
}

function storedKey({ id, secret }: DataKey): StoredKey {
  return { id, secret: Buffer.from(secret).toString('base64') };
}

/** Encrypts the key file with the secret `to`, or stores it plain if `to` is undefined. `from` is the current secret. */
export function relockKeys(
  disk: Disk,
  directory: string,
  { from, to }: { readonly from: Uint8Array | undefined; readonly to: Uint8Array | undefined },
  random: Pick<Random, 'bytes'>,
): void {
  const keys = readKeys(disk, directory, from);
  writeKeys(disk, directory, keys, to === undefined ? undefined : { lock: to, random });
}

function writeKeys(disk: Disk, directory: string, keys: readonly StoredKey[], locking?: Locking): void {
  const file: KeyFile =
    locking === undefined
      ? { format: FORMAT, keys }
      : { format: LOCKED_FORMAT, locked: lockBox(locking.lock, BOX, JSON.stringify(keys), locking.random) };
  writeAtomically(disk, directory, FILE, Buffer.from(`${JSON.stringify(file)}\n`));
}

/**
 * Reads the keys of a state directory. Throws FAILED_PRECONDITION if they are missing, invalid or locked with another
 * secret.
 */
export function loadKeys(disk: Disk, directory: string, lock?: Uint8Array): Keys {
  const stored = readKeys(disk, directory, lock);
  const [first, ...more] = stored.map(({ id, secret }) => ({ id, secret: Buffer.from(secret, 'base64') }));
  if (first === undefined || [first, ...more].some((key) => key.secret.length !== SECRET_BYTES)) {
    throw refuse(`${directory}/${FILE}`, `has no complete key of ${SECRET_BYTES} bytes: restore it`);
  }
  return keyRing([first, ...more]);
}

function readKeys(disk: Disk, directory: string, lock: Uint8Array | undefined): readonly StoredKey[] {
  const path = `${directory}/${FILE}`;
  if (!hasKeys(disk, directory)) {
    throw refuse(path, 'is missing, and the Raft state beside it cannot be read without it: restore it');
  }
  const file = parse<KeyFile>(path, readWholeFile(disk, path).toString());
  if (file.format > LOCKED_FORMAT)
    throw refuse(path, `has format ${file.format}, newer than this Shoal's ${LOCKED_FORMAT}`);
  if (file.locked === undefined) return file.keys ?? [];
  if (lock === undefined) throw refuse(path, 'is locked: unlock this manager first');
  return parse<readonly StoredKey[]>(path, opened(path, lock, file.locked));
}

function opened(path: string, lock: Uint8Array, box: string): string {
  try {
    return openBox(lock, BOX, box);
  } catch {
    throw refuse(path, 'is locked for another node, or damaged: restore the one that belongs to it');
  }
}

function parse<T>(path: string, text: string): T {
  try {
    return JSON.parse(text) as T;
  } catch {
    // The message of JSON.parse quotes its input, which is secret here.
    throw refuse(path, 'is not valid JSON: restore it');
  }
}

function refuse(path: string, why: string): ShoalError {
  return refused(`key file ${path} ${why}`);
}
