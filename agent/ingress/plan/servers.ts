import { memoize } from '#proto/base/memoize.ts';
import type { RouteProtocol } from '#proto/types/ingress/route.ts';
import type { ServedRoute } from '#proto/types/ingress/state.ts';
import { POOL_OPTIONS } from './config/attempts.ts';
import type { PlannedServer } from './ingress-plan.ts';

/** HAProxy's limit. */
const WEIGHT_MAX = 256;

/**
 * One failed connection takes a task out, and checks bring it back. Tasks that are up are hardly checked, because every
 * node would check every task.
 */
const HEALTH =
  'check observe layer4 error-limit 1 on-error mark-down rise 1 fall 1 inter 24h fastinter 250ms downinter 250ms';

/**
 * HAProxy 2.6 has this default only for the servers of its configuration: added ones would get a connection for each request.
 * With HTTP/2 they do anyway, because `add server` refuses `max-reuse`.
 */
const REUSE = 'pool-max-conn -1';

const OPTIONS: Readonly<Record<RouteProtocol, string>> = {
  http: `${HEALTH} ${REUSE} ${POOL_OPTIONS}`,
  h2c: `${HEALTH} proto h2`,
  tls: HEALTH,
};

interface Weights {
  readonly canary: number;
  readonly other: number;
}

const EQUAL: Weights = { canary: 1, other: 1 };

export const serversOf = memoize(
  new WeakMap<ServedRoute, readonly PlannedServer[]>(),
  ({ route, tasks, canary }): readonly PlannedServer[] => {
    if (route.redirectTo !== undefined) return [];
    const canaries = tasks.filter(({ isCanary }) => isCanary).length;
    const weights = weightsFor(canary?.percent, canaries, tasks.length - canaries);
    return tasks.map(({ id, address, port, isCanary }) => ({
      name: id,
      address,
      port,
      weight: isCanary ? weights.canary : weights.other,
      options: OPTIONS[route.protocol],
    }));
  },
);

/** Returns the smallest weights that come closest to giving all canaries together their share. */
function weightsFor(percent: number | undefined, canaries: number, others: number): Weights {
  if (percent === undefined || canaries === 0 || others === 0) return EQUAL;
  if (percent === 0) return { canary: 0, other: 1 };
  if (percent === 100) return { canary: 1, other: 0 };
  const ratio = (percent * others) / ((100 - percent) * canaries);
  const errorOf = ({ canary, other }: Weights): number => Math.abs(canary / other - ratio);
  let best = EQUAL;
  for (let other = 1; other <= WEIGHT_MAX; other++) {
    const weights = { canary: Math.min(Math.max(Math.round(ratio * other), 1), WEIGHT_MAX), other };
    if (errorOf(weights) < errorOf(best)) best = weights;
  }
  return best;
}
