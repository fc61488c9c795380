import { type ChildProcess, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { type Clock, timerWithoutStalls } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { unlessLate } from '#proto/base/wake.ts';

export interface SpawnerOpts {
  /** Number of shells. Each runs one foreground job at a time. */
  readonly workers: number;
  readonly timeoutMs: number;
  /** Maximum number of jobs that wait for a shell. */
  readonly waitingMax: number;
  /** Shell command that each shell runs before its first job. */
  readonly prepare: string;
}

interface Worker {
  readonly shell: ChildProcess;
  /** Caller that waits for the next line of JSON. */
  answer: { resolve(runForJson: string): void; reject(error: Error): void } | undefined;
  readonly background: Map<string, (runInBackground: number) => void>;
}

/**
 * Starts programs through shells that were started early. Forking the daemon takes time in proportion to its memory
 * and blocks the event loop; a shell stays small.
 */
export class Spawner implements AsyncDisposable {
  readonly #opts: SpawnerOpts;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #workers: Worker[] = [];
  readonly #idle: Worker[] = [];
  readonly #waiting: ((worker: Worker) => void)[] = [];
  #tags = 0;
  #stopped = false;
  #cancelRetry: () => void = () => undefined;

  constructor(opts: SpawnerOpts, modules: { clock: Clock; log: Log }) {
    this.#opts = opts;
    this.#clock = modules.clock;
    this.#log = modules.log;
    for (let count = 0; count < opts.workers; count += 1) this.#addWorker();
  }

  /**
   * Runs a shell command and resolves with the line of JSON that it writes. Background processes of the command may
   * write that line too and keep standard output open.
   */
  async line(script: string): Promise<string> {
    const worker = await this.#takeWorker();
    try {
      return await this.#answerOf(worker, script);
    } finally {
      this.#giveBack(worker);
    }
  }

  /**
   * Runs a shell command in the background and resolves with its exit code. The command must redirect its standard
   * output.
   */
  code(script: string): Promise<number> {
    const worker = this.#idle.at(-1) ?? this.#workers[this.#tags % this.#workers.length];
    if (worker === undefined) return Promise.reject(this.#stopped ? stopping() : noShell());
    this.#tags += 1;
    const tag = String(this.#tags);
    return new Promise((resolve) => {
      worker.background.set(tag, resolve);
      // `jobs` makes the shell reap its ended children.
      worker.shell.stdin?.write(`jobs >/dev/null; (${script}; echo ${tag} $?) &\n`);
    });
  }

  /** Resolves when all shells have ended, after at most END_WAIT_MS_MAX. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped = true;
    this.#cancelRetry();
    const ended = [...this.#workers].map(
      ({ shell }) => new Promise((resolve) => shell.once('exit', resolve)),
    );
    for (const { shell } of this.#workers) shell.stdin?.end();
    await unlessLate(Promise.all(ended), END_WAIT_MS_MAX, this.#clock);
  }

  #takeWorker(): Promise<Worker> {
    if (this.#stopped) return Promise.reject(stopping());
    const idle = this.#idle.pop();
    if (idle) return Promise.resolve(idle);
    if (this.#waiting.length >= this.#opts.waitingMax)
      return Promise.reject(
        new ShoalError('RESOURCE_EXHAUSTED', 'too many containers are being started at once'),
      );
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  #giveBack(worker: Worker): void {
    if (!this.#workers.includes(worker)) return;
    const next = this.#waiting.shift();
    if (next) next(worker);
    else this.#idle.push(worker);
  }

  #answerOf(worker: Worker, script: string): Promise<string> {
    return new Promise((resolve, reject) => {
      const cancel = timerWithoutStalls(this.#clock, this.#opts.timeoutMs, () => {
        reject(
          new ShoalError('DEADLINE_EXCEEDED', `no response within ${this.#opts.timeoutMs} ms: ${script}`),
        );
        worker.shell.kill('SIGKILL');
      });
      worker.answer = {
        resolve: (line) => {
          cancel();
          resolve(line);
        },
        reject: (error) => {
          cancel();
          reject(error);
        },
      };
      worker.shell.stdin?.write(`${script}\n`);
    });
  }

  #addWorker(): void {
    const shell = spawn('dash', [], {
      stdio: ['pipe', 'pipe', 'ignore'],
      // A separate process group, so that Ctrl-C in a terminal reaches only the daemon.
      detached: true,
      cwd: '/',
      env: { PATH: process.env['PATH'] ?? '/usr/sbin:/usr/bin:/sbin:/bin', TZ: 'UTC', _OCI_SYNCPIPE: '3' },
    });
    const worker: Worker = { shell, answer: undefined, background: new Map() };
    this.#workers.push(worker);
    shell.once('error', (error) => this.#lost(worker, error));
    shell.once('exit', () => this.#lost(worker, new Error('a shell that starts programs has ended')));
    // If the process has no free file descriptors, the shell has no pipes and an 'error' event follows.
    const { stdin, stdout } = shell as ChildProcess;
    stdin?.on('error', () => undefined);
    if (stdout) {
      const lines = createInterface({ input: stdout });
      lines
        .on('line', (line) => handleLine(worker, line))
        .on('error', (error: Error) => this.#lost(worker, error));
    }
    worker.background.set(PREPARED, (code) => {
      if (code !== 0 && code !== KILLED) this.#log.warn(NOT_PREPARED, { line: this.#opts.prepare });
    });
    stdin?.write(`${this.#opts.prepare}; echo ${PREPARED} $?\n`);
    this.#giveBack(worker);
  }

  #lost(worker: Worker, reason: Error): void {
    const index = this.#workers.indexOf(worker);
    if (index < 0) return;
    this.#workers.splice(index, 1);
    const idle = this.#idle.indexOf(worker);
    if (idle >= 0) this.#idle.splice(idle, 1);
    worker.answer?.reject(reason);
    for (const resolve of worker.background.values()) resolve(KILLED);
    if (this.#stopped) return;
    this.#log.warn('a spawner shell has ended, replacing it', { err: reason });
    const { code, syscall } = reason as NodeJS.ErrnoException;
    if (code === 'ENOENT') return;
    if (syscall?.startsWith('spawn')) this.#cancelRetry = this.#clock.timer(RETRY_MS, () => this.#replace());
    else this.#replace();
  }

  #replace(): void {
    try {
      this.#addWorker();
    } catch (err) {
      this.#log.warn('cannot start a spawner shell, retrying', { err });
      this.#cancelRetry = this.#clock.timer(RETRY_MS, () => this.#replace());
    }
  }
}

/**
 * Delay before a shell is started again after a lack of memory or file descriptors. An immediate retry would block
 * the event loop.
 */
const RETRY_MS = 1_000;

/** Exit code of a job whose shell was lost. */
const KILLED = 137;
const END_WAIT_MS_MAX = 1_000;
/** Tag of the preparation command; jobs have numbers as tags. */
const PREPARED = 'prepared';
const NOT_PREPARED =
  'processes that supervise containers stay in the cgroup of this daemon: stopping its service may end containers';

function handleLine(worker: Worker, line: string): void {
  if (line.startsWith('{')) {
    const answer = worker.answer;
    worker.answer = undefined;
    answer?.resolve(line);
    return;
  }
  const [tag = '', code = ''] = line.split(' ');
  worker.background.get(tag)?.(Number(code));
  worker.background.delete(tag);
}

export function stopping(): ShoalError {
  return new ShoalError('UNAVAILABLE', 'the engine is stopping');
}

function noShell(): ShoalError {
  return new ShoalError('UNAVAILABLE', 'no program can be started at the moment: see the log of the daemon');
}
