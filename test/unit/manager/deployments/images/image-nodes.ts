import type { Change } from '#manager/store/changes.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { CallOpts, RpcDialer } from '#proto/rpc/types.ts';
import type { Deployment, DeploymentId, DeploymentStatus } from '#proto/types/deployment.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node, Stored } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { descriptionOf } from '#test/support/store-changes.ts';

/** Returns a node that is ready. It is a manager if its name begins with `m`. */
export function putNode(name: string): Change {
  const role = name.startsWith('m') ? 'manager' : 'worker';
  const node: Omit<Node, keyof Stored> = {
    id: name as NodeId,
    spec: { role, availability: 'active' },
    role,
    status: { state: 'ready' },
    description: descriptionOf(name),
  };
  return { kind: 'putNode', node };
}

export function specOf(name: string, image: string, more: Partial<ServiceSpec> = {}): ServiceSpec {
  return { name, mode: { kind: 'replicated', replicas: 1 }, task: { container: { image } }, ...more };
}

/** Returns a deployment of the stack `shop`; by default in the stage `fetching`. */
export function deploymentOf(
  services: readonly ServiceSpec[],
  status: Partial<DeploymentStatus> = {},
  number = 1,
): Omit<Deployment, keyof Stored> {
  return {
    ...{ id: `deployment-${number}` as DeploymentId, stack: 'shop', number },
    spec: {
      services,
      networks: [],
      secrets: [],
      configs: [],
      keepsOthers: false,
      replaces: false,
      observeMs: 0,
    },
    status: { stage: 'fetching', stageSinceMs: 1_700_000_000_000, changed: [], ...status },
  };
}

/** Returns a dialer whose only method `method` is answered by `answer`. Like a real call, it rejects when its signal aborts. */
export function dialerOf<Request>(
  method: 'fetch' | 'keep' | 'writeFiles',
  answer: (node: string, request: Request) => Promise<object>,
): RpcDialer {
  const call = (address: string, request: Request, { signal }: CallOpts): Promise<object> =>
    new Promise((resolve, reject) => {
      signal?.addEventListener('abort', () => reject(new ShoalError('CANCELLED', 'aborted')));
      answer(address.replace(/:.*/, ''), request).then(resolve, reject);
    });
  return {
    client: (_service, address) =>
      ({ [method]: (request: Request, opts: CallOpts) => call(address, request, opts) }) as never,
  };
}
