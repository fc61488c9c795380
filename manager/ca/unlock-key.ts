import { invalid } from '#proto/base/errors.ts';
import type { Random } from '#proto/base/random.ts';
import type { Cluster } from '#proto/types/objects.ts';

const KEY_BYTES = 32;
/** Prefix of the displayed key, as in Swarm; base64 without padding follows. */
const PREFIX = 'SWMKEY-1-';

/** Returns a new unlock key in its stored form. */
export function newUnlockKey(random: Pick<Random, 'bytes'>): string {
  return Buffer.from(random.bytes(KEY_BYTES)).toString('base64');
}

/** Returns the unlock key to store: none without autolock, a new key if `anew` or if none exists, else the current key. */
export function unlockKeyFor(
  { spec, unlockKey }: Pick<Cluster, 'spec' | 'unlockKey'>,
  anew: boolean,
  random: Pick<Random, 'bytes'>,
): { readonly unlockKey?: string } {
  if (!spec.autoLockManagers) return {};
  return { unlockKey: unlockKey === undefined || anew ? newUnlockKey(random) : unlockKey };
}

/** Returns the key as displayed to users. */
export function formatUnlockKey(stored: string): string {
  return PREFIX + stored.replace(/=+$/, '');
}

/**
 * Converts a key entered by a user to its stored form. Throws INVALID_ARGUMENT, with Swarm's message, if it is invalid.
 */
export function parseUnlockKey(typed: string): string {
  const bytes = Buffer.from(typed.slice(PREFIX.length), 'base64');
  if (!typed.startsWith(PREFIX) || bytes.length !== KEY_BYTES) throw invalid('invalid key string');
  return bytes.toString('base64');
}

/** Returns the secret bytes. */
export function unlockSecret(stored: string): Uint8Array {
  return new Uint8Array(Buffer.from(stored, 'base64'));
}
