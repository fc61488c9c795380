import { type ChildProcess, spawn } from 'node:child_process';
import { text } from 'node:stream/consumers';
import { refused } from '#proto/base/errors.ts';
import { howToInstall } from '../docker-advice.ts';
import { fetchedPlugin } from '../docker-programs.ts';
import { readMessages } from './compose-messages.ts';

export interface RunOpts {
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
  readonly input?: Uint8Array | string | undefined;
}

export interface ComposeOutput {
  readonly succeeded: boolean;
  readonly stdout: string;
  readonly stderr: string;
}

/** Docker Compose, as a plugin of docker's client or as a program of its own. */
export interface ComposeProgram {
  /** Such as `2.26.1`; `dev` in some builds. */
  readonly version: string;
  run(args: readonly string[], opts: RunOpts): Promise<ComposeOutput>;
}

const COMMANDS = [['docker', 'compose'], ['docker-compose']] as const;
/** Compose may fetch the files of `include` from Git or a registry. */
const RUN_MAX_MS = 300_000;
const TRY_ALONE = 'check that "docker compose config" works here';
const TOO_SLOW = `it did not finish within ${RUN_MAX_MS / 1000} s: ${TRY_ALONE}`;

/**
 * Finds Compose 2 or later on the machine, or else takes the program at `fetched`. Throws FAILED_PRECONDITION, with what to
 * install, if there is none.
 */
export async function findCompose(opts: RunOpts, fetched?: string): Promise<ComposeProgram> {
  let found = 'neither `docker compose` nor `docker-compose` works here';
  for (const [program, ...first] of fetched === undefined ? COMMANDS : [...COMMANDS, [fetched] as const]) {
    const { succeeded, stdout } = await run(program, [...first, 'version', '--short'], opts);
    const version = stdout.trim().replace(/^v/, '');
    if (succeeded && !version.startsWith('1.'))
      return { version, run: (args, runOpts) => run(program, [...first, ...args], runOpts) };
    if (succeeded) found = `this machine has version ${version}`;
  }
  throw refused(
    `Docker Compose 2 or later reads the Compose files, but ${found}. ${howToInstall('compose')}`,
  );
}

/** Like `findCompose`, with the program that a checkout has fetched. */
export function findAnyCompose(opts: RunOpts): Promise<ComposeProgram> {
  return findCompose(opts, fetchedPlugin('compose'));
}

async function run(
  program: string,
  args: readonly string[],
  { cwd, env, input }: RunOpts,
): Promise<ComposeOutput> {
  // The timer of the option `timeout` would keep this process alive if the program does not exist.
  const signal = AbortSignal.timeout(RUN_MAX_MS);
  const child = spawn(program, args, { cwd, env, signal, killSignal: 'SIGKILL' });
  const ended = new Promise<string | undefined>((resolve) => {
    child.on('error', (error) => resolve(signal.aborted ? TOO_SLOW : error.message));
    child.on('close', () => resolve(undefined));
  });
  // A program that fails early does not read its input.
  child.stdin.on('error', () => undefined).end(input);
  const output = Promise.all([text(child.stdout), text(child.stderr)]);
  const failure = await ended;
  if (failure !== undefined) {
    // Compose outlives a killed `docker`, and keeps the pipes open.
    output.catch(() => undefined);
    for (const pipe of [child.stdout, child.stderr]) pipe.destroy();
    return { succeeded: false, stdout: '', stderr: failure };
  }
  const [stdout, stderr] = await output;
  const succeeded = child.exitCode === 0;
  const isExplained = succeeded || (child.signalCode === null && readMessages(stderr).error !== '');
  return { succeeded, stdout, stderr: isExplained ? stderr : killedText(program, child) };
}

/** If its plugin is killed, `docker` only exits with a code. */
function killedText(program: string, { exitCode, signalCode }: ChildProcess): string {
  const end = signalCode ? `was ended by ${signalCode}` : `ended with code ${exitCode} and no message`;
  return `${program} ${end}. Compose may have reached a limit of memory or CPU time: ${TRY_ALONE}`;
}
