import { confined } from '#manager/orchestrator/policy/placement.ts';
import type { Subject } from '#manager/orchestrator/policy/rules.ts';
import type { NetworkId, ServiceId } from '#proto/types/ids.ts';
import type { ContainerSpec, NetworkSpec, ServiceSpec } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { callerOf } from '#test/support/routes.ts';
import { networkRow } from '../../leader/rows.ts';
import { SimulatedCluster } from '../../leader/simulated-cluster.ts';

/** A cluster with the manager `m`, and the projects `shop` and `blog`, each with a stack of its name. */
export class ShopCluster extends SimulatedCluster {
  constructor(...exceptions: string[]) {
    super();
    this.node('m', { role: 'manager' }, { role: 'manager' });
    this.allow('shop', ...exceptions);
    this.allow('blog');
    this.commit(
      ['shop', 'blog'].map((project) => ({ kind: 'putOwner', owner: { id: `stack/${project}`, project } })),
    );
  }

  allow(id: string, ...exceptions: string[]): void {
    this.commit([{ kind: 'putProject', project: { id, hosts: [], ports: [], exceptions, quota: {} } }]);
  }

  /** Creates a network of the project `stack`, else of the default project. Its id is its name. */
  network(name: string, stack?: string): void {
    const spec: Partial<NetworkSpec> = stack === undefined ? {} : { labels: { [STACK_LABEL]: stack } };
    this.commit([{ kind: 'putNetwork', network: { ...networkRow(name, spec), id: name as NetworkId } }]);
  }

  /** Writes a spec as a member of its project does, and lets the cluster settle. */
  deploy(spec: ServiceSpec): ServiceId {
    const id = `service-${spec.name}` as ServiceId;
    this.commit(confined([{ kind: 'putService', service: { id, spec } }]));
    this.settle();
    return id;
  }

  subject(project = 'shop'): Subject {
    return { view: this.view, project, caller: callerOf('alice', { [project]: 'deployer' }) };
  }
}

/** Returns the spec of a service as `docker stack deploy` sends it, for a name such as `shop_web`. */
export function specOf(
  name: string,
  container: Partial<ContainerSpec> = {},
  ...networks: string[]
): ServiceSpec {
  const [stack = '', short = ''] = name.split('_');
  return {
    name,
    labels: { [STACK_LABEL]: stack },
    mode: { kind: 'replicated', replicas: 1 },
    task: {
      container: { image: 'app', ...container },
      networks: networks.map((target) => ({ target, aliases: [short] })),
    },
  };
}
