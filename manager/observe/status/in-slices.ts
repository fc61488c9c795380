import type { Clock } from '#proto/base/clock.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import type { Problem } from '#proto/types/problem.ts';
import type { ProblemContext } from './problems/context.ts';
import { problemSearch } from './problems/find.ts';

/** The event loop runs after this much of a search. */
const SLICE_MS = 5;

/** Like `findProblems`, without keeping the event loop in a large cluster. */
export async function findProblemsInSlices(
  context: ProblemContext,
  clock: Pick<Clock, 'monotonicMs'>,
): Promise<Problem[]> {
  const search = problemSearch(context);
  for (let sliceStartMs = clock.monotonicMs(); ;) {
    const step = search.next();
    if (step.done) return step.value;
    if (clock.monotonicMs() - sliceStartMs < SLICE_MS) continue;
    await yieldToEventLoop();
    sliceStartMs = clock.monotonicMs();
  }
}
