import type { Exchange } from '../access/methods.ts';

/** Sends one step of a login to the cluster. */
export type LoginCall = <T>(step: 'ci' | `sso/${'start' | 'code' | 'device'}`, body: object) => Promise<T>;

export function loginCall({ client, publicKey, opts }: Exchange): LoginCall {
  const key = { PublicKey: publicKey, Project: opts.project };
  // Managers end a connection without a credential after a while, which could be in the middle of a later step.
  const headers = { connection: 'close' };
  return (step, body) =>
    client.call('POST', `/shoal/access/login/${step}`, { body: { ...key, ...body }, headers });
}
