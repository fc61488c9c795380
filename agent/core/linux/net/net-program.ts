import { type ChildProcess, spawn } from 'node:child_process';
import { type Clock, timerWithoutStalls } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { inNetworkNamespace, inNewNetworkNamespace } from '../sys.ts';

/** Loading the whole table of a large cluster takes several seconds. */
const RUN_MS_MAX = 60_000;
/** A program that prints more errors than this is faulty and is killed. */
const STDERR_BYTES_MAX = 1 << 20;
const STDOUT_BYTES_MAX = 64 << 20;
const ENVIRONMENT = {
  PATH: '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin',
  LC_ALL: 'C',
};

/** Pass this instead of a namespace file to run the program in a new, empty namespace that ends with it. */
export const NEW_NAMESPACE = Symbol('new network namespace');
type Place = string | undefined | typeof NEW_NAMESPACE;

/** Starts a program in a network namespace, by default in the daemon's own. */
function spawnIn(netns: Place, program: string, args: readonly string[]): ChildProcess {
  const start = (): ChildProcess => spawn(program, args, { env: ENVIRONMENT, cwd: '/' });
  if (netns === NEW_NAMESPACE) return inNewNetworkNamespace(start);
  return netns === undefined ? start() : inNetworkNamespace(netns, start);
}

export interface ProgramResult {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

/**
 * Runs a program in a network namespace with this input and waits until it exits. Rejects with UNAVAILABLE if the
 * program cannot be started or is killed after RUN_MS_MAX.
 */
export async function runProgram(
  netns: Place,
  argv: readonly [string, ...string[]],
  input: string,
  modules: { readonly clock: Pick<Clock, 'timer'> },
): Promise<ProgramResult> {
  const [program, ...args] = argv;
  const child = spawnIn(netns, program, args);
  const cancel = timerWithoutStalls(modules.clock, RUN_MS_MAX, () => child.kill('SIGKILL'));
  try {
    const stdout = collect(child.stdout, STDOUT_BYTES_MAX, child);
    const stderr = collect(child.stderr, STDERR_BYTES_MAX, child);
    child.stdin?.on('error', () => undefined);
    child.stdin?.end(input);
    const code = await exitOf(child, program);
    return { code, stdout: await stdout, stderr: await stderr };
  } finally {
    cancel();
  }
}

/** Runs a program that reads the state of a namespace. Returns its output; rejects with UNAVAILABLE if it fails. */
export async function queryProgram(
  netns: string | undefined,
  argv: readonly [string, ...string[]],
  modules: { readonly clock: Pick<Clock, 'timer'> },
): Promise<string> {
  const { code, stdout, stderr } = await runProgram(netns, argv, '', modules);
  if (code !== 0) throw new ShoalError('UNAVAILABLE', `${argv.join(' ')}: ${stderr.trim()}`);
  return stdout;
}

/** Runs an nft script as one transaction. Returns the error message, or undefined on success. */
export async function runNftScript(
  netns: Place,
  script: string,
  flags: readonly string[],
  modules: { readonly clock: Pick<Clock, 'timer'> },
): Promise<string | undefined> {
  const { code, stderr } = await runProgram(netns, ['nft', ...flags, '-f', '-'], script, modules);
  return code === 0 ? undefined : stderr.trim() || `nft exited with code ${code}`;
}

function exitOf(child: ChildProcess, program: string): Promise<number | null> {
  return new Promise((resolve, reject) => {
    child.once('error', (cause) =>
      reject(new ShoalError('UNAVAILABLE', `cannot run ${program}: ${cause.message}`, { cause })),
    );
    child.once('close', (code, signal) => {
      if (signal === null) resolve(code);
      else reject(new ShoalError('UNAVAILABLE', `${program} was ended by ${signal}`));
    });
  });
}

async function collect(
  stream: NodeJS.ReadableStream | null,
  bytesMax: number,
  child: ChildProcess,
): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of stream ?? []) {
    chunks.push(chunk as Buffer);
    bytes += (chunk as Buffer).length;
    if (bytes > bytesMax) child.kill('SIGKILL');
  }
  return Buffer.concat(chunks).toString();
}
