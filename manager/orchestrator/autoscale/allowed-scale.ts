import type { ServiceSpec } from '#proto/types/specs.ts';
import { autoscalingOf } from './settings.ts';

/** Docker's clients send this number if the user names none. */
const REPLICAS_DEFAULT = 1;

/**
 * Returns the spec with the number of tasks that the service gets, and a warning if that is not the requested one. An
 * autoscaled service stays within its limits, and an update can only make it larger: deploying a stack again
 * must not stop tasks that the load needs. 0 stops the service. `before` is the spec that an update replaces.
 */
export function withAllowedScale(
  spec: ServiceSpec,
  before?: ServiceSpec,
): { readonly spec: ServiceSpec; readonly warnings: readonly string[] } {
  const autoscaling = autoscalingOf(spec);
  const { mode } = spec;
  if (autoscaling === undefined || mode.kind !== 'replicated' || mode.replicas === 0)
    return { spec, warnings: [] };
  const { min, max } = autoscaling;
  const replicas = Math.min(Math.max(mode.replicas, min, chosenReplicas(before)), max);
  const allowed = { ...spec, mode: { ...mode, replicas } };
  if (replicas === mode.replicas || mode.replicas === REPLICAS_DEFAULT)
    return { spec: allowed, warnings: [] };
  const warning = `service ${spec.name} follows its load with ${min} to ${max} tasks: it gets ${replicas}, not ${mode.replicas}`;
  return { spec: allowed, warnings: [warning] };
}

/** Returns the present number of tasks if autoscaling has chosen it, else 0. */
function chosenReplicas(spec: ServiceSpec | undefined): number {
  if (spec?.mode.kind !== 'replicated' || autoscalingOf(spec) === undefined) return 0;
  return spec.mode.replicas;
}
