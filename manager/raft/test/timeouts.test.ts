import test from 'ava';
import { ConfigError, MessageType } from '../src/index.ts';
import { Network } from '../testing/index.ts';

const OPTS = { voters: [1, 2, 3], electionTicks: 10, heartbeatTicks: 1, preVote: true, checkQuorum: true };

function rolesOf(network: Network): string[] {
  return [1, 2, 3].map((id) => network.node(id).status().role);
}

test('timeouts: longer ones apply to the running timers of leader and followers', (t) => {
  const network = new Network(OPTS);
  network.elect(1);
  network.cut(1);
  for (const id of [1, 2, 3]) network.node(id).setTimerTicks({ electionTicks: 50, heartbeatTicks: 1 });
  for (const id of [1, 2, 3]) network.tick(id, 49);
  t.deepEqual(rolesOf(network), ['leader', 'follower', 'follower']);
  for (let tick = 0; tick < 51; tick += 1) for (const id of [1, 2, 3]) network.tick(id);
  t.not(network.node(1).status().role, 'leader');
  t.true(rolesOf(network).includes('leader'));
});

test('timeouts: values below the configured ones are refused', (t) => {
  const node = new Network(OPTS).node(1);
  for (const [electionTicks, heartbeatTicks] of [
    [9, 1],
    [10, 0],
    [10.5, 1],
  ] as const)
    t.throws(() => node.setTimerTicks({ electionTicks, heartbeatTicks }), { instanceOf: ConfigError });
});

for (const [preVoteTieBreak, candidates] of [
  [false, [2, 3]],
  [true, [2]],
] as const)
  test(`pre-votes that cross, preVoteTieBreak ${preVoteTieBreak}: ${candidates.join(' and ')} ask for votes`, (t) => {
    const network = new Network({ ...OPTS, preVoteTieBreak });
    const asking = new Set<number>();
    network.lose = ({ type, from, to }) => {
      if (type === MessageType.Vote) asking.add(from);
      return to === 1;
    };
    for (const id of [2, 3]) network.node(id).campaign();
    network.settle();
    t.deepEqual([...asking].sort(), [...candidates]);
  });
