import { invalid } from '#proto/base/errors.ts';
import { mapLimited } from '#proto/base/limiter.ts';
import { type ApiRequest, type ApiVersion, boolQuery } from '#proto/http/types.ts';
import { FILE_CALLS_MAX } from '../core/linux/files/folder.ts';
import { logBytes } from '../core/logs/reader.ts';
import { type ListedEngine, listView } from './containers/container-list.ts';
import type { ImageStoreInfo } from './images/image-facts.ts';
import { volumeView } from './volumes.ts';

/** API 1.52 adds a summary for each type. With `verbose`, the summaries have the objects instead of the lists. */
const SUMMARIES_SINCE_MINOR = 52;

const TYPES = ['container', 'image', 'volume', 'build-cache'];

type VolumeRecords = ReturnType<ListedEngine['modules']['volumes']['list']>;

interface UsageModules {
  /** Returns a container's item as the caller may see it. */
  readonly shown?: (item: Readonly<Record<string, unknown>>) => unknown;
  readonly engine: ListedEngine;
  /** Default: all local volumes. */
  readonly volumes?: VolumeRecords;
  readonly images?: ImageStoreInfo;
  /** Default: the size of all kept logs. */
  readonly keptLogBytes?: number;
}

/** One object as the API shows it, and the bytes that its removal would free. */
interface Item {
  readonly view: unknown;
  readonly isActive: boolean;
  readonly bytes: number;
}

/** The objects of one type. `bytes` also counts the data that several of them share. */
interface Usage {
  readonly items: readonly Item[];
  readonly bytes: number;
}

/** The usage of each type that a request asks for. */
type Usages = Readonly<Record<'images' | 'containers' | 'volumes' | 'buildCache', Usage | undefined>>;

/** Returns the body of GET /system/df. */
export async function diskUsage(modules: UsageModules, request: ApiRequest): Promise<object> {
  const usages = await measure(modules, request);
  const { minor } = request.version;
  if (minor < SUMMARIES_SINCE_MINOR) return lists(usages);
  const verbose = boolQuery(request.query, 'verbose');
  return { ...summaries(usages, verbose), ...(!verbose && lists(usages)) };
}

async function measure(modules: UsageModules, { query, version }: ApiRequest): Promise<Usages> {
  const { engine, images, volumes } = modules;
  const types = query.getAll('type');
  const unknown = types.find((type) => !TYPES.includes(type));
  if (unknown !== undefined) throw invalid(`unknown object type: ${unknown}`);
  const wants = (type: string): boolean => types.length === 0 || types.includes(type);
  return {
    images: wants('image') ? imageUsage(images, version) : undefined,
    containers: wants('container') ? await containerUsage(modules) : undefined,
    volumes: wants('volume') ? usageOf(await volumeItems(engine, volumes)) : undefined,
    buildCache: wants('build-cache') ? usageOf(await cacheItems(images)) : undefined,
  };
}

function lists({ images, containers, volumes, buildCache }: Usages): object {
  const views = (usage: Usage | undefined): unknown[] | null => usage?.items.map(({ view }) => view) ?? null;
  return {
    LayersSize: images?.bytes ?? 0,
    Images: views(images),
    Containers: views(containers),
    Volumes: views(volumes),
    BuildCache: views(buildCache),
  };
}

function summaries({ images, containers, volumes, buildCache }: Usages, verbose: boolean): object {
  return {
    ImageUsage: images && summary(images, verbose),
    ContainerUsage: containers && summary(containers, verbose),
    VolumeUsage: volumes && summary(volumes, verbose),
    BuildCacheUsage: buildCache && summary(buildCache, verbose),
  };
}

function summary({ items, bytes }: Usage, verbose: boolean): object {
  const unused = items.filter(({ isActive }) => !isActive);
  return {
    ActiveCount: items.length - unused.length,
    TotalCount: items.length,
    Reclaimable: usageOf(unused).bytes,
    TotalSize: bytes,
    ...(verbose && { Items: items.map(({ view }) => view) }),
  };
}

function usageOf(items: readonly Item[]): Usage {
  return { items, bytes: items.reduce((sum, { bytes }) => sum + bytes, 0) };
}

function imageUsage(images: ImageStoreInfo | undefined, version: ApiVersion): Usage {
  const { LayersSize = 0, Images = [] } = images?.usage(version) ?? {};
  const items = Images.map((view) => ({
    view,
    isActive: view.Containers > 0,
    bytes: view.Size - view.SharedSize,
  }));
  return { items, bytes: LayersSize };
}

/** The kept logs of tasks belong to no container, so only the total has them. */
async function containerUsage({
  engine,
  keptLogBytes = engine.modules.keptLogs.bytes(),
  shown = (item) => item,
}: UsageModules): Promise<Usage> {
  const { items, bytes } = usageOf(await containerItems(engine, shown));
  return { items, bytes: bytes + keptLogBytes };
}

/** Unlike Docker's, the sizes include the logs: clients add up `SizeRw`, and logs are what most often fills a disk. */
function containerItems(
  { containers, modules }: ListedEngine,
  shown: NonNullable<UsageModules['shown']>,
): Promise<Item[]> {
  const nowMs = modules.clock.wallMs();
  return mapLimited(containers.all(), FILE_CALLS_MAX, async (container) => {
    const logs = await logBytes(modules.rootfs.logPath(container.id));
    const sizes = await modules.rootfs.sizes(container.spec);
    const [SizeRw, SizeRootFs] = [logs + sizes.SizeRw, logs + sizes.SizeRootFs];
    const view = shown({ ...listView(container, nowMs), SizeRw, SizeRootFs });
    return { view, isActive: container.isRunning, bytes: SizeRw };
  });
}

async function volumeItems(
  { modules: { volumes, volumeDrivers } }: ListedEngine,
  records = volumes.list(),
): Promise<Item[]> {
  const sizes = await volumes.sizes(records);
  return records.map((record, at) => {
    const UsageData = { RefCount: volumes.users(record.name).length, Size: sizes[at] as number };
    const view = { ...volumeView(volumeDrivers.localInfo(record)), UsageData };
    return { view, isActive: UsageData.RefCount > 0, bytes: Math.max(UsageData.Size, 0) };
  });
}

async function cacheItems(images: ImageStoreInfo | undefined): Promise<Item[]> {
  const records = (await images?.buildCache()) ?? [];
  // The bytes of a shared record belong to an image.
  return records.map((view) => ({ view, isActive: view.InUse, bytes: view.Shared ? 0 : view.Size }));
}
