import type { Deployment } from '#proto/types/deployment.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import type { StoreView } from '../../store/view.ts';

/** The spec that a deployment has for a service. */
export interface Declaration {
  readonly deployment: Deployment;
  readonly spec: ServiceSpec;
}

/**
 * Returns the specs that each service of a stack can have from deployments, by its name, the newest first: those that failed
 * deployments have left in place, and that of its last successful one. Pure.
 */
export function declarationsOf({ deployments }: StoreView, stack: string): Map<string, Declaration[]> {
  const declared = new Map<string, Declaration[]>();
  /** The services that later deployments have left alone; undefined for all. */
  let open: ReadonlySet<string> | undefined;
  for (const deployment of deployments.byStack(stack).toReversed()) {
    const { spec: whole, status } = deployment;
    for (const spec of whole.services.filter(({ name }) => hasLeftSpec(deployment, name))) {
      const later = declared.get(spec.name) ?? [];
      if (open?.has(spec.name) === false || later.at(-1)?.deployment.status.result === 'succeeded') continue;
      declared.set(spec.name, [...later, { deployment, spec }]);
    }
    if (status.result !== 'succeeded' || whole.keepsOthers) continue;
    open = new Set(whole.inactive?.filter((name) => open?.has(name) !== false));
    if (open.size === 0) break;
  }
  return declared;
}

function hasLeftSpec({ status: { result, changed } }: Deployment, service: string): boolean {
  if (result === 'succeeded') return true;
  const entry = changed.find(({ name }) => name === service);
  return entry !== undefined && (entry.isLeft === true || (result !== 'rolled-back' && result !== 'aborted'));
}
