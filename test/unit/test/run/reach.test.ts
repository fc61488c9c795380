import test from 'ava';
import { reachedFiles } from '../../../run/reach.ts';

const FILES = Object.entries({
  'proto/base/ip.ts': '',
  'manager/raft/src/index.ts': '',
  'agent/net.ts': "import { ip } from '#proto/base/ip.ts';\nnew Worker(new URL('./thread.ts', here));",
  'agent/thread.ts': "import { Raft } from 'raft-ts';\n// See cli.md.",
  'test/unit/net.test.ts': "await import('#agent/net.ts');",
  'test/unit/types.test.ts': "import type {\n  Net,\n} from '#agent/net.ts';",
  'test/support/pages.ts': "readdirSync('docs')",
  'test/unit/pages.test.ts': "import { pages } from '../support/pages.ts';",
}).map(([path, text]) => ({ path, text }));

function testsOf(...changed: string[]): string[] {
  return reachedFiles(FILES, changed).flatMap(({ path }) => /(\w+)\.test\.ts$/.exec(path)?.[1] ?? []);
}

test('reach: follows imports, threads and raft-ts through other files, but no imports of types', (t) => {
  for (const changed of ['proto/base/ip.ts', 'agent/thread.ts', 'manager/raft/src/index.ts'])
    t.deepEqual(testsOf(changed), ['net'], changed);
});

test('reach: a page reaches the tests that read its folder, and not those whose code mentions it', (t) => {
  t.deepEqual(testsOf('docs/cli.md'), ['pages']);
});

test('reach: a changed test reaches itself, and an unknown file nothing', (t) => {
  t.deepEqual(testsOf('test/unit/types.test.ts'), ['types']);
  t.deepEqual(testsOf('LICENSE'), []);
});
