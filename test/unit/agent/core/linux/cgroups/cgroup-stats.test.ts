import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { Cgroup } from '#agent/core/linux/cgroups/cgroup.ts';
import { readCgroupLoad, readCgroupStats } from '#agent/core/linux/cgroups/cgroup-stats.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const FILES = {
  1: {
    'cpuacct.usage': '7000',
    'memory.usage_in_bytes': '900',
    'memory.stat': 'inactive_file 1\ntotal_inactive_file 200',
  },
  2: { 'cpu.stat': 'usage_usec 7\nuser_usec 5', 'memory.current': '900', 'memory.stat': 'inactive_file 200' },
};

for (const version of [1, 2] as const)
  test(`load of a v${version} cgroup: is its CPU time, and its memory without inactive files`, (t) => {
    using root = mkdtempDisposableSync(join(tmpdir(), 'cgroup-stats-'));
    for (const [name, text] of Object.entries(FILES[version]))
      writeFileSync(join(root.path, name), `${text}\n`);
    const rootOf = new Map(['cpuacct', 'memory', 'cpu', 'pids', 'blkio'].map((name) => [name, root.path]));
    const layout = { version, roots: [root.path], rootOf };
    const group = new Cgroup({ layout, path: '/' }, { clock: new VirtualClock() });
    t.deepEqual(readCgroupLoad(group), { cpuNs: 7_000, memoryBytes: 700 });
    t.like(readCgroupStats(group), { cpu: { totalNs: 7_000 }, memory: { usage: 900 } });
  });
