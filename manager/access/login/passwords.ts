import { argon2, timingSafeEqual } from 'node:crypto';
import { promisify } from 'node:util';
import { PASSWORD_CHARS_MIN } from '#proto/api/access.ts';
import { invalid } from '#proto/base/errors.ts';
import { Mutex } from '#proto/base/mutex.ts';
import type { Random } from '#proto/base/random.ts';

interface Cost {
  /** In KiB. */
  readonly memory: number;
  readonly passes: number;
}

/** OWASP's recommendation for argon2id: about 70 ms. Each hash names its cost, so this can be raised. */
const COST: Cost = { memory: 19_456, passes: 2 };
const SALT_BYTES = 16;
const TAG_BYTES = 32;
const CHARS_MAX = 256;
/** The last of these waits for about five seconds. */
const WAITING_MAX = 64;
const HASH = /^\$argon2id\$v=19\$m=(\d+),t=(\d+),p=1\$([^$]+)\$([^$]+)$/;

/** Hashes and verifies passwords, one at a time: logins take at most one thread and 19 MiB from the leader. */
export class Passwords {
  readonly #random: Pick<Random, 'bytes'>;
  readonly #mutex = new Mutex({ callsMax: WAITING_MAX });

  constructor(random: Pick<Random, 'bytes'>) {
    this.#random = random;
  }

  /** Returns the hash of a new password in the PHC string format. Throws INVALID_ARGUMENT if it is too short or too long. */
  async hash(password: string): Promise<string> {
    const { length } = Array.from(password);
    if (length < PASSWORD_CHARS_MIN || length > CHARS_MAX)
      throw invalid(`a password must have ${PASSWORD_CHARS_MIN} to ${CHARS_MAX} characters`);
    const salt = this.#random.bytes(SALT_BYTES);
    const tag = await this.#derive(password, salt, COST);
    return `$argon2id$v=19$m=${COST.memory},t=${COST.passes},p=1$${unpadded(salt)}$${unpadded(tag)}`;
  }

  /** Takes as long without a hash as with one, so the time does not tell whether a user exists. */
  async matches(password: string, hash: string | undefined): Promise<boolean> {
    const [, memory, passes, salt, tag = ''] = HASH.exec(hash ?? '') ?? [];
    if (salt === undefined) {
      await this.#derive(password, new Uint8Array(SALT_BYTES), COST);
      return false;
    }
    const cost = { memory: Number(memory), passes: Number(passes) };
    const found = await this.#derive(password, Buffer.from(salt, 'base64'), cost);
    return timingSafeEqual(found, Buffer.from(tag, 'base64'));
  }

  #derive(password: string, nonce: Uint8Array, cost: Cost): Promise<Buffer> {
    // Keyboards differ in how they compose accented letters.
    const message = password.normalize('NFKC');
    return this.#mutex.run(() =>
      promisify(argon2)('argon2id', { message, nonce, parallelism: 1, tagLength: TAG_BYTES, ...cost }),
    );
  }
}

function unpadded(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64').replace(/=+$/, '');
}
