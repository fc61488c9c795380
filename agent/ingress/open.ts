import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { NodeAssignments } from '#proto/types/assignments.ts';
import type { IngressState } from '#proto/types/ingress/state.ts';
import { ingressStateOf } from './plan/assigned-state.ts';
import { planIngress } from './plan/plan.ts';
import { LOG_SOCKET } from './plan/plan-files.ts';
import { IngressReconciler, type ReconcilerModules } from './reconciler.ts';
import type { IngressPlace } from './remove.ts';
import { RequestLog, type RequestLogModules } from './requests/request-log.ts';

export interface IngressModules
  extends Omit<ReconcilerModules, 'plan'>,
    Omit<RequestLogModules, 'openRequests'> {
  /** On disk, unlike HAProxy's own folder. */
  readonly accessLogFolder: string;
  /** Returns the IPv4 subnets of the node's bridge networks. */
  readonly bridgeSubnets: () => readonly string[];
}

/** The parts of the daemon that run while the node has routes. HAProxy continues when they are disposed of. */
export interface Ingress extends AsyncDisposable {
  /** See `IngressReconciler.apply`. */
  apply(assigned: NodeAssignments): Promise<void>;
}

export async function openIngress(place: IngressPlace, modules: IngressModules): Promise<Ingress> {
  await using stack = new AsyncDisposableStack();
  const addresses = existsSync('/proc/self/net/if_inet6') ? ['0.0.0.0', '::'] : ['0.0.0.0'];
  const plan: ReconcilerModules['plan'] = (state, previous) =>
    planIngress(state, previous, { addresses, memoryBytes: modules.memoryBytes() });
  const reconciler = stack.use(new IngressReconciler(place, { ...modules, plan }));
  const openRequests: RequestLogModules['openRequests'] = () => reconciler.haproxy.openRequests();
  const requests = stack.use(
    new RequestLog({ folder: modules.accessLogFolder }, { ...modules, openRequests }),
  );
  await requests.listen(join(place.folder, LOG_SOCKET));
  let state: IngressState | undefined;
  const running = stack.move();
  return {
    async apply(assigned) {
      state = ingressStateOf(assigned, state, modules.bridgeSubnets());
      requests.update(state);
      if (state !== undefined) await reconciler.apply(state);
    },
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}
