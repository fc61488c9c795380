import { createHash } from 'node:crypto';
import type { Duplex } from 'node:stream';
import test from 'ava';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import type { RelayRequest } from '#proto/gen/shoal.ts';
import { openRelay } from '#proto/rpc/relay.ts';
import type { Client } from '#proto/rpc/types.ts';

/** Returns a connection, and the data of the messages that it sends. Nothing is sent until they are read. */
async function openConnection(): Promise<{ connection: Duplex; sent: AsyncIterable<RelayRequest> }> {
  const call = Promise.withResolvers<AsyncGenerator<RelayRequest>>();
  async function* connect(requests: AsyncGenerator<RelayRequest>): AsyncGenerator<{ data: Uint8Array }> {
    call.resolve(requests);
    yield await new Promise<never>(() => undefined);
  }
  const connection = openRelay({ connect } as unknown as Client<'ApiRelay'>, { taskId: 'task' });
  const sent = await call.promise;
  await sent.next();
  return { connection, sent };
}

test('relay: many writes arrive in order in few messages, none above 256 KiB', async (t) => {
  const { connection, sent } = await openConnection();
  const content = createHash('shake128', { outputLength: 2_000_000 }).digest();
  for (let at = 0; at < 1_000_000; at += 1000) connection.write(content.subarray(at, at + 1000));
  connection.end(content.subarray(1_000_000));
  const messages = await Array.fromAsync(sent, ({ data }) => data);
  t.true(Buffer.concat(messages).equals(content));
  t.true(messages.length < 20, `${messages.length} messages`);
  t.true(messages.every(({ length }) => length <= 256 * 1024));
});

test('relay: a single byte is sent without waiting for more', async (t) => {
  const { connection, sent } = await openConnection();
  connection.write('x');
  t.deepEqual((await sent[Symbol.asyncIterator]().next()).value, { data: Buffer.from('x') });
});

test('relay: if the receiver stops reading, the writes of the sender do not complete', async (t) => {
  const { connection, sent } = await openConnection();
  for (let count = 0; count < 64; count++) connection.write(Buffer.alloc(64 * 1024));
  await sent[Symbol.asyncIterator]().next();
  for (let turn = 0; turn < 100; turn++) await yieldToEventLoop();
  t.true(connection.writableLength > 3 * 1024 * 1024);
});
