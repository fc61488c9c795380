import { Readable } from 'node:stream';
import test from 'ava';
import { unpack } from '#deploy/machine/import-docker/carry-out.ts';

test('unpack() says why tar failed, also if it ended before the archive', async (t) => {
  const archive = Readable.from(Array.from({ length: 64 }, () => Buffer.alloc(65_536, 'x')));
  await t.throwsAsync(unpack(archive, '/missing/folder'), { message: /tar: .*archive/ });
});
