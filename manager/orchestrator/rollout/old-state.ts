import type { TaskStatus } from '#proto/types/objects.ts';
import { FAULT_WORDS, type TaskFault } from '#proto/types/states.ts';
import type { RolloutResult, Verdict } from '#proto/types/verdict.ts';

/* The one reader of the sentences that releases before 0.5.0 store instead of typed values. */

const RESULTS: readonly (readonly [RegExp, RolloutResult])[] = [
  [/^(update|rollback) completed(:|$)/, 'succeeded'],
  [/^(update|rollback) (paused|completed)/, 'failed'],
  [/^update rolled back/, 'rolled-back'],
];

/** Returns the verdict in the last message of an update; undefined if the update had not ended. */
export function verdictOfMessage(message: string): Verdict | undefined {
  const result = RESULTS.find(([pattern]) => pattern.test(message))?.[1];
  if (result === undefined) return undefined;
  return { result, slots: 1, ...(result !== 'succeeded' && { cause: { kind: 'unknown', message } }) };
}

export function faultOf({ fault, error }: TaskStatus): TaskFault | undefined {
  const faults = Object.keys(FAULT_WORDS) as TaskFault[];
  return fault ?? faults.find((each) => error?.includes(FAULT_WORDS[each]));
}
