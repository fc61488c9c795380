import { type FailureCode, ShoalError } from '#proto/base/errors.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';

/*
 * Turns restic's failures into errors with a remedy. Its exit codes tell some causes apart from version 0.17 on. For the others,
 * and for version 0.14 of Debian 12, its messages choose the remedy and whether to try again. No repair follows from them alone.
 */

export type FailureKind =
  | 'missing'
  | 'password'
  | 'locked'
  | 'full'
  | 'denied'
  | 'host-key'
  | 'unreachable'
  | 'incomplete'
  | 'damaged'
  | 'no-session'
  | 'other';

const DETAIL_LINES_MAX = 3;
const DETAIL_CHARS_MAX = 600;

const EXIT_CODES: Readonly<Record<number, FailureKind>> = { 10: 'missing', 11: 'locked', 12: 'password' };

/** Addresses, paths, host names and quoted file names. Users choose them, so they may contain any word. */
const NAMES = /"[^"\n]*"|(?<![^\s(])(\w+:)*\/\S*|(?<=\b(lookup|hostname|to host) )\S+/g;

/** After the cause, restic complains that it cannot set the times of each file that it has not written. */
const CONSEQUENCE = ': UtimesNano: no such file';

const DISK_FULL =
  /no space left on device|quota exceeded|insufficient storage|\(507\)|minimum free \w+ threshold/i;

/** Answers of a server that restic repeats its request after, although they do not change. */
const REFUSED = /\(40[13]\)|bucket does not exist/;

