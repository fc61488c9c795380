import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempDisposableSync, readdirSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { readCgroupLayout } from '#agent/core/linux/cgroups/cgroup-layout.ts';
import { removeDetachedGroup } from '#agent/core/linux/processes/detached.ts';
import { PortProxy } from '#agent/net/proxy/port-proxy.ts';
import { systemClock } from '#proto/base/clock.ts';
import { nullLog } from '#proto/base/log.ts';
import { uniqueName } from '#test/support/unique-name.ts';

const MODULES = { clock: systemClock, log: nullLog };

test('daemon killed while its helper process exits: the next daemon removes the control group', async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-detached-'));
  const place = { directory: folder.path, group: `/${uniqueName('shoal-detached-')}` };
  const { rootOf, roots } = readCgroupLayout();
  const group = join(rootOf.get('memory') ?? roots[0] ?? '', `${place.group}.supervisors`);
  const exiting = spawn('cat');
  t.teardown(async () => {
    exiting.kill();
    await removeDetachedGroup(place.group, MODULES);
  });
  mkdirSync(group);
  writeFileSync(join(group, 'cgroup.procs'), String(exiting.pid));
  writeFileSync(join(folder.path, 'proxy.json'), '{"ports":[]}');

  const killedWhileWaiting = {
    ...systemClock,
    monotonicMs: () => 0,
    sleep: () => Promise.reject(new Error('killed')),
  };
  await t.throwsAsync(new PortProxy(place, { ...MODULES, clock: killedWhileWaiting }).end(), {
    message: 'killed',
  });
  exiting.kill();
  await once(exiting, 'exit');

  await new PortProxy(place, MODULES).end();
  t.false(existsSync(group));
  t.deepEqual(readdirSync(folder.path), []);
});
