import { volumesOfStack } from '../../../volumes/restores/catalog.ts';
import { stateOf } from '../../../volumes/state.ts';
import type { ProblemContext } from './context.ts';

const UNUSABLE: readonly string[] = ['node down', 'missing', 'outdated'];

/** Whether data of a stack is unusable, or was replaced after a time. That explains faults which no rollback would end. */
export function hasDataTrouble(
  { view, nowMs }: Pick<ProblemContext, 'view' | 'nowMs'>,
  stack: string,
  afterMs: number,
): boolean {
  return volumesOfStack(view, stack).some(
    (volume) =>
      (volume.data?.replacement?.atMs ?? 0) > afterMs ||
      UNUSABLE.includes(stateOf(view, volume, nowMs).State),
  );
}
