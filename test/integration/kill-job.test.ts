import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import test from 'ava';
import { Cgroup } from '#agent/core/linux/cgroups/cgroup.ts';
import { readCgroupLayout } from '#agent/core/linux/cgroups/cgroup-layout.ts';
import { systemClock } from '#proto/base/clock.ts';
import { uniqueName } from '#test/support/unique-name.ts';
import { hasControlGroup } from '../bench/engines/leftovers.ts';
import { killJob } from '../run/kill-job.ts';
import { removeWhenEmpty } from '../run/server-cgroups.ts';

test('interrupted job: leaves neither the process of a frozen container nor its cgroups', async (t) => {
  const daemon = uniqueName('/shoal-kj');
  const group = new Cgroup(
    { layout: readCgroupLayout(), path: `${daemon}/container` },
    { clock: systemClock },
  );
  const job = spawn('unshare', ['--pid', '--kill-child', 'sh', '-c', 'echo started; exec sleep infinity']);
  t.teardown(async () => {
    job.kill('SIGKILL');
    group.thaw();
    await removeWhenEmpty(daemon);
  });
  await once(job.stdout, 'data');
  const members = group.file('freezer', 'cgroup.procs');
  mkdirSync(dirname(members), { recursive: true });
  writeFileSync(members, readFileSync(`/proc/${job.pid}/task/${job.pid}/children`));
  t.true(await group.freeze());

  // The output stays open until the frozen process has ended.
  await Promise.all([once(job, 'close'), killJob(job)]);
  t.false(hasControlGroup(daemon));
});

test('interrupted job: leaves no cgroup parent of a daemon that runs no container', async (t) => {
  const parent = uniqueName('/shoal-kj');
  const daemon = spawn('sh', ['-c', 'echo started; read line', 'daemon', '--cgroup-parent', parent]);
  t.teardown(async () => {
    daemon.kill('SIGKILL');
    await removeWhenEmpty(parent);
  });
  await once(daemon.stdout, 'data');
  mkdirSync(`${readCgroupLayout().roots[0]}${parent}/buildkit`, { recursive: true });

  await killJob(daemon);
  t.false(hasControlGroup(parent));
});
