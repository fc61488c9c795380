import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import type { Agent } from 'node:http';
import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  connect,
  constants,
  type IncomingHttpHeaders,
} from 'node:http2';
import { text } from 'node:stream/consumers';
import type { Site } from '#deploy/demo/site.ts';
import { EchoSocket } from '../https/echo-socket.ts';
import { ANSWER_MS_MAX, type Answer, ask, successful, trusting } from '../https/site.ts';
import { type Ask, type Client, KEPT_MS_MAX } from './port-clients.ts';

/* Clients of a route. None of them repeats a request that the proxy has accepted, and only WebSockets are closed by the client. */

/** One request in so many is a POST, which a proxy must not repeat. */
const POST_EVERY = 3;
/** One POST in so many is larger than the proxy's buffer. */
const LARGE_EVERY = 50;
const LARGE_BYTES = 100_000;

/** Returns the clients of one node. Few of them open a connection for each request, because a handshake costs ten requests. */
export function httpsClients(address: string, site: Site, onRepeat: () => void): Client[] {
  const session = keptSession(address, site);
  const several = (make: () => Client): Client[] => Array.from({ length: 8 }, make);
  return [
    { kind: 'https-new', ask: byHttp1(address, site.host, trusting(site.root)) },
    ...several(() => ({
      kind: 'https-kept',
      ask: byHttp1(address, site.host, trusting(site.root, { keepAlive: true })),
    })),
    ...several(() => ({ kind: 'http2', ask: byHttp2(session, site.host, onRepeat) })),
    { kind: 'websocket', ask: byWebSockets(address, site) },
  ];
}

/** Alternates between GET and POST, and checks each answer. */
function checked(send: (body?: string) => Promise<Answer>): Ask {
  let sent = 0;
  return async () => {
    const body = bodyOf(++sent);
    const answer = successful(await send(body));
    if (answer.body !== (body ?? 'answer\n')) throw new Error(`wrong body of ${answer.body.length} bytes`);
  };
}

function bodyOf(request: number): string | undefined {
  if (request % POST_EVERY !== 0) return undefined;
  return randomUUID().padEnd(request % (POST_EVERY * LARGE_EVERY) === 0 ? LARGE_BYTES : 0, '.');
}

function byHttp1(address: string, host: string, agent: Agent): Ask {
  return checked((body) => ask({ address, host, agent, ...(body !== undefined && { body }) }));
}

/** Returns the connection for the next stream. Node closes a connection after GOAWAY, when its streams have ended. */
function keptSession(address: string, { host, root }: Site): () => ClientHttp2Session {
  let session: ClientHttp2Session | undefined;
  return () => {
    // An error of the connection also ends its streams, which report it.
    if (session === undefined || session.closed || session.destroyed)
      session = connect(`https://${address}`, { ca: root, servername: host }).on('error', () => undefined);
    return session;
  };
}

/**
 * A stream that crosses the GOAWAY of a reload is refused before it is processed. Browsers send any refused stream again
 * (RFC 9113, section 8.7). Node leaves that to its caller.
 */
function byHttp2(session: () => ClientHttp2Session, host: string, onRepeat: () => void): Ask {
  return checked(async (body) => {
    const headers = { ':authority': host, ':method': body === undefined ? 'GET' : 'POST' };
    const stream = session().request(headers);
    try {
      return await answerOf(stream, body);
    } catch (error) {
      if (stream.rstCode !== constants.NGHTTP2_REFUSED_STREAM) throw error;
      onRepeat();
      return await answerOf(session().request(headers), body);
    }
  });
}

async function answerOf(stream: ClientHttp2Stream, body: string | undefined): Promise<Answer> {
  stream.setTimeout(ANSWER_MS_MAX, () => stream.destroy(new Error(`no answer within ${ANSWER_MS_MAX} ms`)));
  let headers: IncomingHttpHeaders = {};
  stream.once('response', (found) => (headers = found));
  if (body !== undefined) stream.end(body);
  const [answer] = await Promise.all([text(stream), once(stream, 'close')]);
  return { status: Number(headers[':status'] ?? 0), headers, body: answer };
}

function byWebSockets(address: string, { host, root }: Site): Ask {
  const agent = trusting(root);
  let socket: EchoSocket | undefined;
  let untilMs = 0;
  let sent = 0;
  return async () => {
    if (socket === undefined || performance.now() > untilMs) {
      socket?.[Symbol.dispose]();
      socket = new EchoSocket(address, host, agent);
      untilMs = performance.now() + KEPT_MS_MAX;
    }
    await socket.echo(`message ${++sent}`).catch((error: unknown) => {
      untilMs = 0;
      throw error;
    });
  };
}
