import test from 'ava';
import { ConfigError } from '../src/index.ts';
import { Network } from '../testing/index.ts';

const ELECTION_TICKS = 10;
const GRACE_TICKS = 50;

/** Member 1 leads. */
function group(withGrace = [1, 2, 3]): Network {
  const opts = { electionTicks: ELECTION_TICKS, heartbeatTicks: 1, preVote: true, checkQuorum: true };
  const network = new Network({ voters: [1, 2, 3], ...opts });
  network.elect(1);
  for (const id of withGrace) network.node(id).setGraceTicks(GRACE_TICKS);
  return network;
}

function tickAll(network: Network, count: number): void {
  for (let tick = 0; tick < count; tick += 1) for (const id of [1, 2, 3]) network.tick(id);
}

function leadersOf(network: Network): number[] {
  return [1, 2, 3].filter((id) => network.node(id).status().role === 'leader');
}

test('grace: a silent leader stays until it is over, and is then replaced', (t) => {
  const network = group();
  network.cut(1);
  tickAll(network, GRACE_TICKS + ELECTION_TICKS - 1);
  t.deepEqual(
    [1, 2, 3].map((id) => network.node(id).status().leader),
    [1, 1, 1],
  );
  tickAll(network, ELECTION_TICKS + 1);
  t.is(leadersOf(network).filter((id) => id !== 1).length, 1);
  tickAll(network, GRACE_TICKS);
  t.is(network.node(1).status().role, 'follower', 'the old leader has found that it has no quorum');
});

test('grace: a member without it gets no vote from the leader or a follower', (t) => {
  const network = group([1, 2]);
  network.lose = ({ from, to }) => from === 1 && to === 2;
  tickAll(network, 3 * ELECTION_TICKS);
  network.node(3).campaign();
  network.settle();
  t.deepEqual(leadersOf(network), [1]);
  t.is(network.node(3).status().term, 1);
});

test('grace: a leader whose connections are closed is replaced at once', (t) => {
  const network = group();
  network.cut(1);
  for (const id of [2, 3]) {
    network.node(id).leaderGone();
    network.settle();
  }
  t.deepEqual(leadersOf(network), [1, 3]);
});

test('grace: does not delay an election while no leader is known', (t) => {
  const network = group();
  network.cut(1);
  for (const id of [2, 3]) network.node(id).forgetLeader();
  tickAll(network, 2 * ELECTION_TICKS);
  t.is(leadersOf(network).filter((id) => id !== 1).length, 1);
});

test('grace: a transfer to a silent member is given up after electionTicks', (t) => {
  const network = group();
  network.cut(2);
  network.node(1).transferLeader(2);
  network.tick(1, ELECTION_TICKS - 1);
  t.throws(() => network.node(1).propose(new Uint8Array(1)));
  network.tick(1);
  t.notThrows(() => network.node(1).propose(new Uint8Array(1)));
});

test('grace: only whole numbers from 0 are accepted', (t) => {
  for (const ticks of [-1, 0.5, Number.NaN, Number.POSITIVE_INFINITY])
    t.throws(() => group().node(1).setGraceTicks(ticks), { instanceOf: ConfigError });
});
