import test from 'ava';
import type { Network, Revision } from '#proto/types/objects.ts';
import { type NetworkSpec, PER_NODE_NETWORKS, PREDEFINED_LABEL } from '#proto/types/specs.ts';
import { demandInCluster } from '#scheduler/demands.ts';

function needOn(spec: NetworkSpec) {
  const revision = { task: { container: { image: 'app' }, networks: [{ target: 'n1' }] } };
  const facts = {
    networks: { get: () => ({ spec }) as Network },
    revision: () => undefined,
    owners: new Map(),
    projects: { get: () => undefined, all: () => [] },
    services: { get: () => undefined, byName: () => undefined },
    needOf: () => undefined,
  };
  return demandInCluster(facts, revision as unknown as Revision).need;
}

test('demands: a task on a bridge or macvlan network of the swarm needs a node that creates it', (t) => {
  t.is(needOn({ name: 'lan', driver: 'macvlan' }), PER_NODE_NETWORKS);
  t.is(needOn({ name: 'back', driver: 'overlay' }), undefined);
  t.is(needOn({ name: 'host', driver: 'host', labels: { [PREDEFINED_LABEL]: 'true' } }), undefined);
});
