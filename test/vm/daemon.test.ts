import { join } from 'node:path';
import test from 'ava';
import { readCgroupLayout } from '#agent/core/linux/cgroups/cgroup-layout.ts';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { LoneDaemon } from '#test/support/engine/lone-daemon.ts';
import { PATIENCE_MS, waitFor } from '#test/support/wait-for.ts';

/* Typical commands of the real docker client against a daemon on a machine that only has cgroup v2. */

const daemon = new LoneDaemon('vm');
const cli = new DockerCli('vm');

test.before(async () => {
  // An emulated CPU needs minutes to load the daemon from its sources.
  await daemon.up(AbortSignal.timeout(4 * PATIENCE_MS));
});

test.after.always(async () => {
  cli[Symbol.dispose]();
  await daemon.down();
});

/** Returns the output of a docker command; throws if it fails. */
function docker(...args: readonly string[]): Promise<string> {
  return cli.output(daemon.socket, args);
}

test.serial('docker info: names the version of control groups', async (t) => {
  t.is(await docker('info', '--format', '{{.CgroupVersion}} {{.CgroupDriver}}'), '2 cgroupfs');
  t.is(readCgroupLayout().version, 2);
});

test.serial('docker build: works with a memory limit, and the image runs', async (t) => {
  const context = busyboxContext(join(daemon.folder, 'context'));
  await docker('build', '-q', '--memory', '256m', '-t', 'box', context);
  t.is(await docker('run', '--rm', 'box', 'echo', 'built'), 'built');
});

test.serial('run, exec, stats, update, pause, stop: limits are applied, and nothing is left', async (t) => {
  const before = await daemon.idleFootprint();
  await docker('run', '-d', '--name', 'one', '--memory', '64m', '--pids-limit', '30', 'box', 'sleep', '1000');
  t.is(await docker('exec', 'one', 'cat', '/sys/fs/cgroup/memory.max'), String(64 * 2 ** 20));
  const stats = await docker('stats', '--no-stream', '--format', '{{.Name}} {{.MemUsage}} {{.PIDs}}', 'one');
  t.regex(stats, /^one [\d.]+[kKM]i?B \/ 64MiB 1$/);
  await docker('update', '--memory', '96m', '--memory-swap', '96m', '--cpus', '0.5', 'one');
  t.is(await docker('exec', 'one', 'cat', '/sys/fs/cgroup/cpu.max'), '50000 100000');
  t.is(await docker('exec', 'one', 'cat', '/sys/fs/cgroup/memory.swap.max'), '0');
  await docker('pause', 'one');
  t.is(await docker('inspect', '-f', '{{.State.Status}}', 'one'), 'paused');
  await docker('unpause', 'one');
  await docker('stop', '-t', '0', 'one');
  await docker('rm', 'one');
  await waitFor('nothing of the container is left', async () => {
    const now = new Set(await daemon.footprint());
    return [...now].every((thing) => before.includes(thing));
  });
});

test.serial('devices: a container can open /dev/zero, but not /dev/kmsg', async (t) => {
  const open = 'head -c 1 /dev/kmsg >/dev/null 2>&1; echo $?; head -c 1 /dev/zero | wc -c';
  const node = 'mknod /dev/kmsg c 1 11 2>/dev/null;';
  t.is(await docker('run', '--rm', 'box', 'sh', '-c', `${node} ${open}`), '1\n1');
});

test.serial('container over its memory limit: killed, and reported by inspect and as an event', async (t) => {
  const since = String(Math.floor(Date.now() / 1000) - 1);
  const run = [
    'run',
    '--name',
    'greedy',
    '--memory',
    '16m',
    '--memory-swap',
    '16m',
    'box',
    'tail',
    '/dev/zero',
  ];
  const { code } = await cli.run(daemon.socket, run);
  t.is(code, 137);
  t.is(await docker('inspect', '-f', '{{.State.OOMKilled}}', 'greedy'), 'true');
  const until = String(Math.floor(Date.now() / 1000) + 1);
  const filters = ['--filter', 'event=oom', '--format', '{{.Action}} {{.Actor.Attributes.name}}'];
  t.is(await docker('events', '--since', since, '--until', until, ...filters), 'oom greedy');
  await docker('rm', 'greedy');
});
