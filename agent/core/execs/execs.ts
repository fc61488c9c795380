import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { maskSecrets } from '#proto/base/text.ts';
import type { Container } from '../containers/container.ts';
import { emitContainer } from '../containers/container-events.ts';
import type { HostConfig } from '../containers/container-types.ts';
import { readVariables } from '../containers/memory-files.ts';
import { userNamespaceOf } from '../containers/namespaces.ts';
import type { CoreModules } from '../core-modules.ts';
import { localAccountsOf } from '../files/accounts.ts';
import { type ExecProcess, startExec } from '../linux/processes/exec-process.ts';
import { rootOf, signalGroupOf, signalProcess } from '../linux/processes/process.ts';
import { ProcessFamily } from '../linux/processes/process-family.ts';
import { RuntimeFailure } from '../linux/processes/runtime-failure.ts';
import { CAPABILITIES } from '../linux/security/capability-names.ts';
import { toHostId } from '../linux/security/id-map.ts';
import { randomId } from '../names.ts';
import { linkVariables, runningLinks } from '../networks/links.ts';
import { requestedCapabilities } from '../oci/capabilities.ts';
import { capabilitySets, hasNoNewPrivileges, mergeEnv, ociUser, processEnv } from '../oci/config.ts';
import { rlimitsOf } from '../oci/resources.ts';
import type { OciProcess } from '../oci/types.ts';
import { type Accounts, resolveUser } from '../oci/user.ts';
import { cgroupOf } from './usage.ts';

/** The settings of a command to run in a container (POST /containers/{id}/exec). */
export interface ExecConfig {
  readonly cmd: readonly string[];
  readonly user?: string;
  readonly privileged?: boolean;
  readonly tty?: boolean;
  readonly env?: readonly string[];
  readonly workingDir?: string;
  readonly attachStdin?: boolean;
  readonly attachStdout?: boolean;
  readonly attachStderr?: boolean;
  readonly detachKeys?: string;
  readonly consoleSize?: readonly [height: number, width: number];
  /** RLIMIT_LOCKS value that identifies the command and its descendants; see `ProcessFamily`. */
  readonly mark?: number;
}

/** A command in a container. It is created first, started once, and stays known for a while after it has ended. */
export interface Exec {
  readonly id: string;
  readonly container: Container;
  readonly config: ExecConfig;
  started: boolean;
  process?: ExecProcess;
  exitCode?: number;
  size?: readonly [rows: number, columns: number];
  /** A signal that has arrived while the command was starting. */
  earlySignal?: number;
}

interface RunOpts {
  /** An earlier command of this name, which may have outlived a killed daemon, is killed first. */
  readonly name?: string;
  /** Called once the command runs. */
  readonly onStart?: () => void;
  readonly settings?: Pick<ExecConfig, 'user' | 'privileged' | 'env' | 'workingDir'>;
  /** Children stay after a normal exit. */
  readonly keepsChildren?: boolean;
}

const SIGKILL = 9;
/** Timeout for starting a command; the same as Docker's for a health check. */
const START_MS_MAX = 30_000;
const KILLED = 137;
/** How long to wait for the end of a killed command. A process that waits for a disk or is frozen does not end. */
const KILL_WAIT_MS = 1_000;
/** Number of ended execs that are kept for inspection. Docker instead keeps them for a few minutes. */
const ENDED_KEPT = 256;

type Modules = Pick<
  CoreModules,
  | 'opts'
  | 'machine'
  | 'cgroups'
  | 'cgroupMoves'
  | 'containers'
  | 'events'
  | 'helpers'
  | 'runtime'
  | 'spawner'
  | 'clock'
  | 'random'
  | 'userNamespace'
>;

/** Creates and runs commands in running containers. */
export class Execs {
  readonly #core: Modules;
  readonly #byId = new Map<string, Exec>();
  readonly #ended: string[] = [];
  readonly #hostnameOf: (container: Container) => string;

