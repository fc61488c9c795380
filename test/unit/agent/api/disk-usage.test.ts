import test from 'ava';
import { diskUsage } from '#agent/api/disk-usage.ts';
import type { Engine } from '#agent/core/open-engine.ts';
import type { ApiRequest } from '#proto/http/types.ts';

const Images = [
  { Size: 100, SharedSize: 60, Containers: 1 },
  { Size: 90, SharedSize: 60, Containers: 0 },
];
const BuildCache = [
  { Size: 1, InUse: true, Shared: false },
  { Size: 20, InUse: false, Shared: false },
  { Size: 300, InUse: false, Shared: true },
];
const images = {
  count: () => 2,
  usage: () => ({ LayersSize: 130, Images }),
  buildCache: async () => BuildCache,
};

/** Returns the usage of images and build cache as a client receives it. */
async function usage(minor: number, more = ''): Promise<unknown> {
  const request = {
    query: new URLSearchParams(`type=image&type=build-cache${more}`),
    version: { major: 1, minor },
  };
  return JSON.parse(JSON.stringify(await diskUsage({ engine: {} as Engine, images }, request as ApiRequest)));
}

const LISTS = { LayersSize: 130, Images, Containers: null, Volumes: null, BuildCache };
const ImageUsage = { ActiveCount: 1, TotalCount: 2, Reclaimable: 30, TotalSize: 130 };
const BuildCacheUsage = { ActiveCount: 1, TotalCount: 3, Reclaimable: 20, TotalSize: 21 };

test('disk usage: up to API 1.51 has lists, which are null for types that were not requested', async (t) => {
  t.deepEqual(await usage(51), LISTS);
});

test('disk usage: from API 1.52 also has summaries, in which shared data counts once', async (t) => {
  for (const minor of [52, 54]) t.deepEqual(await usage(minor), { ImageUsage, BuildCacheUsage, ...LISTS });
});

test('disk usage: with verbose, the summaries contain the objects instead of the lists', async (t) => {
  t.deepEqual(await usage(52, '&verbose=1'), {
    ImageUsage: { ...ImageUsage, Items: Images },
    BuildCacheUsage: { ...BuildCacheUsage, Items: BuildCache },
  });
});
