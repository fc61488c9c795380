import { messageOf } from '#proto/base/errors.ts';
import type { HostCertificate, IssueFailure } from '#proto/types/ingress/certificate.ts';
import { isTrial } from '#proto/types/trial.ts';
import { type AcmeSettings, acmeSettingsOf } from '../../../orchestrator/certificates/acme-settings.ts';
import { withAdvice } from '../../../orchestrator/certificates/renewal.ts';
import {
  failureAfter,
  inputsOf,
  maybeCurrent,
  retryAtMsOf,
} from '../../../orchestrator/certificates/retries.ts';
import type { AcmeTransition, CertificatePlan } from '../../../orchestrator/certificates/transitions.ts';
import { isWildcard, wantedCertificates } from '../../../orchestrator/certificates/wanted.ts';
import type { StoreView } from '../../../store/view.ts';
import type { CertificatePatch } from '../rows.ts';
import { changeAcmeIssuer, changeCertificate } from '../rows.ts';
import { Accounts, openAnonymousClient } from './account.ts';
import type { AcmeClient } from './client.ts';
import { cleanUpRecord } from './dns-challenge.ts';
import type { AcmeError } from './errors.ts';
import { asAcmeError } from './errors.ts';
import type { AcmeJob, CertificateModules } from './job.ts';
import { obtainCertificate } from './order.ts';

/** Few enough for the authorities' limits on requests per second. Wildcards, which may wait for minutes, get half. */
const JOBS_MAX = 8;
/** The pause after a job whose outcome could not be stored. */
const UNSTORED_PAUSE_MS = 5_000;
/** The key of the job that concerns no host. */
const ACCOUNT = '';

interface Running {
  readonly isOutdated: (view: StoreView, acme: AcmeSettings) => boolean;
  readonly stop: AbortController;
  readonly ended: Promise<void>;
}

/** Runs the transitions that wait for the authority or the DNS hook: one at a time for a host, and a few hosts at once. */
export class AcmeJobs implements AsyncDisposable {
  readonly #modules: CertificateModules;
  readonly #onEnd: () => void;
  readonly #accounts = new Accounts();
  readonly #running = new Map<string, Running>();

  constructor(modules: CertificateModules, onEnd: () => void) {
    this.#modules = modules;
    this.#onEnd = onEnd;
  }

