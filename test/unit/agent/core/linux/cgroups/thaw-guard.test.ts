import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import type { Cgroup } from '#agent/core/linux/cgroups/cgroup.ts';
import { guardThaw } from '#agent/core/linux/cgroups/thaw-guard.ts';
import { eventually } from '#test/support/wait-for.ts';

test('thaw guard: thaws at its deadline, unless it was disposed of', async (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-test-thaw-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const guard = (name: string, msMax: number): Disposable => {
    const file = join(folder, name);
    writeFileSync(file, '1\n');
    return guardThaw([{ freezerSetting: () => ({ file, value: '0' }) } as unknown as Cgroup], msMax);
  };
  guard('disposed', 600_000)[Symbol.dispose]();
  using _late = guard('late', 20);
  await eventually(t, () => readFileSync(join(folder, 'late'), 'utf8'), '0\n');
  t.is(readFileSync(join(folder, 'disposed'), 'utf8'), '1\n');
});
