import { readSync, realpathSync, writeSync } from 'node:fs';
import { messageOf } from '#proto/base/errors.ts';
import { endWithDaemon } from '../helper-process.ts';
import { lowerProcessPriority } from '../priority.ts';
import { CLONE, execute, unshare, useHostname } from './calls.ts';
import { enterRoot } from './root.ts';
import { CHANNEL_FD, CONTROL_FD, LAUNCH_FAILED, type LaunchRequest } from './spec.ts';

/**
 * The shell's first child becomes process 1 of the new PID namespace, and waits until the daemon closes the control
 * socket or ends. When that child ends, the kernel kills every process in the namespace.
 */
const SUPERVISE = `read _ <&${CONTROL_FD} & "$@" ${CONTROL_FD}<&-; code=$?; kill -9 $!; wait; exit $code`;
const ENV = { PATH: '/usr/bin:/bin', LC_ALL: 'C' };
const NEWLINE = 0x0a;

/**
 * In a launcher: waits for the daemon's request, confines this process, and replaces it by the program. The program keeps
 * root's capabilities, because it must copy any owner and attribute; the confinement limits where paths lead.
 *
 * `prepare` gets the request's input and returns further arguments, which precede those of the spec. It runs confined, and
 * must be synchronous: Node's other threads keep the machine's root folder.
 */
export function launch(prepare: (input: unknown) => readonly string[] = () => []): never {
  try {
    endWithDaemon(true);
    const { spec, input, daemonPid } = readRequest();
    // The kernel sends no signal for a daemon that ended before `endWithDaemon`, and its request can still be read.
    if (process.ppid !== daemonPid) process.exit(LAUNCH_FAILED);
    if (spec.background) lowerProcessPriority(spec.background.oomScoreAdj);
    const program = realpathSync(spec.program);
    unshare(CLONE.NEWNS | CLONE.NEWIPC | (spec.hasNetwork ? 0 : CLONE.NEWNET));
    if (spec.hostname !== undefined) useHostname(spec.hostname);
    enterRoot({ ...spec, program });
    const args = [...prepare(input), ...spec.args];
    const env = { ...ENV, ...spec.env };
    // The signal of `endWithDaemon` outlasts execve(2).
    if (spec.isSingleProcess) execute([program, ...args], env, [0, 1, 2]);
    // Last, because no thread can be created after it.
    unshare(CLONE.NEWPID);
    const descriptors = [0, 1, 2, CONTROL_FD, CHANNEL_FD];
    execute(['/bin/sh', '-c', SUPERVISE, 'sh', program, ...args], env, descriptors);
  } catch (error) {
    writeSync(2, `${messageOf(error)}\n`);
  }
  process.exit(LAUNCH_FAILED);
}

function readRequest(): LaunchRequest {
  let line = Buffer.alloc(0);
  const chunk = Buffer.allocUnsafe(65_536);
  while (line.at(-1) !== NEWLINE) {
    const length = readSync(CONTROL_FD, chunk);
    if (length === 0) throw new Error('the daemon has ended');
    line = Buffer.concat([line, chunk.subarray(0, length)]);
  }
  return JSON.parse(line.toString()) as LaunchRequest;
}
