import test from 'ava';
import { adviceOf, authorizationOf, errorOf, orderOf } from '#manager/ingress/certificates/acme/replies.ts';
import { renewalMsOf, withAdvice } from '#manager/orchestrator/certificates/renewal.ts';
import { failureAfter, retryAtMsOf } from '#manager/orchestrator/certificates/retries.ts';
import type { Issued, IssueFailure } from '#proto/types/ingress/certificate.ts';
import fc from '#test/support/fast-check.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

function issuedFor(lifetimeMs: number): Issued {
  const texts = { origin: '', chain: '', key: '', issuerName: '' };
  return { source: 'acme', ...texts, notBeforeMs: 0, obtainedAtMs: 0, notAfterMs: lifetimeMs };
}

test('renewal: at two thirds of any lifetime', (t) => {
  t.deepEqual([90_000, 45 * DAY_MS].map(issuedFor).map(renewalMsOf), [60_000, 30 * DAY_MS]);
});

test('advice: its time stays while it fits the window, and is never at once or at the very end', (t) => {
  const advised = (issued: Issued, startDay: number, endDay: number, fraction: number): Issued =>
    withAdvice(issued, { startMs: startDay * DAY_MS, endMs: endDay * DAY_MS, retryAfterMs: 0 }, fraction, 0);
  const first = advised(issuedFor(90 * DAY_MS), 40, 42, 0.5);
  t.deepEqual([renewalMsOf(first), first.nextAdviceMs], [41 * DAY_MS, 60_000]);
  t.is(renewalMsOf(advised(first, 40, 42, 0)), 41 * DAY_MS);
  t.is(renewalMsOf(withAdvice(first, undefined, 0, 0)), 41 * DAY_MS);
  t.is(renewalMsOf(advised(first, -2, -1, 0)), 60_000);
  t.is(renewalMsOf(advised(first, 100, 101, 0)), 81 * DAY_MS);
});

test('retries: a refused name is tried four times in the first hour, and four times a day in the end', (t) => {
  const times: number[] = [];
  let failure: IssueFailure | undefined;
  for (let nowMs = 0; nowMs < 3 * DAY_MS; nowMs = failure.retryAtMs) {
    times.push(nowMs);
    failure = failureAfter(failure, { kind: 'refused', message: '' }, '', nowMs);
  }
  t.is(times.filter((atMs) => atMs < HOUR_MS).length, 4);
  t.is(times.filter((atMs) => atMs >= 2 * DAY_MS).length, 4);
});

test('retries: a failure that was dated by a clock far ahead delays nothing', (t) => {
  t.is(retryAtMsOf(failureAfter(undefined, { kind: 'refused', message: '' }, '', 400 * DAY_MS), DAY_MS), 0);
});

test('Retry-After: seconds and dates are read; a short limit and a busy authority pause all hosts', (t) => {
  const failed = (status: number, after: string): unknown[] => {
    const { kind, retryAfterMs, isGeneral } = errorOf(
      { status, headers: { 'retry-after': after }, data: '' },
      0,
    );
    return [kind, retryAfterMs, isGeneral];
  };
  t.deepEqual(failed(429, '36'), ['limited', 36_000, true]);
  t.deepEqual(failed(429, 'Thu, 01 Jan 1970 02:00:00 GMT'), ['limited', 2 * HOUR_MS, false]);
  t.deepEqual(failed(429, 'soon'), ['limited', 60_000, false]);
  t.deepEqual(failed(503, '600'), ['limited', 600_000, true]);
  t.deepEqual(failed(500, ''), ['unavailable', undefined, false]);
});

test('replies: any value in any field is read, and gives a failure that can be stored', async (t) => {
  const names = ['type', 'detail', 'subproblems', 'error', 'challenges', 'identifiers', 'suggestedWindow'];
  const data = fc.dictionary(fc.constantFrom(...names), fc.jsonValue({ maxDepth: 2 }));
  const after = fc.oneof(fc.string(), fc.bigInt({ min: 0n }).map(String));
  const isRead = (fields: object, retryAfter: string): boolean => {
    const reply = {
      status: 429,
      headers: { 'retry-after': retryAfter },
      data: { ...fields, status: 'pending' },
    };
    for (const read of [authorizationOf, adviceOf]) read(reply, 0);
    orderOf('url', reply, 0);
    return Number.isSafeInteger(failureAfter(undefined, errorOf(reply, 0), '', 0).retryAtMs);
  };
  await t.notThrowsAsync(fc.assert(fc.property(data, after, isRead)));
});
