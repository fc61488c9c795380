import { type OutgoingHttpHeaders, request } from 'node:http';
import { performServerHandshake, type ServerHttp2Stream } from 'node:http2';
import { Duplex } from 'node:stream';
import type { BuildInput, BuildMessages } from '#proto/rpc/h2/buildkit-codec.ts';
import { CallbackClient } from '#proto/rpc/h2/client.ts';
import { readBatches, writeMessage } from '#proto/rpc/h2/messages.ts';

const FILES = '/moby.filesync.v1.FileSync/DiffCopy';

/** A file as a build client lists it, with its content. */
export interface PeerFile extends Omit<BuildInput<'Stat'>, 'path' | 'linkname'> {
  readonly path: string;
  readonly linkname?: string;
  readonly content?: string;
}

/** Opens a connection of BuildKit's API: `/session` or `/grpc`. */
export function upgradedSocket(
  socketPath: string,
  path: string,
  more: OutgoingHttpHeaders = {},
): Promise<Duplex> {
  const headers = { Connection: 'Upgrade', Upgrade: 'h2c', ...more };
  return new Promise<Duplex>((resolve, reject) => {
    const opened = request({ socketPath, method: 'POST', path, headers });
    opened.on('upgrade', (_response, upgraded, early) => {
      if (early.length > 0) upgraded.unshift(early);
      resolve(upgraded);
    });
    opened.on('error', reject).end();
  });
}

function sessionHeaders(id: string): OutgoingHttpHeaders {
  return {
    'x-docker-expose-session-uuid': id,
    'x-docker-expose-session-grpc-method': ['/other/Method', FILES],
  };
}

/** Opens a session like a build client that has these files in each of its folders. */
export async function openSession(
  socketPath: string,
  id: string,
  files: readonly PeerFile[],
): Promise<Disposable> {
  return serveOn(await upgradedSocket(socketPath, '/session', sessionHeaders(id)), files);
}

/** Like `openSession`, but within the messages of the gRPC call Control.Session. */
export async function openSessionByCall(
  socketPath: string,
  id: string,
  files: readonly PeerFile[],
): Promise<Disposable> {
  const client = new CallbackClient({ socket: await upgradedSocket(socketPath, '/grpc') });
  const called = { path: '/moby.buildkit.v1.Control/Session', request: 'Bytes', response: 'Bytes' } as const;
  const exchange = client.open(called, { metadata: sessionHeaders(id) });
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
  stack.use(serveOn(socket, files));
  return stack;
}

function serveOn(socket: Duplex, files: readonly PeerFile[]): Disposable {
  const session = performServerHandshake(socket);
  session.on('error', () => undefined);
  session.on('stream', (stream) => void serveFiles(stream, files).catch(() => stream.close()));
  return { [Symbol.dispose]: () => session.destroy() };
}

async function serveFiles(stream: ServerHttp2Stream, files: readonly PeerFile[]): Promise<void> {
  stream.on('error', () => undefined);
  stream.respond({ ':status': 200, 'content-type': 'application/grpc' }, { waitForTrailers: true });
  stream.once('wantTrailers', () => stream.sendTrailers({ 'grpc-status': '0' }));
  for (const { content = '', path, linkname = '', ...stat } of files) {
    const names = { path: Buffer.from(path), linkname: Buffer.from(linkname) };
    await writeMessage(stream, 'Packet', { stat: { size: content.length, ...names, ...stat } });
  }
  await writeMessage(stream, 'Packet', {});
  for await (const { type, id } of packetsOf(stream)) {
    if (type === 3) {
      await writeMessage(stream, 'Packet', { type });
      stream.end();
      continue;
    }
    await writeMessage(stream, 'Packet', { type: 2, id, data: Buffer.from(files[id]?.content ?? '') });
    await writeMessage(stream, 'Packet', { type: 2, id });
  }
}

async function* packetsOf(stream: ServerHttp2Stream): AsyncGenerator<BuildMessages['Packet']> {
  for await (const batch of readBatches(stream, 'Packet')) yield* batch;
}
