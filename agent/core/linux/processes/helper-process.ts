import { type ChildProcess, spawn } from 'node:child_process';
import { writeSync } from 'node:fs';
import { constants } from 'node:os';
import { createInterface } from 'node:readline';
import { maybeParseJson } from '#proto/base/json.ts';
import { libcFunction } from '../c-library.ts';
import { preloads } from './detached.ts';

const ERROR_CHARS_MAX = 1000;

/** Starts a program of Shoal with sockets as its first `descriptors` file descriptors. */
export function spawnHelper(file: string, descriptors = 3): ChildProcess {
  const { PATH, NODE_COMPILE_CACHE } = process.env;
  const flags = ['--disable-warning=ExperimentalWarning', '--max-semi-space-size=2', ...preloads()];
  // A process group of its own, so that Ctrl-C in a terminal reaches only the daemon.
  return spawn(process.execPath, [...flags, file], {
    detached: true,
    cwd: '/',
    env: { PATH, NODE_COMPILE_CACHE, MALLOC_ARENA_MAX: '1' },
    stdio: Array.from({ length: descriptors }, () => 'pipe' as const),
  });
}

/** A program of Shoal that works for the daemon. The two exchange lines of JSON. */
export class HelperProcess {
  readonly ended: Promise<void>;
  /** Receives the messages of the process. */
  onMessage: (message: unknown) => void = () => undefined;
  /** Receives the reason when the process has ended. */
  onEnd: (reason: string) => void = () => undefined;
  readonly #child: ChildProcess;

  constructor(file: string) {
    const child = spawnHelper(file);
    this.#child = child;
    let complaint = '';
    // If the daemon has no free file descriptors, the child has no pipes and an 'error' event follows.
    child.stdin?.on('error', () => undefined);
    child.stderr?.on('data', (chunk: Buffer) => (complaint = `${complaint}${chunk}`.slice(-ERROR_CHARS_MAX)));
    if (child.stdout) this.#receive(child.stdout);
    this.ended = new Promise<string>((resolve) => {
      child.on('error', (error) => resolve(error.message));
      child.once('close', (code, signal) => resolve(complaint.trim() || signal || `exit code ${code}`));
    }).then((reason) => this.onEnd(reason));
  }

  #receive(input: NodeJS.ReadableStream): void {
    const lines = createInterface({ input });
    lines.on('error', () => this.kill());
    lines.on('line', (line) => {
      const message = maybeParseJson(line);
      if (message !== undefined) this.onMessage(message);
    });
  }

  send(message: unknown): void {
    this.#child.stdin?.write(`${JSON.stringify(message)}\n`);
  }

  /** Lets the process exit after its current work. */
  close(): void {
    this.#child.stdin?.end();
  }

  kill(): void {
    this.#child.kill('SIGKILL');
  }
}

const PR_SET_PDEATHSIG = 1;

/** In a helper: chooses whether the kernel kills it when the daemon ends. */
export function endWithDaemon(ends: boolean): void {
  const prctl = libcFunction('int prctl(int, unsigned long)');
  prctl(PR_SET_PDEATHSIG, ends ? constants.signals.SIGKILL : 0);
}

/** In a helper: yields the daemon's messages, until the daemon closes the helper or ends. */
export async function* messagesOfDaemon(): AsyncGenerator<unknown> {
  for await (const line of createInterface({ input: process.stdin })) yield JSON.parse(line);
}

/** In a helper: sends a message at once, also from synchronous code. Returns false if the daemon has ended. */
export function sendToDaemon(message: unknown): boolean {
  const line = Buffer.from(`${JSON.stringify(message)}\n`);
  try {
    for (let at = 0; at < line.length;) at += writeSync(1, line, at);
    return true;
  } catch (error) {
    if (!['EPIPE', 'ECONNRESET'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
    return false;
  }
}
