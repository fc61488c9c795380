import test from 'ava';
import { decode, encode } from '#proto/rpc/codec.ts';

test('codec: of several fields of a oneof, keeps only the last', (t) => {
  const first = encode('Change', { releaseTask: { taskId: 'a' } });
  const last = encode('Change', { assignTask: { taskId: 'b', nodeId: 'n' } });
  t.deepEqual(Object.keys(decode('Change', Buffer.concat([first, last]))), ['assignTask']);
});
