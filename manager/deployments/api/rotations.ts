import type { ObjectPlan } from '#proto/api/plans.ts';
import type { StackProblem } from '#proto/api/stacks.ts';
import { shortName } from '#proto/types/stacks.ts';
import type { StoreView } from '../../store/view.ts';
import type { PreparedStack } from '../control/prepare.ts';
import { isRotated } from '../control/rotated.ts';

/** Returns a danger for each secret or config that a changed file, or a rollback, takes from a rotation. */
export function rotationDangers(
  view: StoreView,
  { stack, spec }: PreparedStack,
  objects: readonly ObjectPlan[],
): StackProblem[] {
  return objects.flatMap(({ Kind: kind, Name, Action }) => {
    if (kind === 'network' || Action !== 'update') return [];
    const current = view[`${kind}s`].byName(Name);
    if (current === undefined || spec[`${kind}s`].includes(current.id)) return [];
    if (!isRotated(view, { stack, kind, current })) return [];
    const successor =
      spec.restores === undefined ? 'that of the files' : `that of deployment ${spec.restores}`;
    return {
      Key: `${kind}s.${shortName(stack, Name)}`,
      Message: `the value that was set outside a deployment, as by "shoal ${kind} rotate", is replaced by ${successor}`,
    };
  });
}
