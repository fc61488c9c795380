import { createHash } from 'node:crypto';
import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { parseAddress6 } from '#proto/base/ip.ts';

const WINDOW_MS = 15 * 60_000;
/** Failures within the window: for one user from one address, for all users from one address, for one user from all. */
const PAIR_MAX = 5;
const ADDRESS_MAX = 30;
const USER_MAX = 20;
/** About 5 MiB. More than the hashes of one window can create, at three counters each. */
const COUNTERS_MAX = 50_000;
/** Providers give one customer up to a /56. */
const IPV6_HOST_BITS = 72n;

interface Counter {
  count: number;
  readonly untilMs: number;
}

/** Returns the same text for all addresses that one client can choose from. */
export function networkOf(address: string): string {
  const number = address.includes(':') ? parseAddress6(address) : undefined;
  return number === undefined ? address : `${(number >> IPV6_HOST_BITS).toString(16)}/56`;
}

/**
 * Limits the guessing of passwords. Names count alike whether they exist or not. Failures from other addresses never lock a
 * user out: they only leave each address one attempt.
 */
export class FailedLogins {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** In the order in which they end. */
  readonly #counters = new Map<string, Counter>();

  constructor(clock: Pick<Clock, 'monotonicMs'>) {
    this.#clock = clock;
  }

  /**
   * Runs `verify` and returns its result; false counts as a failure. Throws TOO_MANY_REQUESTS instead if a limit is reached.
   * An attempt counts while it runs, so that parallel ones cannot pass the limit together.
   */
  async attempt(address: string, user: string, verify: () => Promise<boolean>): Promise<boolean> {
    this.#forgetOld();
    // The name may be long, or a password in the wrong field.
    const name = createHash('sha256').update(user).digest('base64');
    const network = networkOf(address);
    const keys = [`pair ${network} ${name}`, `address ${network}`, `user ${name}`];
    this.#refuseOverLimit(keys.map((key) => this.#counters.get(key)));
    const counted = keys.map((key) => [key, this.#count(key)] as const);
    let hasFailed = false;
    try {
      hasFailed = !(await verify());
      return !hasFailed;
    } finally {
      if (!hasFailed) for (const [key, counter] of counted) this.#uncount(key, counter);
    }
  }

  #refuseOverLimit([pair, address, user]: readonly (Counter | undefined)[]): void {
    const pairMax = (user?.count ?? 0) >= USER_MAX ? 1 : PAIR_MAX;
    const endOf = (counter: Counter | undefined, max: number): number =>
      counter !== undefined && counter.count >= max ? counter.untilMs : Number.NEGATIVE_INFINITY;
    const waitMs = Math.max(endOf(pair, pairMax), endOf(address, ADDRESS_MAX)) - this.#clock.monotonicMs();
    if (waitMs <= 0) return;
    throw new ShoalError(
      'TOO_MANY_REQUESTS',
      `too many failed logins from this address: try again in ${Math.ceil(waitMs / 60_000)} min, or ask an administrator for an invitation`,
    );
  }

  #count(key: string): Counter {
    const counter = this.#counters.get(key) ?? { count: 0, untilMs: this.#clock.monotonicMs() + WINDOW_MS };
    counter.count += 1;
    this.#counters.set(key, counter);
    return counter;
  }

  #uncount(key: string, counter: Counter): void {
    counter.count -= 1;
    if (counter.count === 0 && this.#counters.get(key) === counter) this.#counters.delete(key);
  }

  #forgetOld(): void {
    const nowMs = this.#clock.monotonicMs();
    for (const [key, { untilMs }] of this.#counters) {
      if (untilMs > nowMs && this.#counters.size < COUNTERS_MAX) return;
      this.#counters.delete(key);
    }
  }
}
