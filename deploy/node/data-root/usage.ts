import { statfs } from 'node:fs/promises';
import { join } from 'node:path';
import type { ImageStoreInfo } from '#agent/api/images/image-facts.ts';
import type { Container } from '#agent/core/containers/container.ts';
import { lacksInodes } from '#agent/core/linux/files/disk-space.ts';
import { FILE_CALLS_MAX, folderBytes } from '#agent/core/linux/files/folder.ts';
import { logBytes } from '#agent/core/logs/reader.ts';
import type { Engine } from '#agent/core/open-engine.ts';
import type { DiskItem, DiskPart, DiskUsage } from '#proto/api/node.ts';
import { mapLimited } from '#proto/base/limiter.ts';
import type { ApiVersion } from '#proto/http/types.ts';

const LARGEST_MAX = 10;

interface Modules {
  readonly engine: Engine;
  readonly images: ImageStoreInfo;
}

/** Returns what fills the file system of the data root. */
export async function measureDisk({ engine, images }: Modules, version: ApiVersion): Promise<DiskUsage> {
  const Path = engine.modules.opts.dataRoot;
  const below = (folder: string): Promise<number> => folderBytes(join(Path, folder));
  const { LayersSize, Images } = images.usage(version);
  const cache = (await images.buildCache()).filter(({ Shared }) => !Shared);
  const cachedLayers = cache.filter(({ Type }) => Type === 'regular');
  const items = [...(await containerItems(engine)), ...(await volumeItems(engine))];
  const total = (part: DiskPart): number => sizeOf(items.filter(({ Part }) => Part === part));
  const parts = {
    // The store has each layer unpacked and as a blob, also those of the build cache.
    Images: Math.max(0, LayersSize + (await below('image/blobs')) - sizeOf(cachedLayers)),
    Containers: total('Containers'),
    ContainerLogs: total('ContainerLogs'),
    KeptLogs: engine.modules.keptLogs.bytes(),
    Volumes: total('Volumes'),
    BuildCache: sizeOf(cache),
    Raft: await below('swarm/raft'),
    Audit: await below('audit'),
    History: await below('swarm/history'),
  };
  const stats = await statfs(Path);
  const { blocks, bfree, bavail, bsize, files, ffree } = stats;
  const [used, Free] = [(blocks - bfree) * bsize, bavail * bsize];
  const rest = Object.values(parts).reduce((left, size) => left - size, used);
  const Command = 'docker builder prune --all';
  items.push(...Images.map(imageItem), { Part: 'BuildCache', Name: 'all', Size: parts.BuildCache, Command });
  return {
    ...{ Path, Size: used + Free, Free },
    ...(files > 0 && { Inodes: { Total: files, Free: ffree, Low: lacksInodes(stats) } }),
    Parts: { ...parts, Other: Math.max(0, rest) },
    Largest: items
      .filter(({ Size }) => Size > 0)
      .sort((a, b) => b.Size - a.Size)
      .slice(0, LARGEST_MAX),
  };
}

function sizeOf(items: readonly { readonly Size: number }[]): number {
  return items.reduce((sum, { Size }) => sum + Size, 0);
}

function imageItem(image: ReturnType<ImageStoreInfo['usage']>['Images'][number]): DiskItem {
  const { Id = '', RepoTags, Size, SharedSize, Containers } = image;
  const names = RepoTags?.length ? RepoTags : [Id.replace('sha256:', '').slice(0, 12)];
  return {
    ...{ Part: 'Images', Name: names[0] ?? Id, Size: Size - Math.max(0, SharedSize) },
    ...(Containers === 0 && { Command: `docker image rm ${names.join(' ')}` }),
  };
}

async function containerItems({ containers, modules: { rootfs } }: Engine): Promise<DiskItem[]> {
  const items = await mapLimited(containers.all(), FILE_CALLS_MAX, async (container): Promise<DiskItem[]> => {
    const shared = { Name: container.name, Command: removalOf(container) };
    return [
      { Part: 'Containers', ...shared, Size: await rootfs.changedBytes(container.id) },
      { Part: 'ContainerLogs', ...shared, Size: await logBytes(rootfs.logPath(container.id)) },
    ];
  });
  return items.flat();
}

/** A task that is replaced leaves its container, with its files and its log. */
function removalOf({ id, isRunning, spec }: Container): string {
  const service = spec.config.Labels?.['com.docker.swarm.service.name'] ?? '';
  const shortId = id.slice(0, 12);
  // The label of a plain container can be any text.
  if (isRunning && /^\w[\w-]*$/.test(service))
    return `docker service update --force ${service}, then docker rm ${shortId}`;
  return `docker rm ${isRunning ? '--force ' : ''}${shortId}`;
}

async function volumeItems({ modules: { volumes } }: Engine): Promise<DiskItem[]> {
  const records = volumes.list();
  const sizes = await volumes.sizes(records);
  return records.map(({ name }, at) => ({
    ...{ Part: 'Volumes', Name: name, Size: Math.max(0, sizes[at] as number) },
    ...(volumes.users(name).length === 0 && { Command: `docker volume rm ${name}` }),
  }));
}