  /** Stops the jobs whose settings or routes have changed, and starts the due transitions for which there is room. */
  follow(view: StoreView, plan: CertificatePlan): void {
    if (isTrial(view.cluster)) return;
    const acme = acmeSettingsOf(view);
    for (const { isOutdated, stop } of this.#running.values()) if (isOutdated(view, acme)) stop.abort();
    if (plan.updatesAccount && this.#hasRoomFor(ACCOUNT))
      this.#start(ACCOUNT, view, (job) => attemptAccountUpdate(job, this.#accounts));
    for (const transition of plan.acme)
      if (this.#hasRoomFor(transition.host))
        this.#start(transition.host, view, (job) => this.#take(transition, job));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const running = [...this.#running.values()];
    for (const { stop } of running) stop.abort();
    await Promise.all(running.map(({ ended }) => ended));
  }

  #hasRoomFor(host: string): boolean {
    if (this.#running.size >= JOBS_MAX || this.#running.has(host)) return false;
    return !isWildcard(host) || [...this.#running.keys()].filter(isWildcard).length < JOBS_MAX / 2;
  }

  #take({ kind, host }: AcmeTransition, job: AcmeJob): Promise<void> {
    if (kind === 'order') return attemptOrder(job, this.#accounts, host);
    return kind === 'advice' ? askForAdvice(job, host) : cleanUpRecord(job, host);
  }

  #start(host: string, view: StoreView, work: (job: AcmeJob) => Promise<void>): void {
    const acme = acmeSettingsOf(view);
    const source = wantedCertificates(view).get(host)?.source;
    const stop = new AbortController();
    const ended = this.#run(host, work, { ...this.#modules, acme, signal: stop.signal });
    const isOutdated = (now: StoreView, { inputs }: AcmeSettings): boolean =>
      inputs !== acme.inputs || wantedCertificates(now).get(host)?.source !== source;
    this.#running.set(host, { isOutdated, stop, ended });
  }

  async #run(host: string, work: (job: AcmeJob) => Promise<void>, job: AcmeJob): Promise<void> {
    const { clock, log, signal } = job;
    await work(job).catch(async (err: unknown) => {
      if (!signal.aborted) log.warn('cannot store the state of a certificate, retrying', { host, err });
      await clock.sleep(UNSTORED_PAUSE_MS, signal).catch(() => undefined);
    });
    this.#running.delete(host);
    this.#onEnd();
  }
}

/* Asks the authority, and stores the outcome: after a failure, the reason and the time of the next attempt. */

async function attemptOrder(job: AcmeJob, accounts: Accounts, host: string): Promise<void> {
  const error = await attempt(job, () =>
    accounts.use(job, (session) => obtainCertificate(job, session, host)),
  );
  if (error === undefined) return;
  job.log.warn('cannot get a certificate', { host, reason: error.message });
  await changeCertificate(job.store, host, (row) => afterFailure(job, row, error));
}

/** Tells the authority the swarm's email address. */
async function attemptAccountUpdate(job: AcmeJob, accounts: Accounts): Promise<void> {
  const error = await attempt(job, () => accounts.use(job, () => Promise.resolve()));
  if (error?.isGeneral === false) throw error;
  if (error !== undefined) job.log.warn('cannot update the account', { reason: error.message });
}

/** Asks when a certificate should be renewed. Without an answer the planned time stays. */
async function askForAdvice(job: AcmeJob, host: string): Promise<void> {
  const { store, clock, random, log, signal } = job;
  const chain = store.view().certificates.get(host)?.issued?.chain ?? '';
  const ask = async (): ReturnType<AcmeClient['advice']> => (await openAnonymousClient(job)).advice(chain);
  const advice = await ask().catch((error: unknown) => {
    signal.throwIfAborted();
    log.info('got no advice on the renewal of a certificate', { host, reason: messageOf(error) });
    return undefined;
  });
  await changeCertificate(store, host, ({ issued }) =>
    issued?.chain === chain
      ? { issued: withAdvice(issued, advice, random.next(), Math.floor(clock.wallMs())) }
      : undefined,
  );
}

/** Returns the error of `work`, if any. Sets or clears the failure that concerns all hosts. */
async function attempt(job: AcmeJob, work: () => Promise<void>): Promise<AcmeError | undefined> {
  const error = await work().then(() => undefined, asAcmeError);
  job.signal.throwIfAborted();
  await changeAcmeIssuer(job.store, ({ failure }) => {
    const nowMs = job.clock.wallMs();
    const pausedUntilMs = retryAtMsOf(maybeCurrent(failure, job.acme), nowMs);
    // Attempts that ran together count as one, unless the authority has asked a later one to wait longer.
    if (pausedUntilMs > nowMs + (error?.isGeneral ? (error.retryAfterMs ?? 0) : 0)) return undefined;
    if (error?.isGeneral) return { failure: nextFailure(job, failure, error) };
    return failure && { failure: undefined };
  });
  return error;
}

/**
 * An order is continued later unless the authority has refused it. One without an address is kept only if the authority may
 * have placed it.
 */
function afterFailure(
  job: AcmeJob,
  { order, failure }: HostCertificate,
  error: AcmeError,
): CertificatePatch | undefined {
  const isOver =
    order?.url === undefined ? error.kind !== 'unavailable' : error.kind === 'refused' && !error.isGeneral;
  const ended = isOver && order !== undefined ? { order: undefined } : undefined;
  if (error.isGeneral) return ended;
  return { ...ended, failure: nextFailure(job, failure, error) };
}

function nextFailure(
  { acme, clock }: AcmeJob,
  before: IssueFailure | undefined,
  error: AcmeError,
): IssueFailure {
  return failureAfter(before, error, inputsOf(error.kind, acme), Math.floor(clock.wallMs()));
}
