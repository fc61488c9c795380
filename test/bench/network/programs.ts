import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { openSockets } from '#agent/core/linux/net/procnet.ts';
import { runCommand } from '#deploy/local/lan.ts';
import { cpuMsOf, enterControlGroup } from '../engines/accounting.ts';
import { removeControlGroup } from '../engines/leftovers.ts';
import type { Programs } from '../peers/peer.ts';

export const GROUP = 'shoal-bench-network';
const START_MS_MAX = 30_000;
const POLL_MS = 20;
/** Moves the shell into the control group in the folder $0, then replaces it by the program. */
const ENTER = 'echo $$ >"$0/cgroup.procs" && exec "$@"';

/** Runs clients, servers and proxies in network namespaces, all in one control group that counts their processor time. */
export class GroupedPrograms implements AsyncDisposable {
  readonly #programs: Programs;
  readonly #folder: string;
  readonly #servers: ChildProcess[] = [];

  private constructor(programs: Programs, folder: string) {
    this.#programs = programs;
    this.#folder = folder;
  }

  static async open(programs: Programs): Promise<GroupedPrograms> {
    return new GroupedPrograms(programs, await enterControlGroup(GROUP));
  }

  path(program: string): string {
    return this.#programs.path(program);
  }

  /** Starts a server in a network namespace; resolves with its process id when it listens on the port. */
  async serve(netns: string, port: number, program: string, ...args: readonly string[]): Promise<number> {
    const [file, ...words] = this.#command(netns, program, args);
    const child = spawn(file, words, { stdio: ['ignore', 'ignore', 'inherit'] });
    this.#servers.push(child);
    const pid = child.pid as number;
    const untilMs = performance.now() + START_MS_MAX;
    while (child.exitCode === null && performance.now() < untilMs) {
      if (openSockets(pid, 'tcp').some((socket) => socket.port === port)) return pid;
      await sleep(POLL_MS);
    }
    throw new Error(`${program} does not listen on port ${port}`);
  }

  /** Runs a program to its end and returns its output. */
  run(netns: string, program: string, ...args: readonly string[]): Promise<string> {
    return runCommand(this.#command(netns, program, args));
  }

  /** Like run(), in this network namespace and on these processors only. */
  runOn(processors: string, program: string, ...args: readonly string[]): Promise<string> {
    return runCommand([
      'taskset',
      '--cpu-list',
      processors,
      ...this.#command('/proc/self/ns/net', program, args),
    ]);
  }

  #command(netns: string, program: string, args: readonly string[]): [string, ...string[]] {
    const path = this.path(program);
    const inside = ['nsenter', `--net=${netns}`, 'env', `LD_LIBRARY_PATH=${librariesOf(path)}`, path];
    return ['sh', '-c', ENTER, this.#folder, ...inside, ...args];
  }

  /** Processor time in milliseconds of all programs, with the kernel's threads for packets that wait. */
  cpuMs(): number {
    return cpuMsOf(GROUP) + softirqThreadsMs();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const server of this.#servers) {
      if (server.exitCode !== null || server.signalCode !== null) continue;
      const ended = once(server, 'exit');
      server.kill('SIGKILL');
      await ended;
    }
    removeControlGroup(GROUP);
  }
}

/** Returns the folder of the libraries that were unpacked together with a program. */
function librariesOf(program: string): string {
  const folder = join(dirname(program), '..', 'lib');
  const architecture = existsSync(folder) && readdirSync(folder).find((name) => name.endsWith('-linux-gnu'));
  return architecture ? join(folder, architecture) : folder;
}

/** Processor time of the threads ksoftirqd, to which the kernel leaves packets when there are many. */
function softirqThreadsMs(): number {
  const pids = readdirSync('/proc').filter((name) => /^\d+$/.test(name) && isSoftirqThread(name));
  const ns = pids.map((pid) => Number(readFileSync(`/proc/${pid}/schedstat`, 'utf8').split(' ', 1)[0]));
  return ns.reduce((sum, own) => sum + own, 0) / 1e6;
}

function isSoftirqThread(pid: string): boolean {
  try {
    return readFileSync(`/proc/${pid}/comm`, 'utf8').startsWith('ksoftirqd/');
  } catch {
    return false;
  }
}
