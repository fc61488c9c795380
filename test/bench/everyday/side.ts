import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { join } from 'node:path';
import type { Way } from './rows.ts';

const PRELUDE = join(import.meta.dirname, 'prelude.sh');
const SCRIPT_SECONDS_MAX = 900;
const ERROR_CHARACTERS_MAX = 600;

export type Variables = Readonly<Record<string, string | undefined>>;

export interface SideOpts {
  readonly name: 'shoal' | 'peer';
  /** The scripts' working directory. */
  readonly folder: string;
  /** The environment for the socket of the manager. */
  readonly env: Variables;
  /** What each other way changes in it. */
  readonly ways: Readonly<Partial<Record<Way, Variables>>>;
  /** Lines of curl's configuration that authenticate a request. */
  readonly curl: readonly string[];
}

/** Runs the scripts of rows against Shoal or against the peer. */
export class Side {
  readonly name: SideOpts['name'];
  readonly #opts: SideOpts;
  #variables: Variables = {};

  constructor(opts: SideOpts) {
    this.name = opts.name;
    this.#opts = opts;
  }

  /** The file with the output of the last timed command. */
  get out(): string {
    return join(this.#opts.folder, 'out');
  }

  /** Empties the working directory for a group. */
  enter(functions: string, variables: Variables): void {
    const { folder, curl } = this.#opts;
    rmSync(folder, { recursive: true, force: true });
    mkdirSync(folder);
    writeFileSync(join(folder, 'group.sh'), `${functions}\n`);
    writeFileSync(join(folder, 'curlrc'), ['fail', 'silent', 'show-error', 'globoff', ...curl].join('\n'));
    this.#variables = variables;
  }

  set(variables: Variables): void {
    this.#variables = { ...this.#variables, ...variables };
  }

  /** Runs a script against the manager's socket. Throws if it fails. */
  async run(script: string, signal: AbortSignal): Promise<void> {
    await this.#spawn(script, 'manager', '/dev/null', signal);
  }

  /** Returns the milliseconds that a script takes. Its output goes to a file, so that this process stays idle. */
  time(script: string, way: Way, signal: AbortSignal): Promise<number> {
    return this.#spawn(script, way, this.out, signal);
  }

  async #spawn(script: string, way: Way, output: string, signal: AbortSignal): Promise<number> {
    const { name, folder, env, ways } = this.#opts;
    await using out = await open(output, 'w');
    await using errors = await open(join(folder, 'errors'), 'w');
    const startMs = performance.now();
    // `timeout` passes signals on to all processes of the script.
    const command = ['-v', '-k', '5', String(SCRIPT_SECONDS_MAX), 'bash', '-c', `. "$0"\n${script}`, PRELUDE];
    const child = spawn('timeout', command, {
      cwd: folder,
      env: { ...env, ...ways[way], ...this.#variables, SIDE: name },
      stdio: ['ignore', out.fd, errors.fd],
      signal,
    });
    const [code] = await once(child, 'exit');
    if (code === 0) return performance.now() - startMs;
    const reason = readFileSync(join(folder, 'errors'), 'utf8').trim().slice(-ERROR_CHARACTERS_MAX);
    throw new Error(`${name}: exit ${code}: ${reason}`);
  }
}
