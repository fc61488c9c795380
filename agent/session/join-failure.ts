import { codeOf, messageOf, ShoalError } from '#proto/base/errors.ts';

/** Explanations for administrators, by a part of the transport's error message. */
const CAUSES: readonly (readonly [RegExp, string])[] = [
  [/ECONNREFUSED/, 'nothing listens there'],
  [/Name resolution failed|ENOTFOUND|EAI_AGAIN/, 'the host name is not known'],
  [/EHOSTUNREACH|ENETUNREACH/, 'there is no route to it'],
  [
    /wrong version number|packet length too long|ECONNRESET|socket disconnected/,
    'what listens there is no swarm manager',
  ],
  [/ETIMEDOUT|DEADLINE|deadline/i, 'it does not answer'],
];

/** Rewrites a connection error of a join: instead of the failed RPC, it names the manager's address and a remedy. */
export function joinFailure(addr: string, error: unknown): unknown {
  const code = codeOf(error);
  if (code !== 'UNAVAILABLE' && code !== 'DEADLINE_EXCEEDED') return error;
  const text = messageOf(error);
  // The error of a manager that answered is clear already.
  if (!text.startsWith('/')) return error;
  const cause = CAUSES.find(([pattern]) => pattern.test(text))?.[1] ?? text.replace(/^\S+ at \S+: /, '');
  return new ShoalError(
    code,
    `could not reach a manager at ${addr}: ${cause}. "docker swarm join-token worker" on a manager shows its address; ` +
      'its port must be open to this machine',
    { cause: error },
  );
}
