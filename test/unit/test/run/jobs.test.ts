import test from 'ava';
import { countTests, isInNpmTest, jobsOf } from '../../../run/jobs.ts';

function groupsOf(texts: Readonly<Record<string, string>>): string[][] {
  const files = Object.entries(texts).map(([path, text]) => ({ path, text }));
  return jobsOf(files, files).map((job) => job.files.map(({ path }) => path));
}

test('jobs: unit files of a folder share a process, unless one would affect the others', (t) => {
  const groups = groupsOf({
    'test/unit/agent/net/a.test.ts': '',
    'test/unit/agent/net/plan/b.test.ts':
      "test.after.always(() => {});\ntest('b', async () => {\n  await x;\n});",
    'test/unit/agent/net/hook.test.ts': 'test.beforeEach(() => {});',
    'test/unit/agent/net/waits.test.ts': 'const root = await make();',
    'test/unit/agent/net/variable.test.ts': "process.env.TZ = 'UTC';",
    'test/sim/c.test.ts': '',
  });
  t.deepEqual(groups[0], ['test/unit/agent/net/a.test.ts', 'test/unit/agent/net/plan/b.test.ts']);
  t.is(groups.length, 5);
});

test('jobs: a directory with 20 unit files is a job of its own, also when only some of them run', (t) => {
  const filesIn = (directory: string, length: number) =>
    Array.from({ length }, (_, at) => ({ path: `test/unit/${directory}/${at}.test.ts`, text: '' }));
  const sizes = { 'a/small': 19, 'a/large': 10, 'a/large/plan': 10, 'a/deep': 2, 'a/deep/api': 20, b: 3 };
  const all = Object.entries(sizes).flatMap(([directory, length]) => filesIn(directory, length));
  t.deepEqual(Object.fromEntries(jobsOf(all, all).map(({ name, files }) => [name, files.length])), {
    'test/unit': 3,
    'test/unit/a': 19,
    'test/unit/a/deep': 2,
    'test/unit/a/deep/api': 20,
    'test/unit/a/large': 20,
  });
  t.deepEqual(
    jobsOf([...filesIn('a/small', 1), ...filesIn('a/large/plan', 1)], all).map(({ name }) => name),
    ['test/unit/a', 'test/unit/a/large'],
  );
});

test('jobs: files that share a cluster share a process, by cluster and folder, and run first', (t) => {
  const uses = (name: string): string => `import { ${name} } from './shared-cluster.ts';\n${name}(t);`;
  const groups = groupsOf({
    'test/integration/a.test.ts': '',
    'test/e2e/own.test.ts': '',
    'test/e2e/network/a.test.ts': uses('withSharedPair'),
    'test/e2e/network/b.test.ts': uses('withSharedNode'),
    'test/e2e/network/c.test.ts': uses('withSharedManagers'),
    'test/e2e/d.test.ts': uses('withSharedManagers'),
  });
  t.deepEqual(groups, [
    ['test/e2e/network/a.test.ts', 'test/e2e/network/b.test.ts'],
    ['test/e2e/network/c.test.ts', 'test/e2e/d.test.ts'],
    ['test/e2e/own.test.ts'],
    ['test/integration/a.test.ts'],
  ]);
});

test('count of tests: has serial tests and those in loops, but no hooks', (t) => {
  const text = "test.before(f);\ntest('a', f);\ntest.serial(\n  'b', f);\nfor (const x of xs)\n  test(x, f);";
  t.is(countTests({ path: '', text }), 3);
});

test('npm test: leaves out the release tests and those that need a virtual machine', (t) => {
  const paths = ['test/e2e/a.test.ts', 'test/release/a.test.ts', 'test/vm/a.test.ts'];
  t.deepEqual(
    paths.filter((path) => isInNpmTest({ path, text: '' })),
    ['test/e2e/a.test.ts'],
  );
});
