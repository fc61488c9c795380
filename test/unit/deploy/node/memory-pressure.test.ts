import { mkdirSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { MemoryPressureWatch, readMemoryWithoutBuilds } from '#deploy/node/memory-pressure.ts';
import { Conditions } from '#proto/base/conditions.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const MB = 1_000_000;

/** Returns whether the node has the condition after each phase: available megabytes, and seconds. */
async function after(totalMb: number, ...phases: [number, number][]): Promise<boolean[]> {
  const clock = new VirtualClock();
  const log = { info: () => undefined, warn: () => undefined };
  const conditions = new Conditions({ log });
  const memory = { totalBytes: totalMb * MB, availableBytes: totalMb * MB };
  using _watch = new MemoryPressureWatch({ clock, log, conditions, read: () => memory });
  const found: boolean[] = [];
  for (const [availableMb, seconds] of phases) {
    memory.availableBytes = availableMb * MB;
    await clock.advance(seconds * 1_000);
    found.push(conditions.list().some(({ kind }) => kind === 'MemoryPressure'));
  }
  return found;
}

test('memory pressure: begins after a minute below a tenth of the memory, or 500 MB of a large node', async (t) => {
  t.deepEqual(await after(2_000, [210, 600], [190, 55], [190, 15]), [false, false, true]);
  t.deepEqual(await after(64_000, [510, 600], [490, 70]), [false, true]);
});

test('memory pressure: short peaks do not add up', async (t) => {
  t.deepEqual(await after(2_000, [10, 50], [900, 10], [10, 50]), [false, false, false]);
});

test('memory pressure: ends only after two minutes well above the limit', async (t) => {
  const found = await after(2_000, [10, 70], [240, 600], [900, 100], [10, 10], [900, 100], [900, 30]);
  t.deepEqual(found, [true, true, true, true, true, false]);
});

test('memory pressure: page cache and build steps count as available, containers do not', (t) => {
  using root = mkdtempDisposableSync(join(tmpdir(), 'memory-pressure-'));
  const groups = {
    '': { max: 1_000, current: 990, stat: 'inactive_file 40' },
    task: { current: 600 },
    builds: { current: 350 },
  };
  for (const [name, files] of Object.entries(groups)) {
    const folder = join(root.path, 'shoal/one', name);
    mkdirSync(folder, { recursive: true });
    for (const [file, value] of Object.entries(files))
      writeFileSync(join(folder, `memory.${file}`), `${value}\n`);
  }
  const cgroups = { version: 2, roots: [root.path], rootOf: new Map() };
  const core = { cgroups, opts: { instance: 'one' } };
  t.deepEqual(readMemoryWithoutBuilds(core as never), { totalBytes: 1_000, availableBytes: 400 });
});
