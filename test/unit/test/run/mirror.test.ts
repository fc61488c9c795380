import test from 'ava';
import { mirroredTests } from '../../../run/mirror.ts';

const TESTS = [
  'manager/raft/test/raft.test.ts',
  'test/sim/sim.test.ts',
  'test/unit/root.test.ts',
  'test/unit/agent/net/net.test.ts',
  'test/unit/agent/net/routes.test.ts',
  'test/unit/agent/net/plan/plan.test.ts',
  'test/unit/deploy/node/console/console.test.ts',
].map((path) => ({ path, text: '' }));

function testsOf(...changed: string[]): string[] {
  return mirroredTests(TESTS, changed).flatMap(({ path }) => /(\w+)\.test\.ts$/.exec(path)?.[1] ?? []);
}

test('mirror: a changed file selects the tests of its directory, and none above or below it', (t) => {
  t.deepEqual(testsOf('agent/net/apply.ts'), ['net', 'routes']);
  t.deepEqual(testsOf('agent/net/plan/change.ts'), ['plan']);
  t.deepEqual(testsOf('test/unit/agent/net/scene.ts', 'agent/net/plan/a.ts'), ['net', 'routes', 'plan']);
});

test('mirror: a directory without tests selects those of its nearest parent', (t) => {
  t.deepEqual(testsOf('agent/net/plan/rules/nat/chain.ts'), ['plan']);
});

test('mirror: Raft and the console have their tests elsewhere', (t) => {
  t.deepEqual(testsOf('manager/raft/src/log/log.ts'), ['raft']);
  t.deepEqual(testsOf('deploy/console/model/service/edits.ts'), ['console']);
});

test('mirror: a changed test selects only itself, and a deleted test or a page nothing', (t) => {
  t.deepEqual(testsOf('test/unit/agent/net/net.test.ts', 'test/sim/sim.test.ts'), ['sim', 'net']);
  t.deepEqual(testsOf('test/unit/agent/net/deleted.test.ts', 'docs/limits.md', 'LICENSE'), []);
});
