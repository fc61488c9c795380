import type { Random } from '../base/random.ts';

/*
 * Encryption of overlay networks. Nodes send with the middle one of three keys and accept all. A rotation removes the
 * oldest key and adds a new one, so each key is known to every node before the first packet is sent with it, and still
 * accepted after the last one. Docker Swarm rotates in the same way.
 */

/**
 * How packets are encrypted: by the kernel (`esp`: ESP with AES-GCM) or by a process on each node (`userspace`). The two
 * packet formats are incompatible, so all nodes of a network use the same mode.
 */
export type EncryptionMode = 'esp' | 'userspace';

/** What a node needs for each mode, for error messages. */
export const ENCRYPTION_NEEDS: Readonly<Record<EncryptionMode, string>> = {
  esp: 'ESP with AES-GCM in the kernel, an address without NAT,',
  userspace: 'the device /dev/net/tun',
};

export interface NetworkKey {
  /** From 0 to 255. */
  readonly id: number;
  /** 32 bytes in base64. */
  readonly secret: string;
}

export interface NetworkEncryption {
  readonly mode: EncryptionMode;
  /** The previous, the current and the next key. */
  readonly keys: readonly NetworkKey[];
  readonly rotatedAtMs: number;
}

const KEYS = 3;
const KEY_BYTES = 32;
const KEY_IDS = 256;

/** The option of `docker network create` that asks for encryption. Its value has no effect, as in Docker. */
export const ENCRYPTED_OPTION = 'encrypted';

/** Returns new keys for a network. */
export function newEncryption(
  mode: EncryptionMode,
  atMs: number,
  random: Pick<Random, 'bytes'>,
): NetworkEncryption {
  const keys = Array.from({ length: KEYS }, (_, id) => ({ id, secret: newSecret(random) }));
  return { mode, keys, rotatedAtMs: atMs };
}

/** Returns the keys after a rotation: the next key becomes the current one. */
export function withRotatedKeys(
  { mode, keys }: NetworkEncryption,
  atMs: number,
  random: Pick<Random, 'bytes'>,
): NetworkEncryption {
  const id = ((keys.at(-1)?.id ?? 0) + 1) % KEY_IDS;
  return { mode, keys: [...keys.slice(1), { id, secret: newSecret(random) }], rotatedAtMs: atMs };
}

/** Returns the key with which nodes send. */
export function sendingKeyOf({ keys }: Pick<NetworkEncryption, 'keys'>): NetworkKey | undefined {
  return keys[1];
}

function newSecret(random: Pick<Random, 'bytes'>): string {
  return Buffer.from(random.bytes(KEY_BYTES)).toString('base64');
}
