import { EventEmitter } from 'node:events';
import test from 'ava';
import { answerPings } from '#proto/http/pings.ts';

test('pings: a client that does not read has one unsent pong, and then gets that of its newest ping', (t) => {
  const pongs: string[] = [];
  const unsent: (() => void)[] = [];
  const socket = Object.assign(new EventEmitter(), {
    pong(data: Buffer, _mask: boolean, sent: () => void): void {
      pongs.push(data.toString());
      unsent.push(sent);
    },
  });
  answerPings(socket);
  for (const text of ['a', 'b', 'c']) socket.emit('ping', Buffer.from(text));
  t.deepEqual(pongs, ['a']);
  for (const sent of unsent) sent();
  socket.emit('ping', Buffer.from('d'));
  t.deepEqual(pongs, ['a', 'c', 'd']);
});
