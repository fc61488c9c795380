import test from 'ava';
import { makePlan } from '#agent/net/plan/plan.ts';
import { choosePeers } from '#agent/net/plan/state/peers.ts';
import type { NetworkPeer } from '#proto/types/assignments.ts';
import { Cluster, lanAddress, nodeId } from '#test/support/net/cluster.ts';
import { planInputOf } from '#test/support/net/plan-input.ts';

/** Returns the state of node 1, in which node 3 differs from the usual as given. */
function stateWith(third: Partial<NetworkPeer>, cluster = new Cluster([1, 2, 3])) {
  const state = cluster.stateFor(1);
  const peer = { ...(state.peers.get(nodeId(3)) as NetworkPeer), ...third };
  return { ...state, peers: new Map([...state.peers, [peer.nodeId, peer]]) };
}

function holding(node: number): Pick<NetworkPeer, 'dataPathAddr' | 'addresses'> {
  return { dataPathAddr: lanAddress(node), addresses: [lanAddress(node)] };
}

function choice(third: Partial<NetworkPeer>) {
  return choosePeers(stateWith(third), holding(1));
}

test('one address: a node that is up wins, then the one that has it on an interface, then the later one', (t) => {
  const second = { peers: { node2: 2 }, displaced: ['node3'] };
  t.deepEqual(choice({ ...holding(2), up: false }), second);
  t.deepEqual(choice({ dataPathAddr: lanAddress(2) }), second);
  t.deepEqual(choice(holding(2)), { peers: { node3: 3 }, displaced: ['node2'] });
});

test('own address: another node with it is no peer, and displaces this one only if all others prefer it', (t) => {
  const alone = { peers: { node2: 2 }, displaced: ['node3'] };
  t.deepEqual(choice({ ...holding(1), up: false }), alone);
  t.deepEqual(choice({ dataPathAddr: lanAddress(1) }), alone);
  t.deepEqual(choice(holding(1)), { ...alone, displacedBy: 'node3' });
});

test('displaced node: its tasks get no connections, not even as the last resort', (t) => {
  const cluster = new Cluster([1, 2, 3]);
  cluster.service('web', '10.0.1.200', [{ publishedPort: 8080 }]);
  for (const node of [2, 3]) {
    const sandbox = { meshAddr: `100.64.${16 * node}.16` };
    cluster.endpoint('web', {
      id: `t${node}` as never,
      name: 'web',
      node,
      address: `10.0.1.${node}`,
      sandbox,
    });
  }
  const { fragments } = makePlan(planInputOf(stateWith({ dataPathAddr: lanAddress(2) }, cluster)));
  t.deepEqual(fragments.get('service:web')?.get('node')?.chains[0]?.to?.addresses, ['100.64.32.17']);
});
