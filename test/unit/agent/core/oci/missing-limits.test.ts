import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { missingLimits } from '#agent/core/linux/cgroups/cgroup-limits.ts';
import { missingLimitWarnings } from '#agent/core/oci/missing-limits.ts';
import { bindMount } from '#agent/core/oci/mounts.ts';
import { resourcesOf } from '#agent/core/oci/resources.ts';

function folderWith(t: ExecutionContext, files: Readonly<Record<string, string>>): string {
  const root = mkdtempSync(join(tmpdir(), 'shoal-cgroups-'));
  t.teardown(() => rmSync(root, { recursive: true }));
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
  return root;
}

test('control groups, version 2: a limit is missing without its controller or without its file', (t) => {
  const missingIn = (files: Record<string, string>): string[] =>
    missingLimits({ version: 2, roots: [folderWith(t, files)], rootOf: new Map() });
  t.deepEqual(missingIn({ 'cgroup.controllers': 'cpuset cpu io pids\n' }), ['memory', 'swap']);
  const slice = { 'system.slice/cgroup.controllers': 'cpu memory\n', 'system.slice/cpu.max': '' };
  t.deepEqual(missingIn({ 'cgroup.controllers': 'cpuset cpu io memory\n', ...slice }), ['swap', 'pids']);
});

test('control groups, version 1: a limit is missing without its hierarchy or without its file', (t) => {
  const root = folderWith(t, { 'blkio.throttle.read_bps_device': '' });
  const rootOf = new Map(['cpu', 'memory', 'blkio', 'pids'].map((name) => [name, root]));
  t.deepEqual(missingLimits({ version: 1, roots: [root], rootOf }), [
    'swap',
    'CPU time',
    'cpuset',
    'block I/O weight',
  ]);
});

test('missing limits: each is discarded with one warning, and the others stay', (t) => {
  const missing = ['memory', 'CPU time', 'cpuset', 'pids', 'block I/O rate'] as const;
  const machine = { missingLimits: missing, swapLimit: false, blockWeight: false, cgroupVersion: 2 } as const;
  const config = {
    ...{ Memory: 1e8, MemoryReservation: 1e7, NanoCpus: 1e9, CpuShares: 512, CpusetCpus: '0', PidsLimit: 9 },
    BlkioDeviceReadBps: [{ Path: '/dev/sda', Rate: 1 }],
  };
  t.deepEqual(resourcesOf(config, [], machine), {
    devices: [],
    cpu: { shares: 512 },
    unified: { 'cpu.weight': '50' },
  });
  t.is(missingLimitWarnings(config, machine).length, missing.length);
  const unset = { Memory: 0, MemorySwappiness: -1, CpusetCpus: '', PidsLimit: null, BlkioDeviceReadBps: [] };
  t.deepEqual(missingLimitWarnings(unset, machine), []);
});

test('a recursively read-only mount is also read-only for a runtime that does not know that option', (t) => {
  t.deepEqual(bindMount('/a', '/b', ['rbind', 'rro']).options, ['rbind', 'ro', 'rro']);
});
