import { existsSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { type ImageSource, RootFilesystems } from '#agent/core/files/rootfs.ts';
import { LocalVolumes } from '#agent/core/files/volumes.ts';
import { systemClock } from '#proto/base/clock.ts';
import { LosingDisk } from '#test/support/power-loss.ts';

test('power loss: the writable layer of a container that was just created exists', async (t) => {
  using disk = new LosingDisk();
  const rootfs = new RootFilesystems({ dataRoot: disk.path }, { images: {} as ImageSource });
  await rootfs.create('c1', []);
  disk.losePower();
  disk.boot();
  t.true(existsSync(rootfs.upper('c1')));
});

test('power loss: the folder of a volume that was just created exists', (t) => {
  using disk = new LosingDisk();
  const ignore = (): undefined => undefined;
  const modules = { table: { all: () => [], put: ignore }, events: { emit: ignore }, clock: systemClock };
  const volumes = new LocalVolumes(
    { folder: join(disk.path, 'volumes') },
    modules as unknown as ConstructorParameters<typeof LocalVolumes>[1],
  );
  volumes.create({ name: 'data' });
  disk.losePower();
  disk.boot();
  t.true(existsSync(volumes.path('data')));
});
