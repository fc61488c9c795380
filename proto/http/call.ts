import { buffer } from 'node:stream/consumers';
import { ShoalError } from '../base/errors.ts';
import { type Api, dispatch, failureReply } from './dispatch.ts';
import type { RawRequest, Reply } from './types.ts';
import { type EncodedReply, encodedReply } from './write-reply.ts';

/**
 * An API request that is dispatched in-process, without an HTTP connection: forwarded by another manager, simulated for
 * a dry run, or made by this daemon.
 */
export interface Call
  extends Pick<RawRequest, 'method' | 'target' | 'headers' | 'caller' | 'forwardedBy' | 'note'> {
  readonly body: Uint8Array;
}

/** Handles a call. Returns the whole reply; failures become error replies. */
export function answerCall(api: Api, call: Call, signal: AbortSignal): Promise<EncodedReply> {
  return dispatchCall(api, call, signal).catch((error: unknown) => collected(failureReply(error)));
}

/** Handles a call. Returns the whole reply, or throws the handler's failure. */
export async function dispatchCall(api: Api, call: Call, signal: AbortSignal): Promise<EncodedReply> {
  const raw = { ...call, body: streamOf(call.body), signal, hijack: noConnection, upgrade: noConnection };
  return collected(await dispatch(api, raw));
}

export async function* streamOf(body: Uint8Array): AsyncGenerator<Uint8Array> {
  yield body;
}

function noConnection(): never {
  throw new ShoalError(
    'NOT_IMPLEMENTED',
    'this request needs a connection of its own: send it to the node itself',
  );
}

async function collected(reply: Reply): Promise<EncodedReply> {
  if (reply.kind === 'hijacked') return noConnection();
  if (reply.kind !== 'stream') return encodedReply(reply);
  return encodedReply({ ...reply, kind: 'bytes', body: await buffer(reply.body) });
}
