import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { ContextTrees } from '#agent/buildkit/files/context-trees.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

test('temporary tree: is empty even after a daemon was killed, whose files can be pruned', (t) => {
  const root = mkdtempSync(join(tmpdir(), 'shoal-test-'));
  t.teardown(() => rmSync(root, { recursive: true, force: true }));
  const modules = { clock: new VirtualClock() };
  const left = new ContextTrees(root, modules).take().path;
  writeFileSync(join(left, 'file'), 'of another build');
  const trees = new ContextTrees(root, modules);
  t.deepEqual(readdirSync(trees.take().path), []);
  t.is(trees.list().find(({ inUse }) => !inUse)?.path, left);
});
