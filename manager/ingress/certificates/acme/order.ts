import { messageOf } from '#proto/base/errors.ts';
import type { AcmeOrder, HostCertificate, Issued } from '#proto/types/ingress/certificate.ts';
import { newKey, readKeyedChain, refuseOtherHost } from '../../../control/certificates/pem.ts';
import { isFromDirectory } from '../../../orchestrator/certificates/transitions.ts';
import { isWildcard } from '../../../orchestrator/certificates/wanted.ts';
import { changeCertificate } from '../rows.ts';
import type { Session } from './account.ts';
import { presentRecord } from './dns-challenge.ts';
import { AcmeError, isRefusal, LEADS_ELSEWHERE } from './errors.ts';
import { checkName, waitForNodes } from './http-challenge.ts';
import type { AcmeJob } from './job.ts';
import type { Order } from './replies.ts';

/*
 * Carries one order from its start to the stored certificate. The key is stored before the order is placed, and the order's
 * address before anything else is done with it. Each further transition follows from the state that the authority reports. So a
 * new leader continues wherever the last one has ended.
 */

const POLL_FIRST_MS = 100;
const POLL_MS_MAX = 10_000;
/** Most authorities are done within these, whatever their Retry-After says. */
const QUICK_POLLS = 3;
const POLLS_MAX = 20;
const RETRY_AFTER_MS_MAX = 60_000;
/** An authority may ask for a day, although the challenge fails seconds later. */
const VALIDATION_WAIT_MS_MAX = 5 * 60_000;
/** The problems of an HTTP-01 challenge that has not reached a node. */
const UNREACHED: readonly string[] = ['dns', 'connection', 'unauthorized', 'incorrectResponse'];

interface Ordering extends AcmeJob, Session {
  readonly host: string;
}

/** Gets a certificate for the host and stores it. */
export async function obtainCertificate(job: AcmeJob, session: Session, host: string): Promise<void> {
  const { store, log } = job;
  const ordering = { ...job, ...session, host };
  const row = store.view().certificates.get(host);
  if (row === undefined) return;
  if (row.order !== undefined && row.order.accountUrl !== session.account.url)
    return await changeCertificate(store, host, () => ({ order: undefined }));
  const stored = row.order ?? { accountUrl: session.account.url, key: newKey() };
  const placed =
    stored.url === undefined ? await place(ordering, row, stored) : await session.client.order(stored.url);
  const ready = placed.status === 'pending' ? await authorize(ordering, placed) : placed;
  const finalized = ready.status === 'ready' ? await session.client.finalize(ready, host, stored.key) : ready;
  const done = await waitWhile(ordering, 'processing', finalized);
  if (done.status !== 'valid') throw await refusalOf(ordering, done);
  const issued = await download(ordering, done, stored.key);
  job.signal.throwIfAborted();
  await changeCertificate(store, host, () => ({
    issued,
    order: undefined,
    failure: undefined,
    isRenewalRequested: undefined,
  }));
  log.info('got a certificate', {
    host,
    issuer: issued.issuerName,
    until: new Date(issued.notAfterMs).toISOString(),
  });
}

async function place(ordering: Ordering, row: HostCertificate, stored: AcmeOrder): Promise<Order> {
  const { store, host } = ordering;
  if (row.order === undefined) await changeCertificate(store, host, () => ({ order: stored }));
  const order = (row.order && (await findLost(ordering))) ?? (await create(ordering, row));
  await changeCertificate(store, host, () => ({ order: { ...stored, url: order.url } }));
  return order;
}

/**
 * Returns the order that an earlier attempt has placed without storing its address. Let's Encrypt lists no orders, but answers
 * a repeated request with the pending one.
 */
async function findLost({ client, account, host }: Ordering): Promise<Order | undefined> {
  if (account.ordersUrl === undefined) return undefined;
  return await client.findOrder(account.ordersUrl, host).catch((error: unknown) => {
    if (isRefusal(error)) return undefined;
    throw error;
  });
}

