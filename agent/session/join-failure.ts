import { codeOf, messageOf, ShoalError } from '#proto/base/errors.ts';
import { transportFailureOf } from '#proto/rpc/status.ts';

const NO_MANAGER = /wrong version number|packet length too long|ECONNRESET|socket disconnected/;

/** Rewrites a connection error of a join: instead of the failed RPC, it names the manager's address and a remedy. */
export function joinFailure(addr: string, error: unknown): unknown {
  const code = codeOf(error);
  if (code !== 'UNAVAILABLE' && code !== 'DEADLINE_EXCEEDED') return error;
  const failure = transportFailureOf(error);
  // The error of a manager that answered is clear already.
  if (failure === undefined) return error;
  const cause = NO_MANAGER.test(messageOf(error)) ? 'what listens there is no swarm manager' : failure.cause;
  return new ShoalError(
    code,
    `could not reach a manager at ${addr}: ${cause}. "docker swarm join-token worker" on a manager shows its address; ` +
      'its port must be open to this machine',
    { cause: error },
  );
}
