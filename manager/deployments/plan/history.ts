import { memoize } from '#proto/base/memoize.ts';
import type { Deployment, DeploymentSpec } from '#proto/types/deployment.ts';
import type { Plan } from '../../orchestrator/controller.ts';
import { waitUntil } from '../../orchestrator/plans.ts';
import { keptDeployments, servicesOfStack } from '../../orchestrator/stacks.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';

/** Limits on the deployments of one stack. Those that a rollback can restore stay in any case. */
const ROWS_MAX = 20;
const BYTES_MAX = 2 * 1024 * 1024;
/** How long a stack without services shows its last deployments, such as a first one that has failed. */
const WITHOUT_SERVICES_MS = 24 * 3_600_000;

const bytesOf = memoize(
  new WeakMap<DeploymentSpec, number>(),
  (spec: DeploymentSpec) => JSON.stringify(spec).length,
);

/** Removes the oldest deployments of a stack that has no unfinished one. */
export function trimHistory(view: StoreView, stack: string, nowMs: number): Plan {
  const rows = view.deployments.byStack(stack);
  const changes = excess(rows, keptDeployments(view, stack)).map(drop);
  if (rows.length === 0 || changes.length > 0 || servicesOfStack(view, stack).length > 0) return { changes };
  const expiresAtMs = Math.max(...rows.map(({ status }) => status.endedAtMs ?? 0)) + WITHOUT_SERVICES_MS;
  return expiresAtMs > nowMs ? waitUntil(expiresAtMs) : { changes: rows.map(drop) };
}

function excess(rows: readonly Deployment[], kept: readonly Deployment[]): Deployment[] {
  let bytes = 0;
  return rows.toReversed().filter((row, index) => {
    bytes += bytesOf(row.spec);
    return index > 0 && (index >= ROWS_MAX || bytes > BYTES_MAX) && !kept.includes(row);
  });
}

function drop({ id }: Deployment): Change {
  return { kind: 'delete', table: 'deployment', id };
}
