import type { OutgoingRequest, SendHttp } from '#proto/http/outgoing/send.ts';

/** Discovery documents and key sets have a few kilobytes. */
const REPLY_BYTES_MAX = 512 * 1024;

/** What jose and openid-client pass to `fetch`. */
export interface FetchOpts {
  readonly method: string;
  readonly headers: Headers | Record<string, string>;
  readonly body?: unknown;
}

/** Like `fetch`, which can neither trust a private authority nor limit the size of a reply. Speaks only HTTPS. */
export async function httpsFetch(
  sendHttp: SendHttp,
  url: string,
  { method, headers, body }: FetchOpts,
  limits: Pick<OutgoingRequest, 'roots' | 'msMax'>,
): Promise<Response> {
  if (!url.startsWith('https:')) throw new Error(`expected an address with https, found ${url}`);
  const reply = await sendHttp({
    ...{ method, url, bytesMax: REPLY_BYTES_MAX, ...limits },
    headers: Object.fromEntries(new Headers(headers)),
    body: body instanceof URLSearchParams ? body.toString() : undefined,
  });
  const fields = Object.entries(reply.headers).map(([name, value]): [string, string] => [
    name,
    String(value),
  ]);
  return new Response(reply.body.length === 0 ? null : reply.body, { status: reply.status, headers: fields });
}