/** The check of the name can be wrong, so it stops neither a renewal nor an order that a user has asked for. */
async function create(ordering: Ordering, { issued, isRenewalRequested }: HostCertificate): Promise<Order> {
  const { acme, client, host, thumbprint } = ordering;
  const replaced = isFromDirectory(issued, acme) ? issued : undefined;
  if (!isWildcard(host) && replaced === undefined && !isRenewalRequested) {
    await waitForNodes(ordering, host);
    await checkName(ordering, host, thumbprint);
  }
  return await client.createOrder(host, replaced?.chain);
}

/** An order for one name has one authorization. */
async function authorize(ordering: Ordering, order: Order): Promise<Order> {
  const { client, host, thumbprint } = ordering;
  const { status, challenges } = await client.authorization(order.authorizations[0] ?? '');
  const type = isWildcard(host) ? 'dns-01' : 'http-01';
  const challenge = challenges.find((each) => each.type === type);
  if (status === 'pending' && challenge === undefined)
    throw new AcmeError('refused', `the CA offers no challenge of the type ${type}`);
  // An authority may keep a failed challenge in the state `processing`, until it is answered again (RFC 8555, section 8.2).
  if (status === 'pending' && (challenge?.status === 'pending' || challenge?.problem !== undefined)) {
    if (isWildcard(host)) await presentRecord(ordering, host, `${challenge.token}.${thumbprint}`);
    else await waitForNodes(ordering, host);
    await client.respond(challenge);
  }
  return await waitWhile(ordering, 'pending', order).catch(async (error: unknown) => {
    throw (await maybeFailedChallenge(ordering, order)) ?? error;
  });
}

async function waitWhile({ client, clock, signal }: Ordering, status: string, first: Order): Promise<Order> {
  let order = first;
  for (let polls = 0; order.status === status; polls++) {
    const askedMs = polls < QUICK_POLLS ? 0 : (order.retryAfterMs ?? 0);
    if (polls === POLLS_MAX || askedMs > RETRY_AFTER_MS_MAX)
      throw new AcmeError('unavailable', `the CA has not finished the order: it is still ${status}`, {
        retryAfterMs: status === 'pending' ? Math.min(askedMs, VALIDATION_WAIT_MS_MAX) : askedMs,
      });
    await clock.sleep(Math.max(askedMs, Math.min(POLL_FIRST_MS * 2 ** polls, POLL_MS_MAX)), signal);
    order = await client.order(order.url);
  }
  return order;
}

/** The reason is usually in the failed challenge, not in the order. */
async function refusalOf(ordering: Ordering, order: Order): Promise<AcmeError> {
  const detail = order.problem?.detail ?? `the order is ${order.status}`;
  return (
    (await maybeFailedChallenge(ordering, order)) ?? new AcmeError('refused', `the CA refuses: ${detail}`)
  );
}

async function maybeFailedChallenge(
  { client, host }: Ordering,
  order: Order,
): Promise<AcmeError | undefined> {
  const authorization = await client.authorization(order.authorizations[0] ?? '').catch(() => undefined);
  const failed = authorization?.challenges.find(({ problem }) => problem !== undefined)?.problem;
  if (failed !== undefined && !isWildcard(host) && UNREACHED.includes(failed.type))
    return new AcmeError('refused', `${LEADS_ELSEWHERE}. The CA says: ${failed.detail}`);
  return failed && new AcmeError('refused', `the CA refuses: ${failed.detail}`);
}

async function download({ client, clock, acme, host }: Ordering, order: Order, key: string): Promise<Issued> {
  const chain = await client.chain(order);
  const obtainedAtMs = Math.floor(clock.wallMs());
  const advice = (await client.hasAdvice()) && { nextAdviceMs: obtainedAtMs };
  try {
    const read = readKeyedChain(chain, key);
    refuseOtherHost(read, host);
    if (read.fields.notAfterMs <= obtainedAtMs) throw new Error("it has expired by the leader's clock");
    return { source: 'acme', origin: acme.directory, obtainedAtMs, ...read.fields, ...advice };
  } catch (error) {
    throw new AcmeError('refused', `the CA's certificate cannot be used: ${messageOf(error)}`);
  }
}
