import { type OutgoingHttpHeaders, request } from 'node:http';
import { type IncomingHttpHeaders, performServerHandshake, type ServerHttp2Stream } from 'node:http2';
import { Duplex } from 'node:stream';
import { PACKET } from '#agent/buildkit/files/packets.ts';
import {
  CHECK_AGENT,
  FETCH_FILES,
  FORWARD_AGENT,
  GET_SECRET,
} from '#agent/buildkit/session/session-methods.ts';
import type { BuildInput } from '#proto/rpc/h2/buildkit-codec.ts';
import { CallbackClient } from '#proto/rpc/h2/client.ts';
import { readBatches, readRequest, writeMessage } from '#proto/rpc/h2/messages.ts';

/** A file as a build client lists it, with its content. */
export interface PeerFile extends Omit<BuildInput<'Stat'>, 'path' | 'linkname'> {
  readonly path: string;
  readonly linkname?: string;
  readonly content?: string | Buffer;
}

/** The files of every folder, or a function that returns them for the headers of a request. */
type PeerFiles = readonly PeerFile[] | ((headers: IncomingHttpHeaders) => readonly PeerFile[]);

export interface SessionOpts {
  /** Sessions with one key offer versions of one context. */
  readonly sharedKey?: string;
  readonly secrets?: Readonly<Record<string, string>> | undefined;
  /** Ids of SSH agents. They accept no connections. */
  readonly ssh?: readonly string[] | undefined;
}

const GRPC = { ok: '0', notFound: '5' } as const;

/** Opens a connection of BuildKit's API: `/session` or `/grpc`. */
export function upgradedSocket(
  socketPath: string,
  path: string,
  more: OutgoingHttpHeaders = {},
): Promise<Duplex> {
  const headers = { Connection: 'Upgrade', Upgrade: 'h2c', ...more };
  return new Promise((resolve, reject) => {
    const opened = request({ socketPath, method: 'POST', path, headers });
    opened.on('upgrade', (_response, socket, early) => {
      if (early.length > 0) socket.unshift(early);
      resolve(socket);
    });
    opened.on('error', reject).end();
  });
}

/** Opens a session as dockerode does, whose request lists no methods and has an empty chunked body. */
export async function openChunkedSession(
  socketPath: string,
  id: string,
  files: PeerFiles,
  opts: SessionOpts = {},
): Promise<Disposable> {
  const headers = { 'x-docker-expose-session-uuid': id, 'Transfer-Encoding': 'chunked' };
  return serveOn(await upgradedSocket(socketPath, '/session', headers), files, opts);
}

/** Opens a session like a build client. */
export async function openSession(
  socketPath: string,
  id: string,
  files: PeerFiles,
  opts: SessionOpts = {},
): Promise<Disposable> {
  return serveOn(await upgradedSocket(socketPath, '/session', sessionHeaders(id, opts)), files, opts);
}

/** Like `openSession`, but within the messages of the gRPC call Control.Session. */
export async function openSessionByCall(
  socketPath: string,
  id: string,
  files: readonly PeerFile[],
): Promise<Disposable> {
  const client = new CallbackClient({ socket: await upgradedSocket(socketPath, '/grpc') });
  const called = { path: '/moby.buildkit.v1.Control/Session', request: 'Bytes', response: 'Bytes' } as const;
  const exchange = client.open(called, { metadata: sessionHeaders(id, {}) });
  const socket = new Duplex({
    read: () => undefined,
    write: (data: Buffer, _encoding, done) => void exchange.send({ data }).then(() => done(), done),
  });
  const receive = async (): Promise<void> => {
    for await (const { data } of exchange.received) socket.push(data);
  };
  receive().catch(() => socket.destroy());
  const stack = new DisposableStack();
  stack.use(client);
  stack.use(serveOn(socket, files, {}));
  return stack;
}

function sessionHeaders(id: string, { sharedKey = '' }: SessionOpts): OutgoingHttpHeaders {
  const methods = [GET_SECRET, FETCH_FILES, CHECK_AGENT, FORWARD_AGENT];
  return {
    'x-docker-expose-session-uuid': id,
    'x-docker-expose-session-sharedkey': sharedKey,
    'x-docker-expose-session-grpc-method': methods.map(({ path }) => path),
  };
}

function serveOn(socket: Duplex, files: PeerFiles, opts: SessionOpts): Disposable {
  const session = performServerHandshake(socket);
  session.on('error', () => undefined);
  session.on('stream', (stream, headers) => {
    stream.on('error', () => undefined);
    stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true });
    const end = (isFound: boolean): void => {
      stream.once('wantTrailers', () =>
        stream.sendTrailers({ 'grpc-status': isFound ? GRPC.ok : GRPC.notFound }),
      );
      stream.end();
    };
    answer(stream, headers, files, opts).then(end, () => stream.close());
  });
  return { [Symbol.dispose]: () => session.destroy() };
}

/** Returns false if the client does not have what the call asks for. */
async function answer(
  stream: ServerHttp2Stream,
  headers: IncomingHttpHeaders,
  files: PeerFiles,
  { secrets = {}, ssh = [] }: SessionOpts,
): Promise<boolean> {
  switch (headers[':path']) {
    case FETCH_FILES.path:
      await serveFiles(stream, typeof files === 'function' ? files(headers) : files);
      return true;
    case GET_SECRET.path: {
      const secret = secrets[(await readRequest(stream, 'SecretRequest'))?.id ?? ''];
      if (secret !== undefined) await writeMessage(stream, 'Bytes', { data: Buffer.from(secret) });
      return secret !== undefined;
    }
    case CHECK_AGENT.path: {
      const isKnown = ssh.includes((await readRequest(stream, 'AgentRequest'))?.id ?? '');
      if (isKnown) await writeMessage(stream, 'Empty', {});
      return isKnown;
    }
    default:
      return false;
  }
}

async function serveFiles(stream: ServerHttp2Stream, files: readonly PeerFile[]): Promise<void> {
  for (const { content = '', path, linkname = '', ...stat } of files) {
    const names = { path: Buffer.from(path), linkname: Buffer.from(linkname) };
    await writeMessage(stream, 'Packet', { stat: { size: Buffer.byteLength(content), ...names, ...stat } });
  }
  await writeMessage(stream, 'Packet', {});
  for await (const batch of readBatches(stream, 'Packet'))
    for (const { type, id } of batch) {
      if (type === PACKET.end) {
        await writeMessage(stream, 'Packet', { type });
        continue;
      }
      const data = Buffer.from(files[id]?.content ?? '');
      if (data.length > 0) await writeMessage(stream, 'Packet', { type: PACKET.data, id, data });
      await writeMessage(stream, 'Packet', { type: PACKET.data, id });
    }
}
