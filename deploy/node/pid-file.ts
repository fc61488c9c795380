import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { maybeReadText } from '#agent/core/linux/files/maybe-read.ts';
import { ShoalError } from '#proto/base/errors.ts';

/** Writes the pid file. Throws CONFLICT if the file names another daemon that still runs. */
export function writePidFile(path: string): Disposable {
  const other = runningDaemonPid(path);
  if (other !== undefined) {
    throw new ShoalError(
      'CONFLICT',
      `pid file found, ensure shoald is not running or delete ${path}: process ${other} is a shoald. A second daemon needs a --pidfile of its own`,
    );
  }
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, String(process.pid));
  return { [Symbol.dispose]: () => rmSync(path, { force: true }) };
}

/** Returns the process id of the daemon that wrote this file; undefined if it has ended. */
export function runningDaemonPid(path: string): number | undefined {
  const pid = pidIn(path);
  return pid !== undefined && isDaemon(pid) ? pid : undefined;
}

function pidIn(path: string): number | undefined {
  const text = maybeReadText(path);
  return text === undefined ? undefined : Number.parseInt(text, 10);
}

/** Whether the process is another shoald. The id in a pid file may have been reused by another program. */
function isDaemon(pid: number): boolean {
  if (pid === process.pid) return false;
  return maybeReadText(`/proc/${pid}/cmdline`)?.includes('shoald') ?? false;
}
