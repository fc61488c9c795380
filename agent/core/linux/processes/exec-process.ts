import { chownSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { type Clock, timerWithoutStalls } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { shellQuoted } from '#proto/base/shell.ts';
import { LATE, unlessLate } from '#proto/base/wake.ts';
import type { Cgroup } from '../cgroups/cgroup.ts';
import { entryNames, maybeReadText } from '../files/maybe-read.ts';
import { mkfifo } from '../sys.ts';
import { openFifoReader, openFifoWriter, unblockFifo } from './fifo.ts';
import { type ProcessRef, processRef, processStat, signalProcess } from './process.ts';
import type { Runtime } from './runtime.ts';
import { lastMessage, type RuntimeFailure, runtimeFailure } from './runtime-failure.ts';
import type { Spawner } from './spawner.ts';
import { ConsoleSocket, type Terminal } from './terminal.ts';

/** Time to wait for output after the process has ended: its child processes may keep the streams open. */
const OUTPUT_AFTER_EXIT_MS = 3_000;
const OUTPUT_CHECK_MS = 100;
/** The largest pipe that a process without privileges can make: /proc/sys/fs/pipe-max-size. */
const PIPE_BYTES_MAX = 1024 * 1024;

export interface ExecSpec {
  /** Folder for the files of this process; deleted when the process ends. */
  readonly folder: string;
  readonly containerId: string;
  /** The field `process` of the OCI runtime specification. */
  readonly process: { readonly args: readonly string[]; readonly terminal: boolean };
  /** The start fails if the process is not running within this time. */
  readonly startMsMax: number;
  readonly stdin: boolean;
  readonly stdout: boolean;
  readonly stderr: boolean;
  /** Host uid and gid of a process in a user namespace, so that it can reopen its own pipes by path. */
  readonly owner?: { readonly uid: number; readonly gid: number };
}

/** A process that was started in a running container. */
export interface ExecProcess {
  /** Undefined if the runtime reported none. */
  readonly pid: number | undefined;
  /** Undefined if the process ended before its start time could be read. */
  readonly process: ProcessRef | undefined;
  readonly stdin?: Socket;
  readonly stdout?: Socket;
  readonly stderr?: Socket;
  readonly terminal?: Terminal;
  /** Resolves with the exit code. The streams may end slightly later. */
  readonly exit: Promise<number>;
}

/** File with the process settings; crun reads it first. */
const PROCESS_FILE = 'p.json';
const FIFOS = ['pid', 'in', 'out', 'err'];

interface Modules {
  readonly runtime: Runtime;
  readonly spawner: Spawner;
  readonly clock: Clock;
  /** The container's control group. */
  readonly group: Pick<Cgroup, 'processes'>;
}

/**
 * Starts a process in a container and resolves when it runs. Throws RuntimeFailure if it cannot be started, and
 * DEADLINE_EXCEEDED if that takes too long.
 */
export async function startExec(spec: ExecSpec, modules: Modules): Promise<ExecProcess> {
  mkdirSync(spec.folder, { recursive: true, mode: 0o700 });
  using consoleSocket = spec.process.terminal ? new ConsoleSocket(join(spec.folder, 'c')) : undefined;
  const pipes = openPipes(spec);
  const exit = modules.spawner.code(commandLine(spec, modules.runtime));
  const ended = exit.finally(() => closePipes(pipes, modules.clock));
  const pid = await inTime(pidOrFailure(spec, pipes, ended), spec, modules).catch((error: unknown) => {
    discard(spec, pipes);
    throw error;
  });
  const terminal = await consoleSocket?.receive(modules.clock);
  // If the folder cannot be deleted now, the next daemon deletes it (forgetExecs).
  ended.then(() => rmSync(spec.folder, { recursive: true, force: true })).catch(() => undefined);
  return {
    pid,
    process: pid === undefined ? undefined : processRef(pid),
    ...(terminal
      ? { stdin: terminal.stream, stdout: terminal.stream, terminal }
      : {
          ...(pipes.stdin && { stdin: pipes.stdin }),
          ...(pipes.stdout && { stdout: pipes.stdout.stream }),
          ...(pipes.stderr && { stderr: pipes.stderr.stream }),
        }),
    exit,
  };
}

/** Returns undefined if the runtime has ended without a pid and without a failure. */
async function pidOrFailure(
  spec: ExecSpec,
  pipes: Pipes,
  exit: Promise<number>,
): Promise<number | undefined> {
  const written = pidFrom(pipes.pid.stream);
  // A busy daemon may learn of the end before it has read the pid.
  const pid = await Promise.race([written, exit.then(() => written)]);
  const failure = pid === undefined ? failureOf(spec, await exit) : undefined;
  if (failure) throw failure;
  return pid;
}

/** Limits the start time: crun hangs if the working folder or the program is on an unresponsive network file system. */
async function inTime(
  started: Promise<number | undefined>,
  spec: ExecSpec,
  { clock, group }: Modules,
): Promise<number | undefined> {
  const timer: Clock['timer'] = (ms, fire) => timerWithoutStalls(clock, ms, fire);
  const pid = await unlessLate(started, spec.startMsMax, { timer });
  if (pid !== LATE) return pid;
  killStarting(spec.folder, group);
  throw new ShoalError(
    'DEADLINE_EXCEEDED',
    `${spec.process.args[0]} did not start within ${spec.startMsMax / 1000} s: check that the servers of the container's volumes and bind mounts respond`,
  );
}

/** Kills the process that crun has made in the container for the exec with this folder. crun then reaps it and exits. */
function killStarting(folder: string, group: Modules['group']): void {
  const members = new Set(group.processes());
  // Identify the process by the command line of its parent, crun. Reading the process's own command line could hang on
  // the file system that blocks its start.
  for (const member of [...members].flatMap((pid) => processStat(pid) ?? []))
    if (!members.has(member.parent) && commandOf(member.parent).includes(`--log=${join(folder, 'log')}\0`))
      signalProcess(member, 'SIGKILL');
}

function commandOf(pid: number): string {
  return maybeReadText(`/proc/${pid}/cmdline`) ?? '';
}

interface Pipes {
  /** crun writes its pid file to this pipe when the process exists, which avoids polling. */
  readonly pid: ReturnType<typeof openFifoReader>;
  readonly stdin?: Socket;
  readonly stdout?: ReturnType<typeof openFifoReader>;
  readonly stderr?: ReturnType<typeof openFifoReader>;
}

function openPipes(spec: ExecSpec): Pipes {
  const make = (name: string): string => {
    const path = join(spec.folder, name);
    mkfifo(path, 0o600);
    if (spec.owner && name !== 'pid') chownSync(path, spec.owner.uid, spec.owner.gid);
    return path;
  };
  const piped = !spec.process.terminal;
  writeFileSync(join(spec.folder, PROCESS_FILE), JSON.stringify(spec.process));
  return {
    pid: openFifoReader(make('pid')),
    ...(piped && spec.stdin && { stdin: openFifoWriter(make('in')) }),
    ...(piped && spec.stdout && { stdout: openFifoReader(make('out')) }),
    ...(piped && spec.stderr && { stderr: openFifoReader(make('err')) }),
  };
}

function commandLine(spec: ExecSpec, runtime: Runtime): string {
  const at = (name: string): string => shellQuoted(join(spec.folder, name));
  const piped = !spec.process.terminal;
  return [
    `${shellQuoted(runtime.crun)} --root=${shellQuoted(runtime.stateRoot)} --log=${at('log')} --log-format=json exec`,
    `--process ${at(PROCESS_FILE)} --pid-file /proc/self/fd/3`,
    spec.process.terminal ? `--console-socket ${at('c')}` : '',
    spec.containerId,
    // Opened for reading too, so that crun never blocks here if the daemon was killed. A blocked crun would not
    // reap its process, and the kernel ends no container before all its processes are reaped.
    `3<>${at('pid')}`,
    `<${piped && spec.stdin ? at('in') : '/dev/null'}`,
    `>${piped && spec.stdout ? at('out') : '/dev/null'}`,
    `2>${piped && spec.stderr ? at('err') : '/dev/null'}`,
  ].join(' ');
}

/**
 * Deletes the exec folders that an earlier daemon left in `parent`, and unblocks crun processes that wait for that daemon.
 * Commands that have started continue until they write output; the others fail because their process file is missing.
 */
export function forgetExecs(parent: string): void {
  const folders = foldersIn(parent);
  for (const folder of folders) rmSync(join(folder, PROCESS_FILE), { force: true });
  for (const folder of folders) for (const name of FIFOS) unblockFifo(join(folder, name));
  rmSync(parent, { recursive: true, force: true });
}

function foldersIn(parent: string): string[] {
  return entryNames(parent).map((name) => join(parent, name));
}

function pidFrom(stream: Socket): Promise<number | undefined> {
  return new Promise((resolve) => {
    stream.once('data', (data) => resolve(Number(data.toString('latin1').trim()) || undefined));
    stream.once('close', () => resolve(undefined));
  });
}

const RUNTIME_FAILED = 255;

/**
 * Returns the reason if the process was not started. crun then exits with 255 and logs a message; a process that
 * exits with 255 itself leaves no message.
 */
function failureOf(spec: ExecSpec, code: number): RuntimeFailure | undefined {
  if (code !== RUNTIME_FAILED) return undefined;
  const logMessage = lastMessage(join(spec.folder, 'log'));
  return logMessage === undefined
    ? undefined
    : runtimeFailure('exec', logMessage, spec.process.args[0] ?? '');
}

function closePipes(pipes: Pipes, clock: Clock): void {
  pipes.stdin?.destroy();
  for (const output of [pipes.pid, pipes.stdout, pipes.stderr]) {
    if (output === undefined) continue;
    output.release();
    closeLater(output.stream, clock);
  }
}

/** Closes an ended process's output after a grace period, which pauses while a slow reader still has that output to read. */
function closeLater(stream: Socket, clock: Clock): void {
  if (stream.destroyed) return;
  const ownBytesMax = stream.bytesRead + PIPE_BYTES_MAX;
  let leftMs = OUTPUT_AFTER_EXIT_MS;
  const check = (): void => {
    if (stream.readableLength === 0 || stream.bytesRead - stream.readableLength > ownBytesMax)
      leftMs -= OUTPUT_CHECK_MS;
    if (leftMs <= 0) stream.destroy();
    else cancel = clock.timer(OUTPUT_CHECK_MS, check);
  };
  let cancel = clock.timer(OUTPUT_CHECK_MS, check);
  stream.once('close', () => cancel());
}

function discard(spec: ExecSpec, pipes: Pipes): void {
  for (const stream of [pipes.stdin, pipes.stdout?.stream, pipes.stderr?.stream]) stream?.destroy();
  rmSync(spec.folder, { recursive: true, force: true });
}
