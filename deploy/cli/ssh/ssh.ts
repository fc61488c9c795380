import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import type { Readable } from 'node:stream';
import { ShoalError } from '#proto/base/errors.ts';
import { shellQuoted } from '#proto/base/shell.ts';
import { printable } from '../printable.ts';
import type { SshTarget } from './target.ts';

/* Runs the system's `ssh`, so that ssh_config, agents, jump hosts and the user's known hosts apply. */

export interface SshProcess {
  readonly child: ChildProcessWithoutNullStreams;
  /** Never rejects. */
  readonly ended: Promise<SshEnd>;
}

export interface SshEnd {
  /** 255 if ssh itself has failed; null after a signal. */
  readonly code: number | null;
  /** The end of the error output, and what the server has printed instead of running the command. */
  readonly message: string;
}

const MESSAGE_CHARS_MAX = 4096;
/** What a login may print before the command runs. */
const GREETING_BYTES_MAX = 1 << 20;
/** A server that is silent for a minute counts as gone. */
const OPTIONS = ['ConnectTimeout=30', 'ServerAliveInterval=15', 'ServerAliveCountMax=4'];
/** A command prints this line first, because start-up files of the login shell may print before it. */
export const START_MARK = 'shoal-output-begins';

/** Returns the settings of ssh_config for a target, by their names in lower case; none if `ssh` fails. */
export function sshSettings(target: SshTarget): Partial<Record<string, string>> {
  const { spawnSync } = process.getBuiltinModule('node:child_process');
  const { stdout } = spawnSync('ssh', sshArguments(target, [], ['-G']), { encoding: 'utf8' });
  return Object.fromEntries(
    (stdout ?? '').matchAll(/^(\w+) (.+)$/gm).map(([, name, value]) => [name, value]),
  );
}

/** Returns the host and the user with which `ssh` connects, which ssh_config may have under another name. */
export function configuredTarget(target: SshTarget): SshTarget {
  const { hostname: host = target.host, user } = sshSettings(target);
  return { ...target, host: host.toLowerCase(), ...(user !== undefined && { user }) };
}

/** Returns the arguments of `ssh` that run a program with these words. */
export function sshArguments(
  { user, port, host }: SshTarget,
  words: readonly string[],
  flags: readonly string[] = [],
): string[] {
  return [
    ...(user === undefined ? [] : ['-l', user]),
    ...(port === undefined ? [] : ['-p', port]),
    ...flags,
    ...OPTIONS.flatMap((option) => ['-o', option]),
    ...['-T', '--', host],
    ...words.map(shellQuoted),
  ];
}

/** With `detached`, neither ssh nor the program of a jump host can ask at the terminal. */
export function startSsh(args: readonly string[], { detached = false } = {}): SshProcess {
  const child = process.getBuiltinModule('node:child_process').spawn('ssh', args, { detached });
  const refusal = args.some((word) => word.includes(START_MARK)) ? keepGreeting(child.stdout) : () => '';
  let message = '';
  // If a write fails, ssh has ended, and its message has the cause.
  child.stdin.on('error', () => undefined);
  child.stderr.on('data', (data: Uint8Array) => {
    message = (message + data).slice(-MESSAGE_CHARS_MAX);
  });
  const ended = new Promise<SshEnd>((resolve) => {
    child.on('error', (error) =>
      resolve({ code: 255, message: `cannot run ssh (${error.message}): install an OpenSSH client` }),
    );
    child.on('close', (code) => resolve({ code, message: `${message.trim()}\n${refusal()}`.trim() }));
  });
  return { child, ended };
}

/** Returns a function that gives the output, unless the command has begun. Images that forbid root name the right user there. */
function keepGreeting(output: Readable): () => string {
  let text = '';
  const read = (data: Uint8Array): void => {
    const seen = text + data;
    const hasBegun = seen.includes(START_MARK);
    text = hasBegun ? '' : seen.slice(-MESSAGE_CHARS_MAX);
    if (hasBegun) output.off('data', read);
  };
  output.on('data', read);
  return () =>
    text
      .split(/\r?\n/)
      .map((line) => printable(line, process.stderr))
      .join('\n');
}

/** Reads `output` up to and including START_MARK, and leaves it paused. Returns false if it ends before. */
export function skipGreeting(output: Readable): Promise<boolean> {
  return new Promise((resolve) => {
    let seen = Buffer.alloc(0);
    const read = (data: Uint8Array): void => {
      seen = Buffer.concat([seen, data]);
      const at = seen.indexOf(`${START_MARK}\n`);
      if (at < 0) {
        if (seen.length > GREETING_BYTES_MAX) output.destroy();
        return;
      }
      output.pause().off('data', read);
      output.unshift(seen.subarray(at + START_MARK.length + 1));
      resolve(true);
    };
    output.on('data', read).on('close', () => resolve(false));
  });
}

export function sshFailure({ host }: SshTarget, { code, message }: SshEnd): ShoalError {
  return new ShoalError('UNAVAILABLE', `ssh to ${host}: ${message || `it ended with status ${code}`}`);
}
