import { createCipheriv, hash, randomBytes, scryptSync } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { volumesPasswordOf } from '#proto/base/volumes-password.ts';
import { partAt } from '#proto/types/volumes/parts.ts';

const SCRYPT = { N: 16, r: 1, p: 1 };
/** Any irreducible polynomial of degree 53 will do. */
const CHUNKER_POLYNOMIAL = '3da3358b4dc173';

/**
 * Creates an empty repository of restic whose key is cheap to open. With a key from `restic init`, every call of restic
 * computes for half a second. The format is in restic's design document, "Keys, Encryption and MAC".
 */
export function createRepository(folder: string, password: string): void {
  for (const name of ['data', 'index', 'keys', 'locks', 'snapshots'])
    mkdirSync(join(folder, name), { recursive: true });
  const [master, salt] = [randomBytes(64), randomBytes(64)];
  const [encrypt, k, r] = partsOf(master).map((part) => part.toString('base64'));
  const data = seal({ mac: { k, r }, encrypt }, scryptSync(password, salt, 64, SCRYPT)).toString('base64');
  const key = JSON.stringify({ kdf: 'scrypt', ...SCRYPT, salt: salt.toString('base64'), data });
  writeFileSync(join(folder, 'keys', hash('sha256', key)), key);
  const config = { version: 2, id: randomBytes(32).toString('hex'), chunker_polynomial: CHUNKER_POLYNOMIAL };
  writeFileSync(join(folder, 'config'), seal(config, master));
}

/** Creates both parts of a location in the same way. */
export function createParts(location: string, password: string): void {
  createRepository(partAt(location, 'managers'), password);
  createRepository(partAt(location, 'volumes'), volumesPasswordOf(password));
}

function partsOf(key: Buffer): [encrypt: Buffer, k: Buffer, r: Buffer] {
  return [key.subarray(0, 32), key.subarray(32, 48), key.subarray(48)];
}

function seal(value: object, key: Buffer): Buffer {
  const [[encrypt, k, r], nonce] = [partsOf(key), randomBytes(16)];
  const text = createCipheriv('aes-256-ctr', encrypt, nonce).update(JSON.stringify(value));
  return Buffer.concat([
    nonce,
    text,
    poly1305(text, r, createCipheriv('aes-128-ecb', k, null).update(nonce)),
  ]);
}

/** RFC 8439, section 2.5. Node has it only together with ChaCha20. */
function poly1305(text: Buffer, r: Buffer, s: Buffer): Buffer {
  const factor = littleEndian([...r]) & 0x0ffffffc0ffffffc0ffffffc0fffffffn;
  let sum = 0n;
  for (let at = 0; at < text.length; at += 16)
    sum = ((sum + littleEndian([...text.subarray(at, at + 16), 1])) * factor) % (2n ** 130n - 5n);
  const tag = BigInt.asUintN(128, sum + littleEndian([...s]));
  return Buffer.from(tag.toString(16).padStart(32, '0'), 'hex').reverse();
}

function littleEndian(bytes: readonly number[]): bigint {
  return bytes.reduceRight((sum, byte) => (sum << 8n) | BigInt(byte), 0n);
}
