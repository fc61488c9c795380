import test from 'ava';
import { MemoryDisk } from '#test/support/volumes/memory-disk.ts';
import { type DiskFixture, volumeDiskSuite } from './volume-disk-suite.ts';

volumeDiskSuite(test, 'disk in memory', async (): Promise<DiskFixture> => {
  const disk = new MemoryDisk();
  return {
    disk,
    create: (name) => void disk.use(name),
    remove: async (name) => disk.removeAsUser(name),
    write: (folder, text) => void disk.files(folder)?.set('rows', text),
    textIn: (folder) => disk.files(folder)?.get('rows'),
    loseData: (name) => disk.loseData(name),
    async [Symbol.asyncDispose]() {},
  };
});
