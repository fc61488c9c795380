import { followsCompose } from '#proto/types/settings/read.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import { isJob, type ServiceSpec, type UpdateConfig } from '#proto/types/specs.ts';
import { hasPortOrRoute } from '../../orchestrator/roles.ts';
import type { StackRequest } from './request.ts';

/** Marks what a file leaves to the role of a service. A port or a route has decided both already. */
export function withRoleLabel({ mayEnd, background }: StackRequest, spec: ServiceSpec): ServiceSpec {
  if (isJob(spec.mode) || !followsCompose(spec) || hasPortOrRoute(spec)) return spec;
  const { name, labels, update, rollback } = spec;
  const leavesOrder = update?.order === 'start-first' && background?.includes(name);
  const open = [mayEnd?.includes(name) && 'restart', leavesOrder && 'order'].filter(Boolean);
  if (open.length === 0) return spec;
  const marked = { ...spec, labels: { ...labels, [SERVICE_SETTINGS.byRole.label]: open.join() } };
  if (!leavesOrder) return marked;
  return { ...marked, update: withoutOrder(update), ...(rollback && { rollback: withoutOrder(rollback) }) };
}

function withoutOrder({ order: _, ...config }: UpdateConfig): UpdateConfig {
  return config;
}
