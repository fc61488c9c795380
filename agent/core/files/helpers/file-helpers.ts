import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type Clock, timerWithoutStalls } from '#proto/base/clock.ts';
import { type FailureCode, ShoalError } from '#proto/base/errors.ts';
import { Limiter } from '#proto/base/limiter.ts';
import { isLocalPath } from '../../linux/files/local-paths.ts';
import { HelperProcess } from '../../linux/processes/helper-process.ts';
import { stopping } from '../../linux/processes/spawner.ts';
import { DATA, type FolderState, inspectVolume } from '../volume-state.ts';
import type { JobAnswer, JobArgs, JobKind, JobMessage, JobRequest, JobResult } from './jobs.ts';
import { mountPart, type PathKind, probePath } from './path-jobs.ts';

export interface FileHelpersOpts {
  /** A job fails if it makes no progress for this long. */
  readonly silenceMsMax?: number | undefined;
}

const PROGRAM = fileURLToPath(new URL('main.ts', import.meta.url));
/** Default timeout without progress; longer than a sleeping disk takes to spin up. */
const SILENCE_MS_MAX = 20_000;
/** Assumed flush rate. close(2) on a network file system waits for the flush, so written bytes extend the timeout. */
const FLUSHED_BYTES_PER_MS = 5_000;
const FLUSH_MS_MAX = 600_000;
const START_MS_MAX = 60_000;
/** An idle helper ends after this time, which frees its memory. */
const IDLE_MS = 10_000;
/** Maximum number of concurrent jobs younger than SHORT_MS. Older jobs do not count, so they cannot block new ones. */
const SHORT_JOBS_MAX = 2;
const SHORT_MS = 1_000;
const HELPERS_MAX = 32;
const JOBS_MAX = 10_000;

/**
 * Runs file operations in helper processes, which can be killed. A call on an unresponsive network file system never
 * returns: in the daemon it would block the event loop, or one of Node's four I/O threads and so the daemon's exit.
 */
export class FileHelpers implements Disposable {
  readonly #silenceMsMax: number;
  readonly #clock: Clock;
  readonly #helpers = new Set<HelperProcess>();
  /** Idle helpers, each with the function that cancels its idle timeout. */
  readonly #idle = new Map<HelperProcess, () => void>();
  readonly #allJobs = new Limiter(HELPERS_MAX);
  readonly #shortJobs = new Limiter(SHORT_JOBS_MAX);
  /** For each subject, a promise that settles when its newest job ends. It rejects only if that job timed out. */
  readonly #newest = new Map<string, Promise<void>>();
  /** Subjects whose helper was killed but has not exited, because it is in an uninterruptible system call. */
  readonly #stuck = new Set<string>();
  #jobs = 0;
  #stopped = false;

  constructor(opts: FileHelpersOpts, modules: { clock: Clock }) {
    this.#silenceMsMax = opts.silenceMsMax ?? SILENCE_MS_MAX;
    this.#clock = modules.clock;
  }

  /** Like `probePath`. A local path needs no helper. */
  async probe(subject: string, args: JobArgs<'probe'>): Promise<PathKind> {
    return isLocalPath(args.path) ? probePath(args) : await this.run(subject, 'probe', args);
  }

  /** Like `inspectVolume`. A local path needs no helper. */
  async inspectVolume(subject: string, args: JobArgs<'inspectVolume'>): Promise<FolderState | null> {
    const isLocal = isLocalPath(join(args.folder, DATA));
    return isLocal ? inspectVolume(args) : await this.run(subject, 'inspectVolume', args);
  }

  /** Like `mountPart`. A local path needs no helper. */
  async mountPart(subject: string, args: JobArgs<'mountPart'>): Promise<PathKind> {
    return isLocalPath(args.path) ? mountPart(args) : await this.run(subject, 'mountPart', args);
  }

