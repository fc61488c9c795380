import { statSync } from 'node:fs';
import { refused } from '#proto/base/errors.ts';
import { maybeReadText } from '../core/linux/files/maybe-read.ts';
import { isReachableByAll } from '../core/linux/files/reachable.ts';
import { runHaproxy } from '../core/linux/processes/haproxy.ts';

export interface HaproxyProgram {
  readonly path: string;
  /** Changes when a package replaces the file. */
  readonly stamp: string;
}

const VERSION_MIN = [2, 6] as const;
const FEATURES = ['OPENSSL', 'LUA'];
const REMEDY = `install the package haproxy in version ${VERSION_MIN.join('.')} or later, or install Shoal from its archive, which contains it`;

/** Returns undefined if there is no such file. */
export function programAt(path: string | undefined): HaproxyProgram | undefined {
  if (path === undefined) return undefined;
  const file = statSync(path, { throwIfNoEntry: false });
  return file && { path, stamp: `${path} ${file.ino} ${file.mtimeMs}` };
}

/** Whether a process uses a library, such as OpenSSL, whose file a package has replaced. */
export function hasReplacedLibrary(pid: number): boolean {
  return /\.so[.\d]*(\.dpkg-\w+|;\w+)? \(deleted\)$/m.test(maybeReadText(`/proc/${pid}/maps`) ?? '');
}

/** Throws FAILED_PRECONDITION, with the remedy, unless this program can serve routes. */
export async function requireUsable(
  program: HaproxyProgram | undefined,
  signal: AbortSignal,
): Promise<HaproxyProgram> {
  if (program === undefined) throw refused(`the program haproxy is missing: ${REMEDY}`);
  if (!isReachableByAll(program.path))
    throw refused(
      `${program.path} cannot run without root: let all users execute it and the folders above it`,
    );
  const { output } = await runHaproxy({ folder: '/', argv: [program.path, '-vv'] }, signal);
  const fault = faultIn(output);
  if (fault !== undefined) throw refused(`${program.path} ${fault}: ${REMEDY}`);
  return program;
}

function faultIn(output: string): string | undefined {
  const [, major, minor] = /^HA-?Proxy version (\d+)\.(\d+)/m.exec(output) ?? [];
  if (major === undefined) return `is no working haproxy: it prints "${output.split('\n')[0]}"`;
  if ((Number(major) - VERSION_MIN[0] || Number(minor) - VERSION_MIN[1]) < 0)
    return `is too old: it has version ${major}.${minor}`;
  const missing = FEATURES.find((feature) => !output.split(/\s/).includes(`+${feature}`));
  return missing && `was built without ${missing}`;
}

/** Returns the first error in HAProxy's output, without the pid and line number, which differ from run to run. */
export function firstAlert(output: string): string {
  const lines = output.trim().split('\n');
  const line = lines.find((each) => each.startsWith('[ALERT]')) ?? lines.at(-1);
  const message = line
    ?.replace(/^\[ALERT\][^:]*: (config : )?/, '')
    .replaceAll(/(parsing )?\[\S+:\d+\] ?:? ?/g, '');
  return message || 'no error message';
}