/** Another restic has removed its lock after this one listed it. restic 0.14 tries to read the lock for a minute. */
const LOCK_VANISHED = /Load\(<lock\/.*(no such file or directory|does not exist)/;

/** The first match counts. */
const PATTERNS: readonly (readonly [FailureKind, RegExp])[] = [
  // restic may end before it has passed on the line in which ssh names the cause.
  [
    'no-session',
    /^(?!.*(Permission denied|Host key verification failed|ssh: ssh: |timed out)).*unable to start the sftp session/s,
  ],
  ['password', /wrong password or no key found/],
  ['locked', /repository is already locked/],
  ['locked', LOCK_VANISHED],
  ['full', DISK_FULL],
  ['host-key', /Host key verification failed/],
  [
    'denied',
    /\(40[13]\)|unauthorized|forbidden|access denied|signature|access key|permission denied|read-only file system/i,
  ],
  [
    'missing',
    /unable to open config file:.*(no such file or directory|does not exist)|bucket does not exist/,
  ],
  [
    'unreachable',
    /dial tcp|connection (refused|reset|lost|closed)|no such host|could not resolve|no route to host|timed out|timeout|x509|tls:|\bEOF\b|\((429|50[234])\)|reduce your request rate|partial download/i,
  ],
  [
    'damaged',
    /ciphertext verification failed|wrong data returned|invalid data returned|not found in (repository|index)|<data\/.*(no such file or directory|does not exist)/,
  ],
];

const WORDING: Readonly<Record<FailureKind, readonly [FailureCode, problem: string, remedy: string]>> = {
  missing: ['NOT_FOUND', 'does not exist', 'Check its location; a directory must be mounted on every node'],
  password: [
    'FAILED_PRECONDITION',
    'refuses the password',
    'Use the password that the repository was created with, or add a new one with "restic key add". For the part "volumes" of a repository, that is the output of "shoal backup volumes-password"',
  ],
  locked: [
    'UNAVAILABLE',
    'is locked',
    'Wait for the process that holds the lock; if there is none, run "restic unlock --remove-all"',
  ],
  full: ['RESOURCE_EXHAUSTED', 'is full', 'Free space there, or keep fewer backups with shoal.backup.keep'],
  denied: [
    'FAILED_PRECONDITION',
    'denies access',
    'Check its permissions, and the keys of --keys-file or of the secret that shoal.backup.keys-secret names',
  ],
  'host-key': [
    'FAILED_PRECONDITION',
    'has an unknown host key',
    'If you expect a new key, put the output of "ssh-keyscan" into the keys file, and run "shoal backup enable" with --keys-file again',
  ],
  unreachable: [
    'UNAVAILABLE',
    'is unreachable',
    'Check its address, its server and, for HTTPS, its certificate, then try again',
  ],
  incomplete: [
    'UNAVAILABLE',
    'did not get all files',
    'If files vanish while they are read, leave them out with shoal.backup.exclude, or set shoal.backup.mode=pause; otherwise check the disk',
  ],
  damaged: [
    'FAILED_PRECONDITION',
    'has damaged or missing files',
    'Run "shoal backup verify"; another backup may be whole',
  ],
  'no-session': ['UNAVAILABLE', 'gives no SFTP session', 'Try its address and the key with "sftp"'],
  other: ['INTERNAL', 'cannot be used', 'Run "restic check" on it'],
};

/** A run of restic has failed. */
export class ResticError extends ShoalError {
  readonly kind: FailureKind;
  /** restic's own words, without credentials. */
  readonly detail: string;

  constructor(kind: FailureKind, repository: string, detail: string) {
    const [code, problem, remedy] = WORDING[kind];
    super(code, `repository ${repository} ${problem} (${detail}). ${remedy}`);
    this.kind = kind;
    this.detail = detail;
  }
}

export function hasFailed(error: unknown, kind: FailureKind): error is ResticError {
  return error instanceof ResticError && error.kind === kind;
}

/** Returns the cause that restic's exit code names, or else its error output. */
export function failureKindOf(stderr: string, code = 1): FailureKind {
  const text = messagesIn(stderr).join('\n').replace(NAMES, '');
  return EXIT_CODES[code] ?? PATTERNS.find(([, pattern]) => pattern.test(text))?.[0] ?? 'other';
}

/** Whether a line says why a file was not restored. restic 0.14 goes on after that, and may exit with 0. */
export function isSkippedFile(line: string): boolean {
  return line.includes('ignoring error for');
}

/** Returns the last messages of restic's error output as one short line. */
export function detailOf(stderr: string): string {
  const causes = messagesIn(stderr).filter((line) => !line.includes(CONSEQUENCE));
  const messages = [...new Set(causes)].slice(-DETAIL_LINES_MAX);
  return messages.join('; ').slice(0, DETAIL_CHARS_MAX);
}

/** Whether a line of the error output shows that further attempts are in vain. */
export function isHopeless(line: string): boolean {
  return [DISK_FULL, REFUSED, LOCK_VANISHED].some((pattern) => pattern.test(line.replace(NAMES, '')));
}

/** Returns the request that restic is going to repeat, if a line of its error output says so. */
export function retriedRequestIn(line: string): string | undefined {
  return /(\w+\(.*?\)) returned error, retrying after/.exec(line)?.[1];
}

function messagesIn(stderr: string): string[] {
  return stderr
    .split('\n')
    .map(textOfLine)
    .join('\n')
    .replace(/Is there a repository at the following location\?\n.*/g, '')
    .replace(/\/\/[^/@\s]*@/g, '//')
    .replace(/ returned error, retrying after [\w.]+:/g, ':')
    .split('\n')
    .filter((line) => !isNoise(line))
    .map((line) =>
      line
        .replace(/^Fatal: /, '')
        .replace(/\p{Cc}/gu, ' ')
        .trim(),
    )
    .filter((line) => line !== '');
}

/** Stack traces, and what restic says when it is interrupted. */
function isNoise(line: string): boolean {
  return /^(\t|github\.com\/|main\.|runtime\.|golang\.org\/)|received, cleaning up|context canceled/.test(
    line,
  );
}

/** With --json, restic writes some errors as objects. */
function textOfLine(line: string): string {
  const parsed = maybeParseJson(line);
  if (!isJsonObject(parsed)) return line;
  const { message, error, item } = parsed;
  if (typeof message === 'string') return message;
  const cause = isJsonObject(error) ? error['message'] : undefined;
  return typeof cause === 'string' ? cause : `cannot read ${String(item)}`;
}