  /**
   * Runs a job. `subject` names its files in errors, such as `volume data`. Jobs of one subject run in order, so that an
   * unresponsive server blocks only one helper. If a job times out (DEADLINE_EXCEEDED), those queued behind it fail too.
   */
  async run<K extends JobKind>(subject: string, kind: K, args: JobArgs<K>): Promise<JobResult<K>> {
    if (this.#jobs >= JOBS_MAX)
      throw new ShoalError('RESOURCE_EXHAUSTED', `${JOBS_MAX} file operations are waiting: try again later`);
    const before = this.#newest.get(subject) ?? Promise.resolve();
    const answer = before.then(() => this.#allJobs.run(() => this.#execute(subject, { kind, args })));
    const newest = answer.then(ignore, (error: unknown) => {
      if (error instanceof Silence) throw error;
    });
    newest.catch(ignore);
    this.#newest.set(subject, newest);
    this.#jobs += 1;
    try {
      return resultOf(subject, await answer) as JobResult<K>;
    } finally {
      this.#jobs -= 1;
      if (this.#newest.get(subject) === newest) this.#newest.delete(subject);
    }
  }

  [Symbol.dispose](): void {
    this.#stopped = true;
    for (const helper of this.#helpers) helper.close();
  }

  async #execute(subject: string, request: JobRequest): Promise<JobAnswer> {
    if (this.#stuck.has(subject)) throw new Silence(subject, this.#silenceMsMax);
    const { answer } = await this.#shortJobs.run(async () => {
      if (this.#stopped) throw stopping();
      const long = Promise.withResolvers<void>();
      let cancel: (() => void) | undefined;
      const onProgress = (): void => {
        cancel ??= this.#clock.timer(SHORT_MS, long.resolve);
      };
      const asked = this.#ask(this.#take(), subject, request, onProgress);
      await Promise.race([asked.catch(ignore), long.promise]);
      cancel?.();
      return { answer: asked };
    });
    return await answer;
  }

  #ask(
    helper: HelperProcess,
    subject: string,
    request: JobRequest,
    onProgress: () => void,
  ): Promise<JobAnswer> {
    const { promise, resolve, reject } = Promise.withResolvers<JobAnswer>();
    const giveUpAfter = (ms: number): (() => void) =>
      timerWithoutStalls(this.#clock, ms, () => {
        this.#abandon(helper, subject);
        reject(new Silence(subject, ms));
      });
    let cancel = giveUpAfter(START_MS_MAX);
    let last: JobAnswer | undefined;
    helper.onMessage = (received) => {
      const message = received as JobMessage;
      if (message.type === 'progress') {
        cancel();
        cancel = giveUpAfter(
          this.#silenceMsMax + Math.min(message.writtenBytes / FLUSHED_BYTES_PER_MS, FLUSH_MS_MAX),
        );
        onProgress();
      } else if (message.isLast) last = message;
      else {
        this.#giveBack(helper);
        resolve(message);
      }
    };
    // After its last job, answer only once the helper has exited: its mounts exist until then.
    helper.onEnd = (reason) =>
      last ? resolve(last) : reject(this.#stopped ? stopping() : lost(subject, reason));
    helper.send(request);
    return promise.finally(() => cancel());
  }

  #take(): HelperProcess {
    // Reuse the newest helper, so that the others stay idle and exit.
    const [idle, cancel] = [...this.#idle].at(-1) ?? [];
    cancel?.();
    if (idle && this.#idle.delete(idle)) return idle;
    const helper = new HelperProcess(PROGRAM);
    this.#helpers.add(helper);
    void helper.ended.then(() => this.#end(helper));
    return helper;
  }

  #giveBack(helper: HelperProcess): void {
    if (!this.#helpers.has(helper)) return;
    this.#idle.set(
      helper,
      this.#clock.timer(IDLE_MS, () => this.#end(helper)),
    );
  }

  #abandon(helper: HelperProcess, subject: string): void {
    helper.onMessage = ignore;
    this.#end(helper);
    this.#stuck.add(subject);
    void helper.ended.then(() => this.#stuck.delete(subject));
  }

  #end(helper: HelperProcess): void {
    this.#idle.get(helper)?.();
    this.#idle.delete(helper);
    this.#helpers.delete(helper);
    helper.kill();
  }
}

function ignore(): void {
  // Another place handles the outcome.
}

class Silence extends ShoalError {
  constructor(subject: string, ms: number) {
    super(
      'DEADLINE_EXCEEDED',
      `${subject}: no response from the file system within ${Math.ceil(ms / 1000)} s: check that its server (NFS, CIFS, FUSE) runs and that this node can reach it`,
    );
  }
}

function resultOf(subject: string, { result, failure }: JobAnswer): unknown {
  if (failure === undefined) return result;
  if (failure.code !== undefined) throw new ShoalError(failure.code as FailureCode, failure.message);
  throw new ShoalError('INTERNAL', `${subject}: ${failure.message}`);
}

function lost(subject: string, reason: string): ShoalError {
  return new ShoalError('INTERNAL', `${subject}: the process for the file operation has ended: ${reason}`);
}
