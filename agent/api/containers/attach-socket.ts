import type { Duplex } from 'node:stream';
import { messageOf } from '#proto/base/errors.ts';
import { answerPings } from '#proto/http/pings.ts';
import { type ApiRequest, boolQuery, type Reply, type UpgradeEvent } from '#proto/http/types.ts';
import type { Engine } from '../../core/open-engine.ts';
import { type AttachOptions, connectClient, readAttachOptions } from './container-streams.ts';

/** Maximum message size; clients split piped input into smaller messages. */
const MESSAGE_BYTES_MAX = 1024 * 1024;
/** WebSocket close code for an internal error. */
const INTERNAL_ERROR = 1011;
/** Since this API version a client can choose the streams; earlier ones always get all three. */
const CHOICE_SINCE_MINOR = 42;

/** Serves a container's streams over a WebSocket, which browsers use. stdout and stderr are combined. */
export function attachWebSocket(engine: Engine, request: ApiRequest): Promise<Reply> {
  const connection = request.upgrade('websocket');
  const wants = wanted(request);
  const container = engine.containers.find(request.ref);
  return serveWebSocket(connection, (open) => connectClient(engine, container, wants, open));
}

/** Accepts a WebSocket. `serve` gets a function that returns it as a stream; a failure of `serve` closes it with the reason. */
export async function serveWebSocket(
  connection: UpgradeEvent,
  serve: (open: () => Duplex) => void,
): Promise<Reply> {
  // Loaded on first use, because few daemons ever need it and it takes memory.
  const { createWebSocketStream, WebSocketServer } = await import('ws');
  const server = new WebSocketServer({
    noServer: true,
    autoPong: false,
    clientTracking: false,
    maxPayload: MESSAGE_BYTES_MAX,
  });
  server.handleUpgrade(...connection, (client) => {
    client.on('error', () => client.terminate());
    answerPings(client);
    try {
      serve(() => {
        const stream = createWebSocketStream(client);
        return stream.on('error', () => stream.destroy());
      });
    } catch (error) {
      client.close(INTERNAL_ERROR, messageOf(error));
    }
  });
  return { kind: 'hijacked' };
}

function wanted({ query, version }: ApiRequest): AttachOptions {
  const options = readAttachOptions(query, false);
  const hasChosen =
    version.minor >= CHOICE_SINCE_MINOR &&
    ['stdin', 'stdout', 'stderr'].some((name) => boolQuery(query, name));
  return hasChosen ? options : { ...options, stdin: true, stdout: true, stderr: true };
}
