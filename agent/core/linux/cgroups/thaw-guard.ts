import { spawn } from 'node:child_process';
import { ShoalError } from '#proto/base/errors.ts';
import type { Cgroup } from './cgroup.ts';

/** `cat` ends with the daemon, which holds the other end of its input. The signals of a service manager must not end the guard. */
const SCRIPT = `trap '' HUP INT TERM; timeout -s KILL "$1" cat; state=$2; shift 2; for file; do echo "$state" >"$file"; done`;

/** Starts a process that thaws these groups after `msMax`, or as soon as the daemon ends. Disposing of it leaves them as they are. */
export function guardThaw(groups: readonly Cgroup[], msMax: number): Disposable {
  const settings = groups.map((group) => group.freezerSetting(false));
  const args = [String(msMax / 1_000), settings[0]?.value ?? '', ...settings.map(({ file }) => file)];
  const guard = spawn('/bin/sh', ['-c', SCRIPT, 'sh', ...args], {
    detached: true,
    cwd: '/',
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  guard.on('error', () => undefined);
  if (guard.pid === undefined)
    throw new ShoalError('UNAVAILABLE', 'cannot start a process: out of memory or file descriptors');
  return {
    [Symbol.dispose]() {
      guard.kill('SIGKILL');
      guard.stdin.destroy();
    },
  };
}
