import { once } from 'node:events';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import test from 'ava';
import { servesRoutes } from '#manager/ingress/dns/probe.ts';
import { httpSender, OutgoingError } from '#proto/http/outgoing/send.ts';
import type { Node } from '#proto/types/objects.ts';

const NODE = { status: { state: 'down', addr: '127.0.0.1' } } as Node;

test('probe: 200 and a closed connection count as serving; 503 and a closed port do not', async (t) => {
  const responses = ['HTTP/1.1 200 OK\r\n\r\n', '', 'HTTP/1.1 503 Unavailable\r\n\r\n'];
  const respond = (socket: Socket) =>
    socket.on('error', () => undefined).once('data', () => socket.end(responses.shift() ?? ''));
  const server = createServer(respond).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const probe = () =>
    servesRoutes(NODE, port, { sendHttp: httpSender(), answers: () => Promise.resolve(true) });
  const results = [await probe(), await probe(), await probe()];
  await server[Symbol.asyncDispose]();
  t.deepEqual([...results, await probe()], [true, true, false, false]);
});

test('probe: without a response, a node serves if its machine is up', async (t) => {
  const sendHttp = () => Promise.reject(new OutgoingError('LATE', 'late'));
  for (const isUp of [true, false])
    t.is(await servesRoutes(NODE, 80, { sendHttp, answers: () => Promise.resolve(isUp) }), isUp);
});
