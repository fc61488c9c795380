import type { Readable, Writable } from 'node:stream';
import type { DatabaseTask } from './server.ts';

export interface ProgramOpts {
  /** `uid:gid`; by default the user of the task. */
  readonly user?: string;
  /** `NAME=value`, in addition to the task's variables. */
  readonly env?: readonly string[];
}

export interface TaskProgram {
  readonly stdin: Writable;
  readonly stdout: Readable;
  readonly stderr: Readable;
  readonly exit: Promise<number>;
}

/**
 * Returns the command for a script that, on SIGTERM, ends only after its running child. An orphan goes to the task's first process,
 * and PostgreSQL takes the failure of any child for a crash, and ends all sessions.
 */
export function script(text: string, ...args: readonly string[]): string[] {
  return ['sh', '-c', `trap 'exit 143' TERM\n${text}`, 'sh', ...args];
}

/** Starts a `script` in the server's task. When the signal aborts, its shell gets SIGTERM, and nothing waits for its end. */
export type StartProgram = (
  argv: readonly string[],
  opts: ProgramOpts,
  signal: AbortSignal,
) => Promise<TaskProgram>;

/** All that is particular to one kind of database on the data's node. */
export interface DatabaseDriver {
  /** The file of the node that decides whether commits wait. `directory` is the path in the task. */
  readonly setting: {
    readonly directory: string;
    readonly name: string;
    textOf(chainId: string | undefined): string;
  };
  reload(start: StartProgram, signal: AbortSignal): Promise<void>;
  connect(
    start: StartProgram,
    ...call: Parameters<DatabaseTask['connect']>
  ): ReturnType<DatabaseTask['connect']>;
  /** Deletes Shoal's slots from the files of a database that does not run. `root` is the volume's directory on the node. */
  removeSlots(root: string, dataSubpath: string): Promise<void>;
  /** See `ComparisonModules`. `directory` has the server's own log. */
  lacksTail(directory: string, tail: string): Promise<boolean>;
}

/** The task's programs are its user's, so their output may be anything. */
const OUTPUT_CHARS_MAX = 256 * 1024;

/** Reads a stream to its end, and returns its beginning. */
export async function textOf(stream: Readable): Promise<string> {
  let text = '';
  try {
    for await (const chunk of stream.setEncoding('utf8')) if (text.length < OUTPUT_CHARS_MAX) text += chunk;
  } catch {
    // The exit code tells of the failure.
  }
  return text;
}

/** Returns the lines of a stream. Throws at one that is too long. */
export async function* linesOf(stream: Readable): AsyncGenerator<string, undefined> {
  let rest = '';
  for await (const chunk of stream.setEncoding('utf8')) {
    const lines = `${rest}${chunk}`.split('\n');
    rest = lines.pop() ?? '';
    if (rest.length > OUTPUT_CHARS_MAX) throw new Error('a program of the task has printed an endless line');
    yield* lines;
  }
}

/** Runs a program without input to its end. */
export async function runToEnd(
  started: Promise<TaskProgram>,
): Promise<{ exitCode: number; out: string; err: string }> {
  const { stdin, stdout, stderr, exit } = await started;
  stdin.destroy();
  const [exitCode, out, err] = await Promise.all([exit, textOf(stdout), textOf(stderr)]);
  return { exitCode, out, err };
}

/** Returns a program's errors as one short line. */
export function wordsOf(errors: string): string {
  return (
    errors
      .replace(/[\p{Cc}\s]+/gu, ' ')
      .trim()
      .slice(0, 300) || 'no output'
  );
}
