import { type ChildProcess, execFile } from 'node:child_process';
import type { Clock } from '#proto/base/clock.ts';
import { HAPROXY_ID } from '#proto/types/haproxy-user.ts';
import { maybeReadText, maybeStat } from '../files/maybe-read.ts';
import { spawnDetached } from './detached.ts';
import { allPids, type ProcessRef, processRef } from './process.ts';

/** Drops root, except for the right to listen on ports below 1024. The master keeps that right for reloads. */
const WITHOUT_ROOT = [
  ...[`--reuid=${HAPROXY_ID}`, `--regid=${HAPROXY_ID}`, '--clear-groups', '--no-new-privs'],
  ...['--inh-caps', '--ambient-caps', '--bounding-set'].map((set) => `${set}=-all,+net_bind_service`),
];

/**
 * Starts HAProxy again whenever it ends, also while the daemon is away. The master ends with its worker, and workers
 * with their master. The statuses 1, 126 and 127 mean that it could not start: the first time, the daemon reports why.
 * While no daemon truncates the log, it ends at 1 MiB (blocks of 512 bytes); further writes fail without a signal.
 * With its default of 128 KiB, glibc returns almost each freed buffer to the kernel, which costs a fifth of the throughput.
 * Only the loop keeps the daemon's protection from the OOM killer.
 */
const RESTART_LOOP = `
trap '' XFSZ
ulimit -f 2048
export MALLOC_TRIM_THRESHOLD_=16777216
while :; do
  (echo 0 >/proc/self/oom_score_adj; exec "$@")
  case $? in 1 | 126 | 127) [ "$restarted" ] || exit 1; sleep 1 ;; *) sleep 0.1 ;; esac
  restarted=yes
done`;

/** Loading 1,000 certificates takes two seconds of processor time. */
const RUN_MS_MAX = 60_000;

export interface HaproxyCommand {
  /** The working directory, by which `haproxyProcesses` finds the processes. */
  readonly folder: string;
  readonly argv: readonly string[];
}

/** Starts HAProxy so that it outlives the daemon. Returns its restart loop. */
export function startHaproxy(
  { folder, argv, log, group }: HaproxyCommand & { readonly log: string; readonly group: string },
  modules: { readonly clock: Clock },
): ChildProcess {
  const loop = ['setpriv', ...WITHOUT_ROOT, 'sh', '-c', RESTART_LOOP, 'sh', ...argv];
  return spawnDetached({ argv: loop, cwd: folder, log }, {}, group, modules);
}

/** Runs HAProxy to its end, without root. */
export function runHaproxy(
  { folder, argv }: HaproxyCommand,
  signal: AbortSignal,
): Promise<{ readonly isOk: boolean; readonly output: string }> {
  const env = { PATH: process.env['PATH'] ?? '' };
  return new Promise((resolve, reject) => {
    const opts = { cwd: folder, env, signal, timeout: RUN_MS_MAX };
    execFile('setpriv', [...WITHOUT_ROOT, ...argv], opts, (error, stdout, stderr) => {
      if (error && typeof error.code !== 'number') reject(error);
      else resolve({ isOk: error === null, output: stdout + stderr });
    });
  });
}

/** Returns the restart loop, master and workers that were started in this folder, the oldest first. */
export function haproxyProcesses(folder: string): ProcessRef[] {
  const wanted = maybeStat(folder);
  if (wanted === undefined) return [];
  const isOurs = (pid: number): boolean => {
    const cwd = maybeStat(`/proc/${pid}/cwd`);
    if (cwd?.ino !== wanted.ino || cwd.dev !== wanted.dev) return false;
    return isHaproxyProcess(pid);
  };
  return allPids()
    .filter(isOurs)
    .flatMap((pid) => processRef(pid) ?? [])
    .sort((a, b) => a.startTime - b.startTime);
}

/** Whether the process runs as HAProxy's user, for any daemon of this machine. */
export function isHaproxyProcess(pid: number): boolean {
  return maybeReadText(`/proc/${pid}/status`)?.includes(`\nUid:\t${HAPROXY_ID}\t`) ?? false;
}
