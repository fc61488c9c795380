/* Decides when a follower has lost its server. */

/** What the kernel says of a follower's network namespace. */
export interface ContactSample {
  /** A socket has got an answer from the server's address, even if it has been closed since. */
  readonly hasContact: boolean;
  /** The number of connections that it has begun since its start. */
  readonly attempts: number;
}

/** An unbroken series of samples without contact. Times are monotonic. */
export interface Silence {
  readonly sinceMs: number;
  readonly untilMs: number;
  readonly firstAttempts: number;
  readonly attempts: number;
}

const LOST_AFTER_MS = 10_000;
/** A daemon that has hung for longer may have missed a connection. */
const SAMPLE_GAP_MS_MAX = 4_000;
const ATTEMPTS_MIN = 2;

/** `sample` is absent if no follower runs. */
export function silenceAfter(
  before: Silence | undefined,
  sample: ContactSample | undefined,
  nowMs: number,
): Silence | undefined {
  if (sample === undefined || sample.hasContact) return undefined;
  const { attempts } = sample;
  const continues = before && nowMs - before.untilMs <= SAMPLE_GAP_MS_MAX && attempts >= before.attempts;
  return { ...(continues ? before : { sinceMs: nowMs, firstAttempts: attempts }), untilMs: nowMs, attempts };
}

export function hasLostServer(silence: Silence | undefined, nowMs: number): boolean {
  if (silence === undefined || nowMs - silence.untilMs > SAMPLE_GAP_MS_MAX) return false;
  const { sinceMs, untilMs, firstAttempts, attempts } = silence;
  return untilMs - sinceMs >= LOST_AFTER_MS && attempts - firstAttempts >= ATTEMPTS_MIN;
}
