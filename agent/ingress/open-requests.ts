import type { ServiceId } from '#proto/types/ids.ts';
import type { BackendAssignment } from './plan/ingress-plan.ts';

/** Lists the counters of all backends as CSV. */
export const SHOW_BACKENDS = 'show stat -1 2 -1';
/** The columns of the backend's name, and of its open requests and connections (management guide, section 9.1). */
const [PXNAME, SCUR] = [0, 4];

/** Returns the open requests and WebSockets of each service that has some, from the workers' answers to SHOW_BACKENDS. */
export function openRequestsIn(
  answers: readonly string[],
  assignment: BackendAssignment,
): Map<ServiceId, number> {
  const open = new Map<ServiceId, number>();
  const routes = new Map(Object.entries(assignment).map(([route, backend]) => [backend, route]));
  for (const line of answers.flatMap((answer) => answer.split('\n'))) {
    const row = line.split(',', SCUR + 1);
    const count = Number(row[SCUR]);
    const service = routes.get(row[PXNAME] ?? '')?.split('/')[0] as ServiceId | undefined;
    if (service !== undefined && count > 0) open.set(service, (open.get(service) ?? 0) + count);
  }
  return open;
}
