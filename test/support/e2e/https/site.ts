import { type Agent, type IncomingHttpHeaders, type IncomingMessage, request } from 'node:http';
import { Agent as HttpsAgent } from 'node:https';
import { text } from 'node:stream/consumers';
import { createSecureContext, type TLSSocket } from 'node:tls';
import type { Site } from '#deploy/demo/site.ts';

/** Longer than any lost TCP packet is repeated, and than a request is held. */
export const ANSWER_MS_MAX = 45_000;

export interface Question {
  /** The address of a node. No name is looked up. */
  readonly address: string;
  readonly host: string;
  /** Decides between HTTPS and HTTP, and whether connections are kept. */
  readonly agent: Agent;
  readonly port?: number;
  readonly path?: string;
  /** With a body, the request is a POST. */
  readonly body?: string;
  /** The last byte of the body is sent after this time, so that the request stays open in the task. */
  readonly pauseMs?: number;
}

export interface Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
  /** The serial number of the certificate, for the first request of a TLS connection. */
  readonly serial?: string;
}

/** Returns an agent that trusts only this root. Each of its connections begins with a full handshake. */
export function trusting(root: string, { keepAlive = false } = {}): Agent {
  return new HttpsAgent({
    secureContext: createSecureContext({ ca: root }),
    maxCachedSessions: 0,
    keepAlive,
    // Node opens a spare connection at times. By default, it would rest until the proxy closes it, which can cross a request.
    scheduling: 'fifo',
  });
}

/** Sends one request by HTTP/1.1, and never repeats it. */
export async function ask({ address, host, agent, port, path, body, pauseMs }: Question): Promise<Answer> {
  const method = body === undefined ? 'GET' : 'POST';
  const protocol = agent instanceof HttpsAgent ? 'https:' : 'http:';
  const target = { protocol, host: address, port, path, method, headers: { host } };
  const call = request({ ...target, agent, timeout: ANSWER_MS_MAX });
  call.on('timeout', () => call.destroy(new Error(`no answer within ${ANSWER_MS_MAX} ms`)));
  const response = await new Promise<IncomingMessage>((resolve, reject) => {
    call.on('response', resolve).on('error', (error) => {
      error.message += ` (${method} of ${body?.length ?? 0} bytes, ${call.reusedSocket ? 'kept' : 'new'} connection)`;
      reject(error);
    });
    if (body === undefined || pauseMs === undefined) return void call.end(body);
    call.write(body.slice(0, -1));
    setTimeout(() => call.end(body.slice(-1)), pauseMs);
  });
  const isHandshake = protocol === 'https:' && !call.reusedSocket;
  const serial = isHandshake && (response.socket as TLSSocket).getPeerX509Certificate()?.serialNumber;
  const { statusCode: status = 0, headers } = response;
  return { status, headers, body: await text(response), ...(serial && { serial }) };
}

/** Returns the answer if its status is 200, else throws. */
export function successful(answer: Answer): Answer {
  if (answer.status === 200) return answer;
  throw new Error(`status ${answer.status}: ${JSON.stringify(answer.body.slice(0, 100))}`);
}

/** Asks a node for the site's first page by a new HTTPS connection. Throws unless certificate and status are good. */
export async function visit(address: string, { host, root }: Site): Promise<Answer> {
  return successful(await ask({ address, host, agent: trusting(root) }));
}
