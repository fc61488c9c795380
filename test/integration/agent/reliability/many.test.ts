import test from 'ava';
import { LoneDaemon } from '#test/support/engine/lone-daemon.ts';
import { sized } from '#test/support/suite.ts';
import { uniqueName } from '#test/support/unique-name.ts';
import { Containers } from '../../../bench/engines/containers.ts';
import { imageRoot, importImage } from '../../../bench/engines/image.ts';

/** A full run uses `SHOAL_TEST_MANY=100x10`: 100 containers at once, 10 times. */
const [AT_ONCE, TIMES] = (process.env['SHOAL_TEST_MANY'] ?? sized({ short: '10x2', full: '30x3' }))
  .split('x')
  .map(Number) as [number, number];
const MS_MAX = 100_000 * TIMES + 300_000;

test('many containers at once: repeated starts and removals leave nothing behind', async (t) => {
  t.timeout(MS_MAX);
  const signal = AbortSignal.timeout(MS_MAX);
  const daemon = new LoneDaemon(uniqueName('mc'));
  try {
    await daemon.up(signal);
    await importImage(daemon.client, await imageRoot());
    const containers = new Containers(daemon.socket, signal);
    await containers.startOne();
    await containers.removeAll();
    const before = await daemon.idleFootprint();
    for (let time = 0; time < TIMES; time++) {
      t.is(new Set(await containers.start(AT_ONCE)).size, AT_ONCE);
      await containers.removeAll();
      t.deepEqual(await daemon.idleFootprint(), before);
    }
  } finally {
    await daemon.down();
  }
});
