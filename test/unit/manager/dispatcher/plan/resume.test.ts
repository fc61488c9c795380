import test from 'ava';
import { Resumptions } from '#manager/dispatcher/plan/resume.ts';
import type { NetworkId, NodeId } from '#proto/types/ids.ts';
import { engineVersionOf } from '#proto/types/version.ts';
import type { TestStore } from '../../../../support/local-log.ts';
import {
  createOverlay,
  descriptionOf,
  nodeReady,
  placeTask,
  service,
} from '../../../../support/store-changes.ts';
import { cluster, Listener } from '../listener.ts';

/** Returns a cluster whose node n1 has a task on net1 and has lost its manager. */
async function withLostAgent(): Promise<{ at: TestStore; n1: Listener }> {
  const rows = [nodeReady('n1'), nodeReady('n2'), createOverlay('net1')];
  const at = await cluster(...rows, service('web', ['net1']), service('other'));
  await placeTask(at, { service: 'web', slot: 1, node: 'n1', networks: ['net1'] });
  const n1 = new Listener(at, 'n1');
  n1.lose();
  return { at, n1 };
}

test('resume: no change has concerned the node, sends nothing', async (t) => {
  const { at, n1 } = await withLostAgent();
  await using _ = at;
  await placeTask(at, { service: 'other', slot: 1, node: 'n2' });
  t.true(n1.resume());
  t.is(n1.next(), undefined);
});

const MISSED: Record<string, (at: TestStore) => Promise<unknown>> = {
  'a task of the node': (at) => placeTask(at, { service: 'other', slot: 1, node: 'n1' }),
  'a task on its network': (at) => placeTask(at, { service: 'web', slot: 2, node: 'n2', networks: ['net1'] }),
  'a new node': ({ store }) => store.update({ changes: [nodeReady('n3')] }),
};

for (const [what, change] of Object.entries(MISSED))
  test(`resume: the agent has missed ${what}, sends its complete assignments`, async (t) => {
    const { at, n1 } = await withLostAgent();
    await using _ = at;
    await change(at);
    t.false(n1.resume());
    t.deepEqual(n1.known, new Listener(at, 'n1').known);
  });

test('resume: a manager runs the previous release, sends the complete assignments', async (t) => {
  const description = { ...descriptionOf('m1'), engine: { version: engineVersionOf('0.6.0') } };
  const spec = { role: 'manager', availability: 'active' } as const;
  const node = {
    id: 'm1' as NodeId,
    spec,
    role: 'manager',
    description,
    status: { state: 'ready' },
  } as const;
  await using at = await cluster(nodeReady('n1'), { kind: 'putNode', node });
  const n1 = new Listener(at, 'n1');
  n1.lose();
  t.false(n1.resume());
});

test('resume: an agent that names a network without a container of its node does not resume', async (t) => {
  const { at } = await withLostAgent();
  await using _ = at;
  const { cluster, version } = at.store.view();
  const networks = ['net1' as NetworkId];
  const known = {
    epoch: cluster?.epoch ?? 0,
    version,
    networks,
    revisions: [],
    files: [],
    isIngressNode: false,
  };
  const resumptions = new Resumptions(version);
  t.truthy(resumptions.of(at.store.view(), 'n1' as NodeId, known));
  t.is(resumptions.of(at.store.view(), 'n2' as NodeId, known), undefined);
});
