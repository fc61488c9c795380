import test from 'ava';
import { linuxFiles, pageReaders } from '../../../run/reach.ts';

const FILES = Object.entries({
  'proto/base/ip.ts': '',
  'manager/raft/src/index.ts': '',
  'agent/net.ts': "import { ip } from '#proto/base/ip.ts';\nnew Worker(new URL('./thread.ts', here));",
  'agent/thread.ts': "import { Raft } from 'raft-ts';",
  'test/unit/net.test.ts': "await import('#agent/net.ts');",
  'test/unit/types.test.ts': "import type {\n  Net,\n} from '#agent/net.ts';",
});

/** Returns the names of the tests that need Linux if `marked` does. */
function linuxTestsOf(marked: string): string[] {
  const files = FILES.map(([path, text]) => ({
    path,
    text: path === marked ? `// Needs Linux: cgroups.\n${text}` : text,
  }));
  return [...linuxFiles(files)].flatMap((path) => /(\w+)\.test\.ts$/.exec(path)?.[1] ?? []);
}

test('reach: follows imports, threads and raft-ts through other files, but no imports of types', (t) => {
  for (const marked of ['proto/base/ip.ts', 'agent/thread.ts', 'manager/raft/src/index.ts'])
    t.deepEqual(linuxTestsOf(marked), ['net'], marked);
});

test('reach: a test that says so needs Linux, and the others do not', (t) => {
  t.deepEqual(linuxTestsOf('test/unit/types.test.ts'), ['types']);
});

test('page readers: a test reads a page through its modules, but not by a comment', (t) => {
  const files = [
    { path: 'test/steps.ts', text: "read('docs/start.md');" },
    { path: 'test/a.test.ts', text: "import './steps.ts';" },
    { path: 'test/b.test.ts', text: '/* See `start.md`. */' },
  ];
  t.deepEqual([...pageReaders(files)], ['test/steps.ts', 'test/a.test.ts']);
});
