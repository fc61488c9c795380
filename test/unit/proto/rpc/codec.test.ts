import test from 'ava';
import { decode, encode } from '#proto/rpc/codec.ts';

test('codec: of several fields of a oneof, keeps only the last', (t) => {
  const first = encode('Change', { releaseTask: { taskId: 'a' } });
  const last = encode('Change', { assignTask: { taskId: 'b', nodeId: 'n' } });
  t.deepEqual(Object.keys(decode('Change', Buffer.concat([first, last]))), ['assignTask']);
});

test('codec: reads texts in UTF-8 of any length, and refuses other bytes', (t) => {
  for (const taskId of ['', 'a'.repeat(25), 'a'.repeat(200), 'größe', `${'a'.repeat(24)}€`])
    t.is(decode('Change', encode('Change', { releaseTask: { taskId } })).releaseTask?.taskId, taskId);
  const damaged = Buffer.from(encode('Change', { releaseTask: { taskId: 'abc' } }));
  damaged[damaged.length - 1] = 0xff;
  t.throws(() => decode('Change', damaged));
});
