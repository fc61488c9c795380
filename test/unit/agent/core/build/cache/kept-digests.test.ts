import test from 'ava';
import { KeptDigests } from '#agent/core/build/cache/build-cache.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const MIB = 1024 * 1024;

test('digests of build contexts: the least recently used go first, and all after ten minutes without a build', async (t) => {
  const clock = new VirtualClock();
  using digests = new KeptDigests({ clock });
  const sizes = (): number[] => ['a', 'b', 'c'].map((folder) => digests.get(folder).length / MIB);
  for (const folder of ['a', 'b', 'a', 'c']) digests.set(folder, new Uint8Array(12 * MIB));
  t.deepEqual(sizes(), [12, 0, 12]);
  await clock.advance(9 * 60_000);
  digests.set('b', new Uint8Array(MIB));
  await clock.advance(9 * 60_000);
  t.deepEqual(sizes(), [12, 1, 12]);
  await clock.advance(60_000);
  t.deepEqual(sizes(), [0, 0, 0]);
});
