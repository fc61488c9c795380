import type { ServerProgress } from '../server.ts';

/** How the follower keeps up with the server. Its times leave out pauses. */
export interface Pace {
  /** The highest position of the follower. A new connection repeats a part of the log, which is no advance. */
  readonly position: number;
  /** How long the follower has been behind without advancing; undefined if it is not behind. */
  readonly stuckMs?: number | undefined;
  /** A position that the server had `lagMs` ago, and the follower has not reached since. */
  readonly target: number;
  readonly lagMs: number;
  readonly keepsUp: boolean;
}

/** With a second between two observations, a stall is found within 5 s. */
export const STALL_MS = 4_000;

/** Returns the pace after an observation that follows the last one by `elapsedMs`. */
export function paceAfter(
  before: Pace | undefined,
  { position: end, slot }: Pick<ServerProgress, 'position' | 'slot'>,
  elapsedMs: number,
): Pace | undefined {
  if (slot === undefined) return undefined;
  const position = Math.max(slot.position, before?.position ?? 0);
  const wasStuck = before?.stuckMs !== undefined && position === before.position;
  const stuckMs = position >= end ? undefined : wasStuck ? before.stuckMs + elapsedMs : 0;
  const target = before?.target ?? end;
  if (position >= target) return { position, stuckMs, target: end, lagMs: 0, keepsUp: slot.isStreaming };
  const lagMs = before ? before.lagMs + elapsedMs : 0;
  const keepsUp = before?.keepsUp === true && slot.isStreaming && lagMs < STALL_MS;
  return { position, stuckMs, target, lagMs, keepsUp };
}

export function isStalled(pace: Pace | undefined): boolean {
  return (pace?.stuckMs ?? 0) >= STALL_MS;
}