  constructor(core: Modules, modules: { hostnameOf: (container: Container) => string }) {
    this.#core = core;
    this.#hostnameOf = modules.hostnameOf;
  }

  create(idOrName: string, config: ExecConfig): Exec {
    const container = this.#core.containers.find(idOrName);
    checkAcceptsExec(container);
    if (config.cmd.length === 0) throw invalid('No exec command specified');
    const exec: Exec = { id: randomId(this.#core.random), container, config, started: false };
    this.#byId.set(exec.id, exec);
    // The start of the command will move a process into the container's control group.
    this.#core.cgroupMoves.prepareMove();
    container.execs.add(exec.id);
    this.#emit(exec, `exec_create: ${config.cmd.join(' ')}`);
    return exec;
  }

  /** Throws NOT_FOUND `No such exec instance: X`. */
  find(id: string): Exec {
    const exec = this.#byId.get(id);
    if (exec === undefined)
      throw new ShoalError('NOT_FOUND', `No such exec instance: ${id}`, { subcode: 'no-container' });
    return exec;
  }

  /** Like `find`; throws CONFLICT unless the command's container is running. */
  findInRunning(id: string): Exec {
    const exec = this.find(id);
    checkAcceptsExec(exec.container);
    return exec;
  }

  /** Throws FAILED_PRECONDITION if a running container has no such user or group. */
  async requireUser(idOrName: string, user: string): Promise<void> {
    const container = this.#core.containers.find(idOrName);
    checkAcceptsExec(container);
    resolveUser(user, [], await this.#accountsOf(container));
  }

  /** Forgets the commands of a removed container. */
  forget(container: Container): void {
    for (const id of container.execs) this.#byId.delete(id);
    container.execs.clear();
  }

  /** Runs the command. If it cannot be started, throws a RuntimeFailure and records that failure's exit code. */
  async start(exec: Exec, signal?: AbortSignal): Promise<ExecProcess> {
    checkAcceptsExec(exec.container);
    if (exec.started) throw new ShoalError('CONFLICT', `exec command ${exec.id} has already run`);
    exec.started = true;
    this.#emit(exec, `exec_start: ${exec.config.cmd.join(' ')}`);
    try {
      const process = await this.#run(exec, signal);
      exec.process = process;
      if (exec.size) process.terminal?.resize(...exec.size);
      if (exec.earlySignal !== undefined) this.signal(exec, exec.earlySignal);
      void process.exit.then((code) => this.#recordExit(exec, code));
      return process;
    } catch (error) {
      this.#recordExit(exec, error instanceof RuntimeFailure ? error.exitCode : 126);
      throw error;
    }
  }

  #recordExit(exec: Exec, exitCode: number): void {
    exec.exitCode = exitCode;
    this.#emit(exec, 'exec_die', { exitCode: String(exitCode) });
    this.#ended.push(exec.id);
    if (this.#ended.length <= ENDED_KEPT) return;
    const oldest = this.#byId.get(this.#ended.shift() as string);
    if (oldest === undefined) return;
    oldest.container.execs.delete(oldest.id);
    this.#byId.delete(oldest.id);
  }

  /** Sends a signal to the command's process group. Throws CONFLICT unless it was started and has not ended. */
  signal(exec: Exec, signal: number): void {
    if (!exec.started || exec.exitCode !== undefined)
      throw new ShoalError('CONFLICT', `exec command ${exec.id} is not running`);
    if (exec.process === undefined) exec.earlySignal = signal;
    else if (exec.process.process) signalGroupOf(exec.process.process, signal);
  }

  resize(exec: Exec, rows: number, columns: number): void {
    exec.size = [rows, columns];
    exec.process?.terminal?.resize(rows, columns);
  }

  /**
   * Runs a command to completion and returns at most `outputBytesMax` bytes of its output, with the values of secret
   * variables masked. If the signal aborts, kills the command and its children. After a normal exit, kills any children that
   * remain.
   */
  async runToEnd(
    container: Container,
    cmd: readonly string[],
    outputBytesMax: number,
    signal: AbortSignal,
    { name, onStart, settings, keepsChildren }: RunOpts = {},
  ): Promise<{ exitCode: number; output: string }> {
    const { clock, random } = this.#core;
    const family = new ProcessFamily({ group: cgroupOf(this.#core, container), clock, random }, name);
    if (name !== undefined) await family.killPredecessors();
    const secrets = this.#secretVariables(container).map((entry) => entry.slice(entry.indexOf('=') + 1));
    const exec = this.create(container.id, {
      ...settings,
      cmd,
      attachStdout: true,
      attachStderr: true,
      mark: family.mark,
    });
    try {
      const process = await this.start(exec, signal);
      onStart?.();
      const output = collect([process.stdout, process.stderr], outputBytesMax, signal);
      const exitCode = await exitOrAbort(process, signal);
      if (exitCode === undefined) await this.#kill(process, family, output);
      else if (process.pid !== undefined && !keepsChildren) await family.killLeftovers(process.pid);
      return { exitCode: exitCode ?? KILLED, output: maskSecrets(await output, secrets) };
    } finally {
      container.execs.delete(exec.id);
      this.#byId.delete(exec.id);
    }
  }

  /** Kills the command and its descendants, and waits up to `KILL_WAIT_MS` for their output to end. */
  async #kill(process: ExecProcess, family: ProcessFamily, output: Promise<unknown>): Promise<void> {
    await family.killAll();
    // `killAll` misses the command if it has changed its RLIMIT_LOCKS mark, so signal it directly too.
    if (process.process) signalProcess(process.process, SIGKILL);
    const cancel = this.#core.clock.timer(KILL_WAIT_MS, () => {
      for (const stream of [process.stdout, process.stderr]) stream?.destroy();
    });
    await output.finally(cancel);
  }

  async #run(exec: Exec, signal: AbortSignal | undefined): Promise<ExecProcess> {
    const { runtime, spawner, clock, opts } = this.#core;
    const { attachStdin, attachStdout, attachStderr } = exec.config;
    const process = this.#process(exec, await this.#accountsOf(exec.container));
    // The runtime refuses a frozen container.
    await exec.container.waitUntil(
      () => exec.container.suspensions === 0,
      signal ?? new AbortController().signal,
    );
    // The engine may have stopped meanwhile.
    signal?.throwIfAborted();
    const owner = this.#ownerOf(process, exec.container);
    return await startExec(
      {
        folder: join(opts.execRoot, 'x', exec.id.slice(0, 16)),
        containerId: exec.container.id,
        process,
        ...(owner && { owner }),
        startMsMax: opts.fileSilenceMsMax ?? START_MS_MAX,
        stdin: attachStdin ?? false,
        stdout: attachStdout ?? false,
        stderr: attachStderr ?? false,
      },
      { runtime, spawner, clock, group: cgroupOf(this.#core, exec.container) },
    );
  }

  async #accountsOf({ name, run }: Container): Promise<Accounts> {
    const pid = run.init?.pid ?? 0;
    const subject = `/etc/passwd or /etc/group in container ${name}`;
    return localAccountsOf(pid) ?? (await this.#core.helpers.run(subject, 'accounts', rootOf(pid)));
  }

  /** Returns the host uid and gid of a process in a user namespace; undefined without one. */
  #ownerOf({ user }: OciProcess, { spec }: Container): { uid: number; gid: number } | undefined {
    const maps = userNamespaceOf(spec, this.#core)?.maps;
    const uid = maps && toHostId(maps.users, user.uid);
    const gid = maps && toHostId(maps.groups, user.gid);
    return uid === undefined || gid === undefined ? undefined : { uid, gid };
  }

  #process({ container, config: execConfig, size }: Exec, accounts: Accounts): OciProcess {
    const { config, hostConfig } = container.spec;
    const { machine } = this.#core;
    const user = resolveUser(execConfig.user || config.User || '', hostConfig.GroupAdd ?? [], accounts);
    const fromLinks = linkVariables(container.name, runningLinks(container.spec, this.#core.containers));
    const env = new Map(
      processEnv(
        { ...config, Env: [...fromLinks, ...(config.Env ?? []), ...this.#secretVariables(container)] },
        this.#hostnameOf(container),
        user.home,
      ).map((entry) => [entry.split('=', 1)[0] ?? '', entry]),
    );
    if (execConfig.tty) env.set('TERM', 'TERM=xterm');
    mergeEnv(env, execConfig.env ?? []);
    const wanted = execConfig.privileged
      ? CAPABILITIES.map((name) => `CAP_${name}`)
      : requestedCapabilities(hostConfig);
    const [height = 0, width = 0] = size ?? execConfig.consoleSize ?? [];
    const mapped = userNamespaceOf(container.spec, this.#core) !== undefined;
    const Ulimits = withMark(hostConfig.Ulimits ?? [], execConfig.mark);
    const rlimits = rlimitsOf({ Ulimits }, machine, { mapped });
    return {
      terminal: execConfig.tty ?? false,
      ...(execConfig.tty && height > 0 && width > 0 ? { consoleSize: { height, width } } : {}),
      user: ociUser(user, hostConfig),
      args: execConfig.cmd,
      env: [...env.values()],
      cwd: execConfig.workingDir || config.WorkingDir || '/',
      capabilities: capabilitySets(wanted, user.uid, machine),
      noNewPrivileges: hasNoNewPrivileges(hostConfig),
      ...(rlimits.length > 0 ? { rlimits } : {}),
    };
  }

  #secretVariables({ id }: Container): string[] {
    return readVariables(this.#core.runtime.bundle(id));
  }

  #emit(exec: Exec, action: string, extra: Readonly<Record<string, string>> = {}): void {
    // Only the daemon's own commands have a mark.
    const isRoutine = exec.config.mark !== undefined;
    emitContainer(this.#core.events, exec.container, action, { ...extra, execID: exec.id }, isRoutine);
  }
}

type Ulimits = NonNullable<HostConfig['Ulimits']>;

function withMark(limits: Ulimits, mark: number | undefined): Ulimits {
  if (mark === undefined) return limits;
  return [...limits.filter(({ Name }) => Name !== 'locks'), { Name: 'locks', Soft: mark, Hard: mark }];
}

/** Resolves with the exit code of the process, or with undefined when the signal aborts. */
function exitOrAbort({ exit }: ExecProcess, signal: AbortSignal): Promise<number | undefined> {
  if (signal.aborted) return Promise.resolve(undefined);
  const aborted = Promise.withResolvers<undefined>();
  const onAbort = (): void => aborted.resolve(undefined);
  signal.addEventListener('abort', onAbort, { once: true });
  return Promise.race([exit, aborted.promise]).finally(() => signal.removeEventListener('abort', onAbort));
}

function checkAcceptsExec(container: Container): void {
  if (container.run.status === 'paused')
    throw new ShoalError(
      'CONFLICT',
      `container ${container.id} is paused, unpause the container before exec`,
    );
  if (container.run.status === 'restarting')
    throw new ShoalError(
      'CONFLICT',
      `container ${container.id} is restarting, wait until the container is running`,
    );
  container.requireRunning();
}

/**
 * Reads all streams to their end and returns the first `bytesMax` bytes of their combined output. Drops output after the
 * signal aborts, because a shell prints a message for each killed child.
 */
async function collect(
  streams: readonly (Readable | undefined)[],
  bytesMax: number,
  signal: AbortSignal,
): Promise<string> {
  const chunks: Buffer[] = [];
  let length = 0;
  const read = async (stream: Readable | undefined): Promise<void> => {
    if (stream === undefined) return;
    for await (const chunk of stream as AsyncIterable<Buffer>) {
      if (length < bytesMax && !signal.aborted) chunks.push(chunk.subarray(0, bytesMax - length));
      length += chunk.length;
    }
  };
  await Promise.all(streams.map(read)).catch(() => undefined);
  return Buffer.concat(chunks).toString();
}
