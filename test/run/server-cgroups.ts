/*
 * The cgroups of a job's Debian servers. They outlive a job that is killed, and only they know the CPU time of a server
 * that was switched off. The runner gives each job a prefix for their names.
 */
import { appendFileSync, existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { readCgroupLayout } from '#agent/core/linux/cgroups/cgroup-layout.ts';
import { messageOf } from '#proto/base/errors.ts';
import { removeControlGroup } from '../bench/engines/leftovers.ts';

const JOB_PREFIX = process.env['SHOAL_JOB_CGROUPS'];
/** In the job's temporary directory: a line with the CPU milliseconds of each removed cgroup. */
const CPU_FILE = 'cgroups-cpu';
const ENDING_MS_MAX = 180_000;
const POLL_MS = 150;

export const CGROUP_PREFIX = JOB_PREFIX ?? 'shoal-lan-';

/** Gives the test's own processes a cgroup too. Their times in /proc include some of the servers', so the two cannot be added. */
export function joinJobCgroup(): void {
  const root = version2Root();
  if (JOB_PREFIX === undefined || root === undefined) return;
  const group = join(root, `${JOB_PREFIX}test`);
  mkdirSync(group, { recursive: true });
  writeFileSync(join(group, 'cgroup.procs'), String(process.pid));
}

/** Removes the cgroups of a server that was killed, and records its CPU time for the runner. */
export async function removeServerCgroup(name: string): Promise<void> {
  const cpuMs = await removeWhenEmpty(name);
  if (JOB_PREFIX !== undefined) appendFileSync(join(tmpdir(), CPU_FILE), `${cpuMs}\n`);
}

/** Removes the cgroups that an ended job has left. Returns the CPU milliseconds of all that it had. */
export async function removeJobCgroups(prefix: string, temporary: string): Promise<number> {
  const names = readCgroupLayout().roots.flatMap((root) => readdirSync(root));
  const file = join(temporary, CPU_FILE);
  const times = existsSync(file) ? readFileSync(file, 'utf8').split('\n').map(Number) : [];
  for (const name of new Set(names.filter((each) => each.startsWith(prefix))))
    await removeWhenEmpty(name).then(
      (cpuMs) => times.push(cpuMs),
      (error) => console.log(`cannot remove the cgroup ${name}: ${messageOf(error)}`),
    );
  return times.reduce((sum, cpuMs) => sum + cpuMs, 0);
}

/** Returns its CPU milliseconds. The kernel needs a moment to end the processes of a PID namespace. */
export async function removeWhenEmpty(name: string): Promise<number> {
  const cpuMs = cpuMsOf(name);
  const untilMs = performance.now() + ENDING_MS_MAX;
  for (;;)
    try {
      removeControlGroup(name);
      return cpuMs;
    } catch (error) {
      if (performance.now() > untilMs) throw error;
      await sleep(POLL_MS);
    }
}

function cpuMsOf(name: string): number {
  const root = version2Root();
  if (root === undefined || !existsSync(join(root, name))) return 0;
  const [, microseconds = 0] =
    /^usage_usec (\d+)/m.exec(readFileSync(join(root, name, 'cpu.stat'), 'utf8')) ?? [];
  return Number(microseconds) / 1_000;
}

/** Version 2 counts CPU time without any controller. */
function version2Root(): string | undefined {
  return readCgroupLayout().roots.find((root) => existsSync(join(root, 'cgroup.controllers')));
}
