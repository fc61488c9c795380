import type { Transport } from '#proto/api/client.ts';
import {
  type ArgList,
  type Args,
  callApi,
  type Line,
  type ReplyOf,
  type SendOpts,
} from '#proto/api/client.ts';
import type { DeploymentRequest, DeploymentStatusView, StackPlanView } from '#proto/api/stacks.ts';
import { systemClock } from '#proto/base/clock.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { isRefusal, type RetryClock, withRetries } from '../progress/retry.ts';

/** A change was sent, and no answer tells whether the managers have stored it. */
export class UnknownOutcomeError extends Error {}

export interface WaitOpts {
  readonly signal?: AbortSignal;
  readonly onRetry?: (error: unknown) => void;
}

type StackLine = Extract<Line, `${string} /shoal/stacks/{name}${string}`>;
type StackArgs<Of extends Line> = Omit<Args<Of>, 'name' | 'signal'> & Pick<SendOpts, 'signal'>;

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
  readonly #client: Transport;
  readonly #clock: RetryClock;

  constructor(name: string, client: Transport, clock: RetryClock = systemClock) {
    if (name === '') throw invalid('an empty name was given: name a stack');
    this.name = name;
    this.#client = client;
    this.#clock = clock;
  }

  plan(body: DeploymentRequest): Promise<StackPlanView> {
    return this.ask('POST /shoal/stacks/{name}/plan', { body });
  }

  /** Returns the start of the names that the user may give to built images; empty if any name is allowed. */
  async imagePrefix(): Promise<string> {
    return (await this.ask('GET /shoal/stacks/{name}/images', {})).Prefix;
  }

  /** Sends a request that changes nothing, and repeats it if necessary. */
  ask<Of extends StackLine>(line: Of, args: StackArgs<Of>): Promise<ReplyOf<Of>> {
    return withRetries(() => this.send(line, args), { patienceMs: PLAN_PATIENCE_MS }, this.#clock);
  }

  /**
   * Sends a change that has an id, so that it takes effect once however often it arrives. Throws UnknownOutcomeError if it
   * may have been stored; after any other error it was not.
   */
  async submit<Of extends StackLine>(
    line: Of,
    args: StackArgs<Of>,
    wait: WaitOpts = {},
  ): Promise<ReplyOf<Of>> {
    const failures: unknown[] = [];
    const request = (): Promise<ReplyOf<Of>> =>
      this.send(line, { ...args, ...wait }).catch((error: unknown) => {
        failures.push(error);
        throw error;
      });
    try {
      return await withRetries(request, { patienceMs: OUTCOME_PATIENCE_MS, ...wait }, this.#clock);
    } catch (error) {
      if (isRefusal(error) || failures.every(isUnsent)) throw error;
      throw new UnknownOutcomeError('no response to a change', { cause: error });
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
      this.send(
        'GET /shoal/stacks/{name}/deployments/{number}',
        { ...wait, number, query: queries.pop() ?? {} },
        READ_MS_MAX,
      );
    return withRetries(request, { patienceMs: OUTCOME_PATIENCE_MS, ...wait }, this.#clock);
  }

  /** Returns the last lines of the task that failed a deployment. */
  async log(number: number): Promise<readonly string[]> {
    return (await this.ask('GET /shoal/stacks/{name}/deployments/{number}/log', { number })).Lines;
  }

  /** Sends a request once. */
  async send<Of extends StackLine>(
    line: Of,
    args: StackArgs<Of>,
    msMax = WRITE_MS_MAX,
  ): Promise<ReplyOf<Of>> {
    const late = AbortSignal.timeout(msMax);
    const signal = AbortSignal.any([late, args.signal ?? []].flat());
    try {
      return await callApi(
        this.#client,
        line,
        ...([{ ...args, name: this.name, signal }] as unknown as ArgList<Of>),
      );
    } catch (error) {
      if (late.aborted)
        throw new ShoalError(
          'DEADLINE_EXCEEDED',
          `The Shoal daemon gave no response in ${msMax / 1_000} s.`,
          {
            cause: error,
          },
        );
      throw error;
    }
  }
}

function isUnsent(error: unknown): boolean {
  return (error as NodeJS.ErrnoException).syscall === 'connect';
}
