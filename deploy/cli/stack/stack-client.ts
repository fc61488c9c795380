import type {
  DeploymentRequest,
  DeploymentStatusView,
  StackImagesView,
  StackPlanView,
} from '#manager/api/deployments/json.ts';
import { systemClock } from '#proto/base/clock.ts';
import { ApiError, type CallOpts, type EngineClient, isUnknownRoute } from '../engine-client.ts';
import { isRefusal, type RetryClock, withRetries } from './retry.ts';

/** A change was sent, and no answer tells whether the managers have stored it. */
export class UnknownOutcomeError extends Error {}

export interface WaitOpts {
  readonly signal?: AbortSignal;
  readonly onRetry?: (error: unknown) => void;
}

/** How long a request is repeated before anything was submitted: longer than an election. */
export const PLAN_PATIENCE_MS = 20_000;
/** How long it is repeated afterwards: longer than the restart of a machine. */
const OUTCOME_PATIENCE_MS = 180_000;
/** A daemon that takes longer for a status has stopped, or the connection is dead. It holds a request for up to 10 s. */
const READ_MS_MAX = 30_000;
/** Plans and submissions look up images in registries. */
const WRITE_MS_MAX = 120_000;

/** The routes of one stack. Requests are repeated while the daemon restarts or the managers elect a leader. */
export class StackClient {
  readonly name: string;
  readonly #client: Pick<EngineClient, 'call'>;
  readonly #clock: RetryClock;

  constructor(name: string, client: Pick<EngineClient, 'call'>, clock: RetryClock = systemClock) {
    if (name === '') throw new Error('an empty name was given: name a stack');
    this.name = name;
    this.#client = client;
    this.#clock = clock;
  }

  plan(body: DeploymentRequest): Promise<StackPlanView> {
    return this.ask('POST', 'plan', { body });
  }

  /** Returns the start of the names that the user may give to built images; empty if any name is allowed. */
  async imagePrefix(): Promise<string> {
    return (await this.ask<StackImagesView>('GET', 'images')).Prefix;
  }

  /** Sends a request that changes nothing, and repeats it if necessary. */
  ask<T>(method: string, path: string, opts: CallOpts = {}): Promise<T> {
    const request = (): Promise<T> => this.call(method, path, opts);
    return withRetries(request, { patienceMs: PLAN_PATIENCE_MS }, this.#clock);
  }

  /**
   * Sends a change that has an id, so that it takes effect once however often it arrives. Throws UnknownOutcomeError if it
   * may have been stored; after any other error it was not.
   */
  async submit<T>(path: string, opts: CallOpts, wait: WaitOpts = {}): Promise<T> {
    const failures: unknown[] = [];
    const request = (): Promise<T> =>
      this.call<T>('POST', path, { ...opts, ...wait }).catch((error: unknown) => {
        failures.push(error);
        throw error;
      });
    try {
      return await withRetries(request, { patienceMs: OUTCOME_PATIENCE_MS, ...wait }, this.#clock);
    } catch (error) {
      if (isRefusal(error) || failures.every(isUnsent)) throw error;
      throw new UnknownOutcomeError('no answer to a change', { cause: error });
    }
  }

  /** With `after`, the `Tag` of an earlier status, the daemon answers when the status has changed. */
  status(
    number: number | 'last',
    after: string | undefined,
    wait: WaitOpts = {},
  ): Promise<DeploymentStatusView> {
    const queries = after === undefined ? [] : [{ after }];
    // A repeated request asks for an answer at once, which shows that the daemon is back.
    const request = (): Promise<DeploymentStatusView> =>
      this.call('GET', `deployments/${number}`, { ...wait, query: queries.pop() ?? {} }, READ_MS_MAX);
    return withRetries(request, { patienceMs: OUTCOME_PATIENCE_MS, ...wait }, this.#clock);
  }

  /** Returns the last lines of the task that failed a deployment. */
  async log(number: number): Promise<readonly string[]> {
    return (await this.ask<{ readonly Lines: readonly string[] }>('GET', `deployments/${number}/log`)).Lines;
  }

  /** Sends a request once. `path` starts below the stack's. */
  async call<T>(method: string, path: string, opts: CallOpts = {}, msMax = WRITE_MS_MAX): Promise<T> {
    const late = AbortSignal.timeout(msMax);
    const signal = opts.signal ? AbortSignal.any([opts.signal, late]) : late;
    try {
      return await this.#client.call<T>(method, `/shoal/stacks/${encodeURIComponent(this.name)}/${path}`, {
        ...opts,
        signal,
      });
    } catch (error) {
      if (late.aborted)
        throw new Error(`The Shoal daemon gave no answer in ${msMax / 1_000} s.`, { cause: error });
      throw isUnknownRoute(error) ? tooOld() : error;
    }
  }
}

function isUnsent(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).syscall === 'connect';
}

export function tooOld(): ApiError {
  return new ApiError(
    501,
    'this command needs Shoal 0.4.0 or later on all managers; until then, use "docker stack deploy"',
  );
}
