import test from 'ava';
import { planUpgrade, type UpgradeFacts, type UpgradeNode } from '#deploy/cli/upgrade/plan.ts';

function node(name: string, role: UpgradeNode['role'], others: Partial<UpgradeNode> = {}): UpgradeNode {
  return { name, role, release: '0.1.0', state: 'ready', isReachable: role !== 'worker', ...others };
}

const FACTS: UpgradeFacts = {
  target: '0.2.0',
  nodes: [node('w1', 'worker'), node('m1', 'leader'), node('m3', 'manager'), node('m2', 'manager')],
  services: [{ name: 'web', replicas: 3, hasHostPorts: false }],
  changes: [],
};

const risksOf = (facts: Partial<UpgradeFacts>): string[] =>
  planUpgrade({ ...FACTS, ...facts }).risks.map(({ what }) => what);

test('plan: managers that do not lead come first, then the leader, then workers', (t) => {
  const { steps, waits } = planUpgrade(FACTS);
  t.deepEqual(
    steps.map(({ name }) => name),
    ['m2', 'm3', 'm1', 'w1'],
  );
  t.regex(waits ?? '', /refused until these nodes are upgraded: m2, m3, m1$/);
});

test('plan: after the upgrade nothing waits and there are no risks', (t) => {
  const { steps, waits, risks } = planUpgrade({ ...FACTS, target: '0.1.0' });
  t.true(steps.every(({ isDone }) => isDone));
  t.is(waits, undefined);
  t.deepEqual(risks, []);
});

test('plan: a group that cannot lose a manager, nodes that are down and exposed services are risks', (t) => {
  t.is(risksOf({}).length, 1, 'only the backup');
  const lost = node('m2', 'manager', { state: 'down', isReachable: false });
  const [quorum, down] = risksOf({ nodes: [node('m1', 'leader'), lost, node('m3', 'manager')] });
  t.regex(quorum ?? '', /^2 of 3 managers are reachable and 2 are needed/);
  t.is(down, 'node m2 is down');
  const services = [
    { name: 'db', replicas: 1, hasHostPorts: false },
    { name: 'proxy', hasHostPorts: true },
  ];
  t.deepEqual(risksOf({ services }).slice(0, 2), [
    'services with one replica: db',
    'services with ports of single nodes: proxy',
  ]);
});
