import { type AcmeSettings, acmeSettingsOf } from '../../../orchestrator/certificates/acme-settings.ts';
import type { AcmeStep, CertificatePlan } from '../../../orchestrator/certificates/steps.ts';
import { isWildcard, wantedCertificates } from '../../../orchestrator/certificates/wanted.ts';
import type { StoreView } from '../../../store/view.ts';
import { Accounts } from './account.ts';
import { askForAdvice, attemptAccountUpdate, attemptOrder } from './attempts.ts';
import { cleanUpRecord } from './dns-challenge.ts';
import type { AcmeJob, CertificateModules } from './job.ts';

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

/** Runs the steps that wait for the authority or the DNS hook: one at a time for a host, and a few hosts at once. */
export class AcmeJobs implements AsyncDisposable {
  readonly #modules: CertificateModules;
  readonly #onEnd: () => void;
  readonly #accounts = new Accounts();
  readonly #running = new Map<string, Running>();

  constructor(modules: CertificateModules, onEnd: () => void) {
    this.#modules = modules;
    this.#onEnd = onEnd;
  }

  /** Stops the jobs whose settings or routes have changed, and starts the due steps for which there is room. */
  follow(view: StoreView, plan: CertificatePlan): void {
    const acme = acmeSettingsOf(view);
    for (const { isOutdated, stop } of this.#running.values()) if (isOutdated(view, acme)) stop.abort();
    if (plan.updatesAccount && this.#hasRoomFor(ACCOUNT))
      this.#start(ACCOUNT, view, (job) => attemptAccountUpdate(job, this.#accounts));
    for (const step of plan.acme)
      if (this.#hasRoomFor(step.host)) this.#start(step.host, view, (job) => this.#take(step, job));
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

  #take({ kind, host }: AcmeStep, job: AcmeJob): Promise<void> {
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
