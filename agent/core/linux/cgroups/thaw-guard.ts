import { spawn } from 'node:child_process';
import { ShoalError } from '#proto/base/errors.ts';
import type { Cgroup } from './cgroup.ts';

/**
 * `read` ends with the daemon, which holds the other end of its input. The signals of a service manager must not end the guard.
 * `timeout` is of no use here: that of uutils may miss its deadline.
 */
const SCRIPT = `trap '' HUP INT TERM; seconds=$1 state=$2; shift 2
thaw() { for file; do echo "$state" >"$file"; done; kill -9 -$$; }
{ sleep "$seconds"; thaw "$@"; } &
read _; thaw "$@"`;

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
  const { pid } = guard;
  if (pid === undefined)
    throw new ShoalError('UNAVAILABLE', 'cannot start a process: out of memory or file descriptors');
  return {
    [Symbol.dispose]() {
      if (guard.exitCode === null && guard.signalCode === null) process.kill(-pid, 'SIGKILL');
      guard.stdin.destroy();
    },
  };
}
