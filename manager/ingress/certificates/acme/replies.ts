import { fieldOf, listIn, textIn } from '#proto/base/json.ts';
import { retryAfterMs } from '#proto/http/retry-after.ts';
import type { Advice } from '../../../orchestrator/certificates/renewal.ts';
import { AcmeError } from './errors.ts';

/* Reads the replies of an authority (RFC 8555, section 7.1). Any field may be missing or have another type. */

export interface Reply {
  readonly status: number;
  readonly headers: Readonly<Record<string, unknown>>;
  /** Parsed if it is JSON. */
  readonly data: unknown;
}

interface Problem {
  readonly type: string;
  readonly detail: string;
}

export interface Order {
  readonly url: string;
  readonly status: string;
  readonly hosts: readonly string[];
  /** Addresses, like the next two. */
  readonly authorizations: readonly string[];
  readonly finalize: string;
  readonly certificate: string;
  readonly problem: Problem | undefined;
  readonly retryAfterMs: number | undefined;
}

export interface Challenge {
  readonly url: string;
  readonly type: string;
  readonly status: string;
  readonly token: string;
  readonly problem: Problem | undefined;
}

export interface Authorization {
  readonly status: string;
  readonly challenges: readonly Challenge[];
}

/** Let's Encrypt's limits for a whole account are refilled within seconds, those for names within minutes or hours. */
const GENERAL_LIMIT_MS_MAX = 60_000;
/** The same request can succeed later. */
const PASSING_PROBLEMS: readonly string[] = ['badNonce', 'orderNotReady'];

export function textsIn(value: unknown, field: string): string[] {
  return listIn(value, field).filter((item) => typeof item === 'string');
}

export function orderOf(url: string, reply: Reply, nowMs: number): Order {
  const { data } = reply;
  const status = textIn(data, 'status');
  if (url === '' || status === '') throw new AcmeError('unavailable', "the CA's response is not an order");
  return {
    url,
    status,
    hosts: listIn(data, 'identifiers').map((identifier) => textIn(identifier, 'value')),
    authorizations: textsIn(data, 'authorizations'),
    finalize: textIn(data, 'finalize'),
    certificate: textIn(data, 'certificate'),
    problem: problemOf(fieldOf(data, 'error')),
    retryAfterMs: retryAfterMsOf(reply, nowMs),
  };
}

export function authorizationOf({ data }: Reply): Authorization {
  const challenges = listIn(data, 'challenges').map((challenge) => ({
    url: textIn(challenge, 'url'),
    type: textIn(challenge, 'type'),
    status: textIn(challenge, 'status'),
    token: textIn(challenge, 'token'),
    problem: problemOf(fieldOf(challenge, 'error')),
  }));
  return { status: textIn(data, 'status'), challenges };
}

/** Returns undefined unless the reply has a valid window (RFC 9773, section 4.2). */
export function adviceOf(reply: Reply, nowMs: number): Advice | undefined {
  const window = fieldOf(reply.data, 'suggestedWindow');
  const [startMs, endMs] = [Date.parse(textIn(window, 'start')), Date.parse(textIn(window, 'end'))];
  return startMs < endMs ? { startMs, endMs, retryAfterMs: retryAfterMsOf(reply, nowMs) } : undefined;
}

/** Returns the address of a list's next page; undefined on the last. */
export function nextPageOf({ headers }: Reply): string | undefined {
  return /<([^<>]+)>\s*;\s*rel="?next\b/.exec(textIn(headers, 'link'))?.[1];
}

/** Returns the error for a reply whose status is not one of success. */
export function errorOf(reply: Reply, nowMs: number): AcmeError {
  const { status, data } = reply;
  const { type: problem, detail } = problemOf(data) ?? { type: '', detail: `status ${status}` };
  const waitMs = retryAfterMsOf(reply, nowMs);
  if (status === 429 || problem === 'rateLimited') {
    const isGeneral = (waitMs ?? Infinity) <= GENERAL_LIMIT_MS_MAX;
    const details = { problem, retryAfterMs: waitMs ?? GENERAL_LIMIT_MS_MAX, isGeneral };
    return new AcmeError('limited', `a rate limit of the CA is reached: ${detail}`, details);
  }
  if (status >= 400 && status < 500 && !PASSING_PROBLEMS.includes(problem))
    return new AcmeError('refused', `the CA refuses: ${detail}`, { problem, retryAfterMs: waitMs });
  const kind = waitMs === undefined ? 'unavailable' : 'limited';
  const isGeneral = status > 500;
  return new AcmeError(kind, `the CA is not available: ${detail}`, {
    problem,
    retryAfterMs: waitMs,
    isGeneral,
  });
}

function problemOf(value: unknown): Problem | undefined {
  const type = textIn(value, 'type').split(':').at(-1) ?? '';
  const details = [value, ...listIn(value, 'subproblems')].map((each) => textIn(each, 'detail'));
  const detail = details.filter((text) => text !== '').join('; ') || type;
  return detail === '' ? undefined : { type, detail };
}

/** A time that has passed asks for no wait of its own. */
function retryAfterMsOf({ headers }: Reply, nowMs: number): number | undefined {
  return retryAfterMs(textIn(headers, 'retry-after'), nowMs) || undefined;
}
