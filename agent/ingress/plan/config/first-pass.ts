import { found } from './syntax.ts';

/* Rules that run once for a request, although it may enter its backend twice (./second-pass.ts). */

const IS_FIRST_PASS = `!${found('var(txn.admitted)')}`;

export function onRequest(action: string, ...conditions: readonly string[]): string {
  return ['http-request', action, 'if', ...conditions, IS_FIRST_PASS].join(' ');
}

/** Unlike `http-response`, this also applies to the answers of HAProxy itself. */
export function onResponse(action: string, ...conditions: readonly string[]): string {
  return ['http-after-response', action, 'if', ...conditions, IS_FIRST_PASS].join(' ');
}
