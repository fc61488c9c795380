import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { Cgroup } from '#agent/core/linux/cgroups/cgroup.ts';
import type { CgroupLayout } from '#agent/core/linux/cgroups/cgroup-layout.ts';
import { readNodeMemory } from '#agent/core/linux/cgroups/cgroup-memory.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const MACHINE = { totalBytes: 8_000, usedBytes: 1_000 };

type Groups = Record<string, Record<string, string | number>>;

function layoutOf(t: ExecutionContext, version: 1 | 2, groups: Groups): CgroupLayout {
  const root = mkdtempSync(join(tmpdir(), 'cgroup-memory-'));
  t.teardown(() => rmSync(root, { recursive: true }));
  for (const [path, files] of Object.entries(groups)) {
    mkdirSync(join(root, path), { recursive: true });
    for (const [name, value] of Object.entries(files))
      writeFileSync(join(root, path, `memory.${name}`), `${value}\n`);
  }
  return { version, roots: [root], rootOf: new Map(version === 1 ? [['memory', root]] : []) };
}

test('node memory: is that of the machine without a smaller limit or without the controller', (t) => {
  const layouts = [
    layoutOf(t, 2, { shoal: { max: 9_000, current: 5 }, 'shoal/a': { max: 'max', current: 5 } }),
    layoutOf(t, 1, { 'shoal/a': { limit_in_bytes: '9223372036854771712', usage_in_bytes: 5 } }),
    { version: 1, roots: [], rootOf: new Map() } as const,
  ];
  for (const layout of layouts)
    t.deepEqual(readNodeMemory(layout, '/shoal/a', MACHINE), { ...MACHINE, availableBytes: 7_000 });
});

test('node memory: follows the limit of a v1 cgroup, and counts tmpfs but no page cache', (t) => {
  const stat = 'total_cache 350\ntotal_shmem 50\ntotal_active_file 100\ntotal_inactive_file 200';
  const layout = layoutOf(t, 1, { 'shoal/a': { limit_in_bytes: 700, usage_in_bytes: 600, stat } });
  t.deepEqual(readNodeMemory(layout, '/shoal/a', MACHINE), {
    totalBytes: 700,
    usedBytes: 300,
    availableBytes: 400,
  });
});

test('node memory: has the size of the smallest limit, and what the fullest ancestor leaves', (t) => {
  const layout = layoutOf(t, 2, {
    '': { max: 2_000, current: 1_900 },
    shoal: { max: 1_000, current: 500, stat: 'active_file 100\ninactive_file 100' },
  });
  t.deepEqual(readNodeMemory(layout, '/shoal/missing', MACHINE), {
    totalBytes: 1_000,
    usedBytes: 300,
    availableBytes: 100,
  });
});

test('limit hits: cgroup v2 counts when the group itself ran out, v1 the failed charges of memory and swap', (t) => {
  const hitsOf = (version: 1 | 2, c: Groups[string]): number =>
    new Cgroup(
      { layout: layoutOf(t, version, { c }), path: '/c' },
      { clock: new VirtualClock() },
    ).memoryLimitHits();
  t.is(hitsOf(2, { events: 'max 90\noom 0\noom_kill 1' }), 0);
  t.is(hitsOf(2, { events: 'max 90\noom 2\noom_kill 1' }), 2);
  t.is(hitsOf(1, { failcnt: 3, 'memsw.failcnt': 4 }), 7);
});
