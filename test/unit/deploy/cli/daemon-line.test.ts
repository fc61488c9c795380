import { once } from 'node:events';
import { connect } from 'node:net';
import test from 'ava';
import { socketFor } from '#deploy/cli/ssh/daemon-line.ts';

test('socket for buildx: the cause of a failed connection is known before the program sees its end', async (t) => {
  const cause = new Error('manager m1 does not respond');
  const reported: unknown[] = [];
  const address = await socketFor(
    () => Promise.reject(cause),
    (error) => reported.push(error),
  );
  await once(connect(address.replace('unix://', '')).resume(), 'close');
  t.deepEqual(reported, [cause]);
});
