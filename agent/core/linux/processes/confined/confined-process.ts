import type { ChildProcess } from 'node:child_process';
import type { Duplex, Readable, Writable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { ShoalError } from '#proto/base/errors.ts';
import { joinBackgroundGroup } from '../../cgroups/low-weights.ts';
import { spawnHelper } from '../helper-process.ts';
import { signalPid } from '../process.ts';
import { killLeftovers } from './leftovers.ts';
import { CHANNEL_FD, CONTROL_FD, type ConfinedSpec, LAUNCH_FAILED, type LaunchRequest } from './spec.ts';

const PLAIN_LAUNCHER = fileURLToPath(new URL('main.ts', import.meta.url));
const ERROR_CHARS_MAX = 16_000;
/** The exit code after SIGKILL. */
export const KILLED = 137;

export interface ConfinedEnd {
  /** The program's exit code, 128 plus the number of a signal, or LAUNCH_FAILED. */
  readonly code: number;
  /** If it is longer than ERROR_CHARS_MAX, an ellipsis replaces its beginning. */
  readonly stderr: string;
}

/**
 * A program that works on files which containers control, in namespaces of its own (see launch.ts). It and its children
 * end with the daemon. The constructor starts only the launcher, which waits for `run`.
 */
export class ConfinedProcess implements Disposable {
  readonly stdin: Writable;
  /** Read it to its end, or call `kill`: `ended` waits for one of the two. */
  readonly stdout: Readable;
  /** Emits text as it arrives. `ended` has its end. */
  readonly stderr: Readable;
  /** The daemon's end of the program's CHANNEL_FD. */
  readonly channel: Duplex;
  /** Resolves when the program and all its children have ended. Never rejects. */
  readonly ended: Promise<ConfinedEnd>;
  readonly #child: ChildProcess;
  readonly #control: Duplex;
  #membership: Disposable | undefined;

  /** `launcher` is a file that calls `launch`. */
  constructor(launcher = PLAIN_LAUNCHER) {
    const child = spawnHelper(launcher, CHANNEL_FD + 1);
    const [pid, closed] = [child.pid, endOf(child)];
    if (pid === undefined)
      throw new ShoalError('UNAVAILABLE', 'cannot start a process: out of memory or file descriptors');
    // A write fails if the process has ended, which `ended` reports.
    for (const stream of child.stdio) stream?.on('error', () => undefined);
    this.#child = child;
    this.stdin = child.stdin as Writable;
    this.stdout = child.stdout as Readable;
    this.stderr = child.stderr as Readable;
    this.#control = child.stdio[CONTROL_FD] as Duplex;
    this.channel = child.stdio[CHANNEL_FD] as Duplex;
    this.ended = this.#cleanUpAfterExit(pid).then(() => closed);
  }

  async #cleanUpAfterExit(pid: number): Promise<void> {
    await new Promise((resolve) => this.#child.once('exit', resolve));
    this.#control.destroy();
    await killLeftovers(pid);
    this.#membership?.[Symbol.dispose]();
  }

  /** Starts the program. Call it once. */
  run(spec: ConfinedSpec, input?: unknown): void {
    const [pid, cgroup] = [this.pid, spec.background?.cgroup];
    if (pid !== undefined && cgroup !== undefined) this.#membership = joinBackgroundGroup(pid, cgroup);
    const request: LaunchRequest = { spec, input, daemonPid: process.pid };
    this.#control.write(`${JSON.stringify(request)}\n`);
  }

  /** The launcher's pid, which is also the program's with `isSingleProcess`. Undefined after its end. */
  get pid(): number | undefined {
    const { pid, exitCode, signalCode } = this.#child;
    return exitCode === null && signalCode === null ? pid : undefined;
  }

  /** Kills the program and its children, and discards their unread output. */
  kill(): void {
    if (this.pid !== undefined) signalPid(-this.pid, 'SIGKILL');
    for (const stream of [this.stdin, this.stdout, this.channel, this.#control]) stream.destroy();
  }

  [Symbol.dispose](): void {
    this.kill();
  }
}

function endOf(child: ChildProcess): Promise<ConfinedEnd> {
  let stderr = '';
  child.stderr?.setEncoding('utf8').on('data', (text: string) => {
    stderr += text;
    if (stderr.length > ERROR_CHARS_MAX) stderr = `…${stderr.slice(-ERROR_CHARS_MAX)}`;
  });
  return new Promise((resolve) => {
    child.on('error', (error) => resolve({ code: LAUNCH_FAILED, stderr: error.message }));
    child.once('close', (code) => resolve({ code: code ?? KILLED, stderr: stderr.trim() }));
  });
}
