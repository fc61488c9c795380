import type { Clock } from '#proto/base/clock.ts';
import { ConditionKind, type NodeCondition } from '#proto/types/conditions.ts';

const UNITS = [
  ['day', 86_400_000],
  ['hour', 3_600_000],
  ['minute', 60_000],
] as const;

/** Clocks that differ by less count as equal. */
export const OFFSET_MS_MAX = 60_000;

export const CLOCK_REMEDY = 'set the clock that is wrong, for example with "timedatectl set-ntp true"';

/** Returns how far this node's clock is ahead of the manager's, given a reply that has just arrived. */
export function offsetFrom(reply: { readonly nowMs: number }, clock: Pick<Clock, 'wallMs'>): number {
  return clock.wallMs() - reply.nowMs;
}

/** Describes an offset. It is rounded, because the message of a condition must not change with each measurement. */
export function offsetText(aheadMs: number, other: string): string {
  const ms = Math.abs(aheadMs);
  const [unit, unitMs] = UNITS.find(([, size]) => ms >= 0.95 * size) ?? UNITS[2];
  const count = Math.round(ms / unitMs);
  const direction = aheadMs > 0 ? 'ahead of' : 'behind';
  return `the clock of this node is about ${count} ${unit}${count === 1 ? '' : 's'} ${direction} that of ${other}`;
}

/** Returns the message of the condition ClockOff; undefined if `conditions` does not contain it. */
export function clockOffIn(conditions: readonly NodeCondition[]): string | undefined {
  return conditions.find(({ kind }) => kind === ConditionKind.ClockOff)?.message;
}
