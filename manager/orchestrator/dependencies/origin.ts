import type { Service } from '#proto/types/objects.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import type { StoreView } from '../../store/view.ts';

/**
 * Whether a rollback or a deployment has written the current spec of a service. Its update does not wait for dependencies: a
 * rollback must work while they fail, and a deployment writes a spec only when they meet their conditions.
 */
export function isWrittenInOrder(view: StoreView, { id, spec, specVersion, update }: Service): boolean {
  if (update?.targetVersion === specVersion && update.state.startsWith('rollback')) return true;
  const stack = spec.labels?.[STACK_LABEL];
  if (stack === undefined) return false;
  const number = view.revision(id, specVersion)?.deployment;
  return view.deployments.byStack(stack).some((deployment) => deployment.number === number);
}
