import test from 'ava';
import { isPeer } from '#deploy/node/swarm/swarm-services.ts';
import type { NetworkPeer, NodeSelf } from '#proto/types/assignments.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const self = { nodeId: 'self' } as unknown as NodeSelf;
const peer = {} as NetworkPeer;

function assignedWith(...ids: string[]) {
  return { self, peers: new Map(ids.map((id) => [id as NodeId, peer])) };
}

test('peers: the node itself and the nodes in its assignments are admitted', async (t) => {
  const clock = new VirtualClock();
  const assigned = () => assignedWith('other');
  t.true(await isPeer('other' as NodeId, assigned, clock));
  t.true(await isPeer('self' as NodeId, assigned, clock));
});

test('peers: a node that has just joined is admitted once the assignments contain it', async (t) => {
  const clock = new VirtualClock();
  let assigned = assignedWith();
  const admitted = isPeer('new' as NodeId, () => assigned, clock);
  await clock.advance(1_000);
  assigned = assignedWith('new');
  await clock.advance(1_000);
  t.true(await admitted);
});

test('peers: a removed node is refused', async (t) => {
  const clock = new VirtualClock();
  const admitted = isPeer('removed' as NodeId, () => assignedWith('other'), clock);
  await clock.advance(10_000);
  t.false(await admitted);
});
