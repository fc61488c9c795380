import { type ChildProcess, spawn } from 'node:child_process';
import { closeSync, constants, openSync, readFileSync } from 'node:fs';
import { readCgroupLayout } from '../cgroups/cgroup-layout.ts';
import { SupervisorGroup } from '../cgroups/cgroup-supervisors.ts';
import { allPids } from './process.ts';

/** A program of Shoal that runs outside the daemon. Its arguments are the configuration and the control socket. */
export interface DetachedProgram {
  readonly file: string;
  readonly nodeFlags: readonly string[];
}

export interface DetachedFiles {
  readonly config: string;
  /** Control socket, which the process creates. */
  readonly control: string;
  /** File that receives the process's fatal error. */
  readonly log: string;
}

interface DetachedCommand {
  readonly argv: readonly string[];
  readonly cwd: string;
  /** File that receives the error output. It may be truncated while the process runs. */
  readonly log: string;
}

/** Starts a program of Shoal with `spawnDetached`. */
export function startDetached(
  { file, nodeFlags }: DetachedProgram,
  files: DetachedFiles,
  group: string,
  modules: ConstructorParameters<typeof SupervisorGroup>[1],
): ChildProcess {
  const argv = [process.execPath, ...nodeFlags, ...preloads(), file, files.config, files.control];
  return spawnDetached({ argv, cwd: '/', log: files.log }, { MALLOC_ARENA_MAX: '1' }, group, modules);
}

/**
 * Starts a command in a session and control group of its own: it continues when the daemon or its service stops.
 */
export function spawnDetached(
  { argv, cwd, log: logFile }: DetachedCommand,
  env: Readonly<Record<string, string>>,
  group: string,
  modules: ConstructorParameters<typeof SupervisorGroup>[1],
): ChildProcess {
  const supervisors = new SupervisorGroup({ layout: readCgroupLayout(), engineGroup: group }, modules);
  const { O_APPEND, O_CREAT, O_TRUNC, O_WRONLY } = constants;
  const log = openSync(logFile, O_WRONLY | O_CREAT | O_TRUNC | O_APPEND, 0o600);
  try {
    const child = spawn('sh', ['-c', `${supervisors.open()}; exec "$@"`, 'sh', ...argv], {
      stdio: ['ignore', 'ignore', log],
      detached: true,
      cwd,
      env: { PATH: process.env['PATH'] ?? '', ...env },
    });
    child.unref();
    return child;
  } finally {
    closeSync(log);
  }
}

/** Kills the process that was started with these files. Ignores the program path, which differs between releases. */
export function killDetached(files: DetachedFiles): void {
  const command = ['', files.config, files.control, ''].join('\0');
  for (const pid of allPids()) {
    try {
      if (readFileSync(`/proc/${pid}/cmdline`, 'utf8').endsWith(command)) process.kill(pid, 'SIGKILL');
    } catch {
      // The process has ended meanwhile.
    }
  }
}

/** Removes the control group of a process that has ended. */
export async function removeDetachedGroup(
  group: string,
  modules: ConstructorParameters<typeof SupervisorGroup>[1],
): Promise<void> {
  await new SupervisorGroup({ layout: readCgroupLayout(), engineGroup: group }, modules)[
    Symbol.asyncDispose
  ]();
}

/** Returns this process's `--import` flags, such as those that replace the compiler when run from a source checkout. */
export function preloads(): string[] {
  const { execArgv } = process;
  return execArgv.flatMap((word, i) => (word === '--import' ? [word, execArgv[i + 1] ?? ''] : []));
}
