import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { request } from 'node:https';
import { getCACertificates } from 'node:tls';

/** Discovery documents and key sets have a few kilobytes. */
const REPLY_BYTES_MAX = 512 * 1024;

/** What jose and openid-client pass to `fetch`. */
export interface FetchOpts {
  readonly method: string;
  readonly headers: Headers | Record<string, string>;
  readonly body?: unknown;
}

/**
 * Like `fetch`, which can neither trust a private authority nor limit the size of a reply. Speaks only HTTPS, and follows
 * no redirect. `ca`: PEM; undefined for the public authorities and those of this machine.
 */
export async function httpsFetch(
  url: string,
  { method, headers, body }: FetchOpts,
  { ca, signal }: { readonly ca: string | undefined; readonly signal: AbortSignal },
): Promise<Response> {
  const call = request(url, {
    method,
    headers: Object.fromEntries(new Headers(headers)),
    ca: ca ?? [...getCACertificates(), ...getCACertificates('system')],
    agent: false,
    signal,
  });
  // An error after the headers also ends the reading of the body.
  call.on('error', () => undefined).end(body instanceof URLSearchParams ? body.toString() : undefined);
  const [reply] = (await once(call, 'response')) as [IncomingMessage];
  const bytes = await boundedBody(reply);
  const fields = Object.entries(reply.headers).map(([name, value]): [string, string] => [
    name,
    String(value),
  ]);
  return new Response(bytes.length === 0 ? null : bytes, {
    status: reply.statusCode ?? 500,
    headers: fields,
  });
}

async function boundedBody(reply: AsyncIterable<Buffer>): Promise<Buffer<ArrayBuffer>> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of reply) {
    bytes += chunk.length;
    if (bytes > REPLY_BYTES_MAX) throw new Error(`the reply is larger than ${REPLY_BYTES_MAX} bytes`);
    chunks.push(chunk);
  }
  return Buffer.concat(chunks);
}
