/* Ends a job in the middle of a test. Its namespaces end with it, but the cgroups of its containers belong to the machine. */
import type { ChildProcess } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { Cgroup, groupsUnder, removeGroupIfEmpty } from '#agent/core/linux/cgroups/cgroup.ts';
import { type CgroupLayout, readCgroupLayout } from '#agent/core/linux/cgroups/cgroup-layout.ts';
import { systemClock } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import { readIfThere } from '../bench/engines/leftovers.ts';
import { removeWhenEmpty } from './server-cgroups.ts';

/** In /proc/PID/cgroup: the group of one daemon, or the parent that a test has given it. */
const DAEMON_GROUP = /(?<=^\d+:[^:]*:)\/shoal[-/][^/\n]+/gm;
/** In /proc/PID/cmdline. It finds the group of a daemon that runs no container at the moment. */
const PARENT_FLAG = /(?<=\0--cgroup-parent\0)\/shoal-[^/\0]+/g;

/** Kills a job, and removes the cgroups of its daemons. */
export async function killJob(job: ChildProcess): Promise<void> {
  const layout = readCgroupLayout();
  const used = new Set(withDescendants(String(job.pid)).flatMap(daemonGroupsOf));
  const groups = used.difference(new Set(daemonGroupsOf('self')));
  job.kill('SIGKILL');
  // With cgroups version 1, a frozen process outlives SIGKILL, and keeps its PID namespace from ending.
  for (const path of groups) thaw(layout, path);
  for (const path of groups)
    await removeWhenEmpty(path).catch((error) =>
      console.log(`cannot remove the cgroup ${path}: ${messageOf(error)}`),
    );
  removeGroupIfEmpty(layout, '/shoal');
}

function withDescendants(root: string): string[] {
  const children = Map.groupBy(
    readdirSync('/proc').filter((name) => /^\d+$/.test(name)),
    (pid) => /^PPid:\s*(\d+)/m.exec(readIfThere(`/proc/${pid}/status`))?.[1],
  );
  const treeOf = (pid: string): string[] => [pid, ...(children.get(pid) ?? []).flatMap(treeOf)];
  return treeOf(root);
}

function daemonGroupsOf(pid: string): string[] {
  return [
    ...(readIfThere(`/proc/${pid}/cgroup`).match(DAEMON_GROUP) ?? []),
    ...(readIfThere(`/proc/${pid}/cmdline`).match(PARENT_FLAG) ?? []),
  ];
}

function thaw(layout: CgroupLayout, path: string): void {
  new Cgroup({ layout, path }, { clock: systemClock }).thaw();
  for (const name of groupsUnder(layout, path)) thaw(layout, `${path}/${name}`);
}
