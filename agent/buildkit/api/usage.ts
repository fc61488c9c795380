import { NS_PER_MS } from '#proto/base/duration.ts';
import type { BuildInput, BuildMessages } from '#proto/rpc/h2/buildkit-codec.ts';
import { type Method, method } from '#proto/rpc/h2/server.ts';
import { recordTest } from '../../core/build/cache/filters.ts';
import type { CacheRecord, CacheRule } from '../../core/build/cache/records.ts';
import { timestampOf } from '../builds/vertex.ts';
import { onlyAdministrators } from '../solve/project-rules.ts';
import type { BuildkitModules } from './modules.ts';

const SERVICE = '/moby.buildkit.v1.Control/';

/** The methods of `docker buildx du` and `docker buildx prune`. */
export function usageMethods({
  cache,
  deployer,
}: Pick<BuildkitModules, 'cache' | 'deployer'>): [string, Method][] {
  const checkCaller = (): void => {
    if (deployer) throw onlyAdministrators(deployer, 'listing or pruning the build cache');
  };
  const usage = method('UsageRequest', 'UsageResponse', async ({ filter }) => {
    checkCaller();
    const records = await cache.records();
    return { record: records.filter(recordTest(filter)).map(usageOf) };
  });
  const prune = method('PruneRequest', 'Usage', async function* (request) {
    checkCaller();
    yield* (await cache.prune(ruleOf(request))).map(usageOf);
  });
  return [
    [`${SERVICE}DiskUsage`, usage],
    [`${SERVICE}Prune`, prune],
  ];
}

function ruleOf(request: BuildMessages['PruneRequest']): CacheRule {
  const { all, filter, keepDuration, reservedSpace, maxUsedSpace, minFreeSpace } = request;
  return {
    all,
    matches: recordTest(filter),
    keepMs: Number(keepDuration) / NS_PER_MS,
    reservedBytes: Number(reservedSpace),
    usedBytesMax: Number(maxUsedSpace),
    freeBytesMin: Number(minFreeSpace),
  };
}

function usageOf(record: CacheRecord): BuildInput<'Usage'> {
  const { id, kind, description, bytes, createdAtMs, usedAtMs, useCount, parents, inUse, shared } = record;
  return {
    ...{ id, description, parents, inUse, shared },
    mutable: kind !== 'regular',
    size: bytes,
    usageCount: useCount,
    recordType: kind,
    createdAt: timestampOf(createdAtMs),
    ...(usedAtMs !== undefined && { lastUsedAt: timestampOf(usedAtMs) }),
  };
}
