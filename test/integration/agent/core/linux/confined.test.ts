import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { getPriority, tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { text } from 'node:stream/consumers';
import test, { type ExecutionContext } from 'ava';
import { groupsUnder } from '#agent/core/linux/cgroups/cgroup.ts';
import { readCgroupLayout } from '#agent/core/linux/cgroups/cgroup-layout.ts';
import { ConfinedProcess } from '#agent/core/linux/processes/confined/confined-process.ts';
import { LAUNCH_FAILED } from '#agent/core/linux/processes/confined/spec.ts';
import { isAlive, processRef, signalPid, signalProcess } from '#agent/core/linux/processes/process.ts';
import { hasLowCpuWeight } from '#test/support/cpu-weight.ts';
import { runningProcesses } from '#test/support/processes.ts';
import { uniqueName } from '#test/support/unique-name.ts';
import { waitFor } from '#test/support/wait-for.ts';

const MODULE = import.meta.resolve('#agent/core/linux/processes/confined/confined-process.ts');

function newFolder(t: ExecutionContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-test-confined-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  return folder;
}

test('confined program: reaches only its mounts, and follows no link in them', async (t) => {
  const folder = newFolder(t);
  for (const name of ['in', 'out']) mkdirSync(join(folder, name));
  for (const name of ['in/file', 'outside']) writeFileSync(join(folder, name), `${name}\n`);
  symlinkSync('file', join(folder, 'in/link'));
  using confined = new ConfinedProcess();
  const script = `cat /in/file /in/link /in/../outside ${folder}/outside; touch /in/new; echo "$WORD" >/out/new; exit 3`;
  const mounts = [
    { source: join(folder, 'in'), target: '/in' },
    { source: join(folder, 'out'), target: '/out', isWritable: true },
  ];
  confined.run({ program: '/bin/sh', args: ['-c', script], env: { WORD: 'a b' }, mounts });
  t.is(await text(confined.stdout), 'in/file\n');
  const { code, stderr } = await confined.ended;
  t.is(code, 3);
  t.regex(stderr, /\/in\/new.*Read-only file system/);
  t.is(readFileSync(join(folder, 'out/new'), 'utf8'), 'a b\n');
});

test('confined program: one that is missing ends with the reason', async (t) => {
  using confined = new ConfinedProcess();
  confined.run({ program: join(newFolder(t), 'missing'), args: [], mounts: [] });
  const { code, stderr } = await confined.ended;
  t.is(code, LAUNCH_FAILED);
  t.regex(stderr, /ENOENT.*missing/);
});

test('confined program: does not start if the daemon is killed while its launcher starts', async (t) => {
  const folder = newFolder(t);
  const mounts = [{ source: folder, target: '/out', isWritable: true }];
  const spec = { program: '/bin/sh', args: ['-c', ': >/out/ran'], mounts, isSingleProcess: true };
  const script = `const { ConfinedProcess } = await import('${MODULE}');
  const confined = new ConfinedProcess();
  process.kill(confined.pid, 'SIGSTOP');
  confined.run(${JSON.stringify(spec)});
  process.stdout.write(String(confined.pid), () => process.kill(process.pid, 'SIGKILL'));`;
  const { stdout } = spawnSync(process.execPath, ['--input-type=module', '-e', script], { encoding: 'utf8' });
  t.regex(stdout, /^\d+$/);
  signalPid(Number(stdout), 'SIGCONT');
  await waitFor('the launcher has ended', () => processRef(Number(stdout)) === undefined);
  t.false(existsSync(join(folder, 'ran')));
});

// With children, two shells supervise and two are the program's.
for (const [what, commands, isSingleProcess, processes] of [
  ['it and its children end', '(sleep 600; :) & sleep 600; :', false, 4],
  ['a single process ends', 'kill -STOP $$', true, 1],
] as const)
  test(`confined program: ${what} when the daemon is killed`, async (t) => {
    const mark = basename(newFolder(t));
    const spec = { program: '/bin/sh', args: ['-c', commands, mark], mounts: [], isSingleProcess };
    const script = `const { ConfinedProcess } = await import('${MODULE}');
    new ConfinedProcess().run(JSON.parse(process.env.SPEC));`;
    const env = { ...process.env, SPEC: JSON.stringify(spec) };
    const daemon = spawn(process.execPath, ['--input-type=module', '-e', script], { env, stdio: 'ignore' });
    t.teardown(() => daemon.kill('SIGKILL'));
    const shells = (): number => runningProcesses().filter(({ command }) => command.endsWith(mark)).length;
    await waitFor('the program runs', () => shells() >= processes);
    daemon.kill('SIGKILL');
    await t.notThrowsAsync(waitFor('no process is left', () => shells() === 0));
  });

test('confined program: one in the background has a low priority and its own OOM score', async (t) => {
  using confined = new ConfinedProcess();
  const spec = { program: '/bin/sh', args: ['-c', 'echo; read _'], mounts: [], isSingleProcess: true };
  confined.run({ ...spec, background: { oomScoreAdj: 900 } });
  await once(confined.stdout, 'data');
  t.is(readFileSync(`/proc/${confined.pid}/oom_score_adj`, 'utf8'), '900\n');
  t.is(getPriority(confined.pid), Math.max(10, getPriority()));
});

test('confined program: its cgroup in the background has a low CPU weight, and ends with it', async (t) => {
  using confined = new ConfinedProcess();
  const name = uniqueName('shoal-background');
  const spec = { program: '/bin/sh', args: ['-c', 'echo; read _'], mounts: [], isSingleProcess: true };
  confined.run({ ...spec, background: { oomScoreAdj: 900, cgroup: `/${name}` } });
  await once(confined.stdout, 'data');
  t.true(hasLowCpuWeight(confined.pid as number));
  confined.kill();
  await confined.ended;
  t.false(groupsUnder(readCgroupLayout(), '/').includes(name));
});

test('confined program: a child that outlives it has ended before its end is reported', async (t) => {
  using confined = new ConfinedProcess();
  const name = uniqueName('shoal-background');
  // Like the ssh of a newer restic, the child has its own process group, and none of the program's streams.
  const args = ['-c', 'set -m; sleep 60 </dev/null >/dev/null 2>&1 & echo $!; read _; exit 7'];
  const background = { oomScoreAdj: 900, cgroup: `/${name}` };
  confined.run({ program: '/bin/bash', args, mounts: [], isSingleProcess: true, background });
  const child = processRef(Number(await once(confined.stdout, 'data')));
  if (child === undefined) return t.fail('the child does not run');
  t.teardown(() => void signalProcess(child, 'SIGKILL'));
  confined.stdin.end();
  t.is((await confined.ended).code, 7);
  t.false(isAlive(child));
  t.false(groupsUnder(readCgroupLayout(), '/').includes(name));
});
