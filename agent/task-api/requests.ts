import { once } from 'node:events';
import { type IncomingHttpHeaders, type IncomingMessage, request, type ServerResponse } from 'node:http';
import type { Duplex } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { ShoalError } from '#proto/base/errors.ts';
import { type Api, failureReply } from '#proto/http/dispatch.ts';
import { findRoute, type Route } from '#proto/http/router.ts';
import type { ConnectionOpts } from '#proto/http/server.ts';
import { splitVersion } from '#proto/http/version.ts';
import { writeReply } from '#proto/http/write-reply.ts';
import { REFUSED_TO_TASKS } from '#proto/types/access/task-socket.ts';

/* A task's own node answers for its containers, volumes and events. A manager answers for the cluster. */

/** Routes that every node has, but whose answers need the managers' state. */
const FOR_MANAGERS = /^\w+ \/(networks|distribution|auth)\b/;
/** Open requests of one socket. All sockets of a node share the calls of one connection to a manager. */
const RELAYED_MAX = 64;

/** Passes the requests of one socket that concern the cluster to a manager. */
export class RequestRelay {
  readonly #connect: () => Promise<Duplex>;
  #open = 0;

  constructor(connect: () => Promise<Duplex>) {
    this.#connect = connect;
  }

  /** Returns the socket's API, given that of the node. */
  apiOf({ lazyRoutes: _ofCluster, ...api }: Api): Omit<ConnectionOpts, 'caller'> {
    const routes = api.routes.filter(({ line }) => !FOR_MANAGERS.test(line)).map(maybeRefused);
    return {
      ...api,
      routes,
      intercept: (incoming, response) =>
        isAmong(routes, incoming) ? undefined : this.#relay(incoming, response),
    };
  }

  async #relay(incoming: IncomingMessage, response: ServerResponse): Promise<void> {
    this.#open += 1;
    try {
      if (this.#open > RELAYED_MAX)
        throw new ShoalError(
          'TOO_MANY_REQUESTS',
          `the socket of a task has at most ${RELAYED_MAX} open requests about the cluster: close some`,
        );
      await passOn(incoming, response, await this.#connect());
    } catch (error) {
      await refuse(response, error);
    } finally {
      this.#open -= 1;
    }
  }
}

function isAmong(routes: readonly Route[], { method, url = '/' }: IncomingMessage): boolean {
  const [pathname = '/'] = url.split('?', 1);
  try {
    return findRoute(routes, `${method} ${splitVersion(pathname).path}`) !== undefined;
  } catch {
    // The node itself refuses an unsupported API version.
    return true;
  }
}

function maybeRefused(route: Route): Route {
  if (!REFUSED_TO_TASKS.includes(route.action)) return route;
  const handle = (): never => {
    throw new ShoalError('NOT_IMPLEMENTED', `${route.line} is not supported on the socket of a task`);
  };
  return { ...route, handle };
}

async function passOn(
  incoming: IncomingMessage,
  response: ServerResponse,
  connection: Duplex,
): Promise<void> {
  // A response that waits behind another one gets no event when the client leaves.
  const close = (): void => void connection.destroy();
  incoming.socket.once('close', close);
  try {
    if (incoming.socket.destroyed) return;
    const { method, url: path, headers } = incoming;
    const outgoing = request({
      method,
      path,
      headers: endToEnd(headers),
      createConnection: () => connection,
    });
    // After the response has begun, that reports a failure, too.
    outgoing.on('error', close);
    incoming.pipe(outgoing);
    const [reply] = (await once(outgoing, 'response')) as [IncomingMessage];
    response.writeHead(reply.statusCode ?? 500, endToEnd(reply.headers)).flushHeaders();
    await pipeline(reply, response);
  } finally {
    incoming.socket.off('close', close);
    close();
    // The manager may have answered before it had the whole body.
    incoming.unpipe().resume();
  }
}

/** Removes the headers that concern only one connection (RFC 9110, section 7.6.1). */
function endToEnd(headers: IncomingHttpHeaders): IncomingHttpHeaders {
  const { connection: _connection, 'keep-alive': _keepAlive, upgrade: _upgrade, ...others } = headers;
  return others;
}

/** Answers with a failure, and closes the connection, so that the next request begins anew. */
export async function refuse(response: ServerResponse, error: unknown): Promise<void> {
  if (response.headersSent) return void response.destroy();
  response.shouldKeepAlive = false;
  await writeReply(response, failureReply(error));
}
