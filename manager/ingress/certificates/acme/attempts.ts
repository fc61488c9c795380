import { messageOf } from '#proto/base/errors.ts';
import type { HostCertificate, IssueFailure } from '#proto/types/ingress/certificate.ts';
import { withAdvice } from '../../../orchestrator/certificates/renewal.ts';
import {
  failureAfter,
  inputsOf,
  maybeCurrent,
  retryAtMsOf,
} from '../../../orchestrator/certificates/retries.ts';
import { type CertificatePatch, changeAcmeIssuer, changeCertificate } from '../rows.ts';
import { type Accounts, openAnonymousClient } from './account.ts';
import type { AcmeClient } from './client.ts';
import { type AcmeError, asAcmeError } from './errors.ts';
import type { AcmeJob } from './job.ts';
import { obtainCertificate } from './order.ts';

/* Asks the authority, and stores the outcome: after a failure, the reason and the time of the next attempt. */

export async function attemptOrder(job: AcmeJob, accounts: Accounts, host: string): Promise<void> {
  const error = await attempt(job, () =>
    accounts.use(job, (session) => obtainCertificate(job, session, host)),
  );
  if (error === undefined) return;
  job.log.warn('cannot get a certificate', { host, reason: error.message });
  await changeCertificate(job.store, host, (row) => afterFailure(job, row, error));
}

/** Tells the authority the swarm's email address. */
export async function attemptAccountUpdate(job: AcmeJob, accounts: Accounts): Promise<void> {
  const error = await attempt(job, () => accounts.use(job, () => Promise.resolve()));
  if (error?.isGeneral === false) throw error;
  if (error !== undefined) job.log.warn('cannot update the account', { reason: error.message });
}

/** Asks when a certificate should be renewed. Without an answer the planned time stays. */
export async function askForAdvice(job: AcmeJob, host: string): Promise<void> {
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
