import type { ServerResponse } from 'node:http';
import { drained } from '../base/wake.ts';
import type { CompleteReply, Reply } from './types.ts';

export interface EncodedReply {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: Buffer;
}

export function encodedReply(reply: CompleteReply): EncodedReply {
  const { status, headers = {} } = reply;
  if (reply.kind === 'empty') return { status, headers, body: Buffer.alloc(0) };
  const [type, body] =
    reply.kind === 'json'
      ? ['application/json', Buffer.from(`${JSON.stringify(reply.body)}\n`)]
      : [reply.contentType, Buffer.from(reply.body.buffer, reply.body.byteOffset, reply.body.length)];
  return { status, headers: { 'content-type': type, ...headers }, body };
}

/** Sends a reply. Resolves when all data is passed to the kernel or the client has disconnected. */
export async function writeReply(
  response: ServerResponse,
  reply: Exclude<Reply, { kind: 'hijacked' }>,
): Promise<void> {
  if (reply.kind === 'stream') {
    response.writeHead(reply.status, { 'content-type': reply.contentType, ...reply.headers });
    response.flushHeaders();
    return pour(response, reply.body);
  }
  const { status, headers, body } = encodedReply(reply);
  response.writeHead(
    status,
    reply.kind === 'empty' ? headers : { 'content-length': body.length, ...headers },
  );
  response.end(body);
}

/**
 * Streams the body at the client's speed. If the body fails, closes the connection: HTTP has no other way to report it.
 */
async function pour(response: ServerResponse, body: AsyncIterable<Uint8Array | string>): Promise<void> {
  try {
    for await (const chunk of body) {
      if (response.destroyed) return;
      if (!response.write(chunk)) await drained(response);
    }
    response.end();
  } catch (error) {
    response.destroy(error instanceof Error ? error : new Error(String(error)));
    throw error;
  }
}
