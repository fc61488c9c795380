import { existsSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type Clock, timerWithoutStalls } from '#proto/base/clock.ts';
import { messageOf, ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { Mutex } from '#proto/base/mutex.ts';
import { maybeReadText } from '../core/linux/files/maybe-read.ts';
import {
  type DetachedFiles,
  type DetachedProgram,
  killDetached,
  removeDetachedGroup,
  startDetached,
} from '../core/linux/processes/detached.ts';

export interface DetachedProcessOpts<Config> {
  /** Directory for the files of the process, valid until the machine restarts. */
  readonly directory: string;
  /** Name of its files, without extension. */
  readonly name: string;
  /** Control group of the process, below the root of each hierarchy. */
  readonly group: string;
  readonly program: DetachedProgram;
  /** What the process does, for messages: "sends headers of the PROXY protocol". */
  readonly purpose: string;
  /** Whether this configuration needs no process. */
  readonly isIdle: (config: Config) => boolean;
}

/** The process's answer when it has applied its configuration. */
export interface DetachedReply {
  /** Error messages by port; key 0 is for an error that affects all of them. */
  readonly failures: Readonly<Record<number, string>>;
}

export interface DetachedProcessModules<Reply> {
  readonly clock: Clock;
  readonly log: Log;
  /** Called after a process that ended was started again. */
  readonly restarted?: (reply: Reply) => void;
}

/** A busy machine needs seconds to start Node. */
const START_MS_MAX = 15_000;
const ANSWER_MS_MAX = 10_000;
const POLL_EVERY_MS = 20;
const RESTART_MS = 1_000;

/**
 * A helper process that outlives the daemon. Reconnects to a process that an earlier daemon started, and restarts the
 * process if it exits. The daemon passes the configuration in a file.
 */
export class DetachedProcess<Config, Reply extends DetachedReply> implements AsyncDisposable {
  readonly #opts: DetachedProcessOpts<Config>;
  readonly #modules: DetachedProcessModules<Reply>;
  readonly #files: DetachedFiles;
  /** Held while the process is started or a request to it is pending. */
  readonly #mutex = new Mutex();
  /** The last configuration that was applied without a failure, and the reply; no reply if no process runs. */
  #applied: { readonly text: string; readonly reply: Reply | undefined } | undefined;
  #connection: Connection<Reply> | undefined;
  #isIdle = true;
  #isDisposed = false;
  #cancelRestart: () => void = () => undefined;

  constructor(opts: DetachedProcessOpts<Config>, modules: DetachedProcessModules<Reply>) {
    this.#opts = opts;
    this.#modules = modules;
    const file = (extension: string): string => join(opts.directory, `${opts.name}.${extension}`);
    this.#files = { config: file('json'), control: file('sock'), log: file('log') };
  }

  /**
   * Resolves with the reply once the process has applied this configuration; with undefined if no process is needed and none
   * runs. Throws UNAVAILABLE if the process cannot start, and keeps retrying. Calls must not overlap.
   */
  async apply(config: Config): Promise<Reply | undefined> {
    const text = JSON.stringify(config);
    this.#isIdle = this.#opts.isIdle(config);
    if (text === this.#applied?.text && (this.#isIdle || this.#connection !== undefined))
      return this.#applied.reply;
    this.#applied = undefined;
    const reply = await (this.#isIdle ? this.#retire(text) : this.#use(text));
    if (Object.keys(reply?.failures ?? {}).length === 0) this.#applied = { text, reply };
    return reply;
  }

  /** Disconnects from the process, which keeps running. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#isDisposed = true;
    this.#cancelRestart();
    this.#connection?.close();
  }

  async #use(text: string): Promise<Reply> {
    this.#cancelRestart();
    return await this.#mutex.run(async () => {
      this.#write(text);
      return await this.#ask().catch((error: unknown) => {
        this.#startLater();
        throw error;
      });
    });
  }

  /** Sends an idle configuration, so that the process exits. Returns a reply only if it still has work to finish. */
  async #retire(text: string): Promise<Reply | undefined> {
    this.#cancelRestart();
    return await this.#mutex.run(async () => {
      if (!existsSync(this.#files.config)) return undefined;
      this.#write(text);
      const answer = this.#connection?.ask() ?? this.#connect();
      const reply = await answer.catch(() => undefined);
      if (reply === undefined) await this.#removeTraces();
      return reply;
    });
  }

  /** The configuration goes last: if this daemon is killed, it tells the next one that something is left. */
  async #removeTraces(): Promise<void> {
    const { control, log, config } = this.#files;
    await removeDetachedGroup(this.#opts.group, this.#modules);
    for (const file of [control, log, config]) rmSync(file, { force: true });
  }

  async #ask(): Promise<Reply> {
    if (this.#connection !== undefined) return await this.#connection.ask();
    const first = await this.#connect();
    if (first !== undefined) return first;
    const { program, group, purpose } = this.#opts;
    const child = startDetached(program, this.#files, group, this.#modules);
    let ended: string | undefined;
    child.once('error', (error) => (ended = error.message));
    child.once('exit', () => (ended = lastLine(this.#files.log)));
    const { clock } = this.#modules;
    const untilMs = clock.monotonicMs() + START_MS_MAX;
    while (ended === undefined && clock.monotonicMs() < untilMs) {
      const reply = await this.#connect();
      if (reply !== undefined) return reply;
      await clock.sleep(POLL_EVERY_MS);
    }
    throw new ShoalError(
      'UNAVAILABLE',
      `cannot start the process that ${purpose}: ${ended ?? 'it does not respond'}`,
    );
  }

  /**
   * Connects and returns the first answer; undefined if the process does not run. A killed process may still accept a
   * connection while the kernel closes its files one by one.
   */
  async #connect(): Promise<Reply | undefined> {
    const socket = await opened(this.#files.control);
    if (socket === undefined) return undefined;
    const { purpose } = this.#opts;
    const kill = (): void => killDetached(this.#files);
    const connection = new Connection<Reply>(socket, purpose, { clock: this.#modules.clock, kill });
    this.#connection = connection;
    socket.once('close', () => {
      if (this.#connection !== connection) return;
      this.#connection = undefined;
      if (connection.hasAnswered && !this.#isDisposed && !connection.isClosed) this.#handleEnd();
    });
    return await connection.answer().catch((error: unknown) => {
      if (connection.isClosed) throw error;
      return undefined;
    });
  }

  #handleEnd(): void {
    const { log } = this.#modules;
    const { name, purpose } = this.#opts;
    if (this.#isIdle) {
      this.#mutex
        .run(async () => {
          if (this.#isIdle) await this.#removeTraces();
        })
        .catch((err: unknown) => log.warn(`cannot remove the files of ${name}`, { err: messageOf(err) }));
      return;
    }
    log.warn(`the process that ${purpose} has ended, starting it again`, { err: lastLine(this.#files.log) });
    this.#startAgain();
  }

  #startLater(): void {
    this.#cancelRestart();
    this.#cancelRestart = this.#modules.clock.timer(RESTART_MS, () => this.#startAgain());
  }

  #startAgain(): void {
    if (this.#isDisposed || this.#isIdle) return;
    const { log, restarted } = this.#modules;
    const retry = (err: string): void => {
      log.warn(`the process that ${this.#opts.purpose} does not work, retrying`, { err });
      this.#startLater();
    };
    this.#mutex
      .run(() => this.#ask())
      .then((reply) => {
        const [failure] = Object.values(reply.failures);
        if (failure !== undefined) retry(failure);
        restarted?.(reply);
      })
      .catch((error: unknown) => retry(messageOf(error)));
  }

  #write(text: string): void {
    const file = this.#files.config;
    writeFileSync(`${file}.new`, text, { mode: 0o600 });
    renameSync(`${file}.new`, file);
  }
}

interface ConnectionModules {
  readonly clock: Pick<Clock, 'timer'>;
  /** Ends a process that does not answer. */
  readonly kill: () => void;
}

/** A connection to the control socket, on which the process answers every message with one line. */
class Connection<Reply> {
  readonly socket: Socket;
  isClosed = false;
  hasAnswered = false;
  readonly #purpose: string;
  readonly #modules: ConnectionModules;
  readonly #waiting: PromiseWithResolvers<Reply>[] = [];

  constructor(socket: Socket, purpose: string, modules: ConnectionModules) {
    this.socket = socket;
    this.#purpose = purpose;
    this.#modules = modules;
    // readline repeats the socket's errors: a process that is killed before it has read a request resets the connection.
    createInterface({ input: socket })
      .on('error', () => socket.destroy())
      .on('line', (line) => {
        this.hasAnswered = true;
        this.#waiting.shift()?.resolve(JSON.parse(line) as Reply);
      });
    socket.once('close', () => {
      for (const { reject } of this.#waiting) reject(this.#unanswered('it has ended'));
    });
  }

  ask(): Promise<Reply> {
    const answer = this.answer();
    this.socket.write('.');
    return answer;
  }

  async answer(): Promise<Reply> {
    const answer = Promise.withResolvers<Reply>();
    this.#waiting.push(answer);
    const { clock, kill } = this.#modules;
    const cancel = timerWithoutStalls(clock, ANSWER_MS_MAX, () => {
      kill();
      this.socket.destroy();
      answer.reject(this.#unanswered(`no response within ${ANSWER_MS_MAX} ms`));
    });
    try {
      return await answer.promise;
    } finally {
      cancel();
    }
  }

  close(): void {
    this.isClosed = true;
    this.socket.destroy();
  }

  #unanswered(why: string): ShoalError {
    return new ShoalError('UNAVAILABLE', `the process that ${this.#purpose} did not respond: ${why}`);
  }
}

function opened(path: string): Promise<Socket | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ path });
    socket.on('error', () => resolve(undefined));
    socket.once('connect', () => resolve(socket));
  });
}

/** Returns the error message from the log file of a process that has exited. */
function lastLine(path: string): string {
  const lines = maybeReadText(path)?.split('\n') ?? [];
  return (
    lines.find((line) => /^\w*Error\b/.test(line)) ?? lines.find((line) => line !== '') ?? 'no error message'
  );
}
