import { invalid } from '#proto/base/errors.ts';
import { parseFilters, parseMoment } from '#proto/http/filters.ts';
import { type ApiRequest, boolQuery, json, type Reply } from '#proto/http/types.ts';
import type { BuilderModules } from '../../core/build/build.ts';
import { recordTest } from '../../core/build/cache/filters.ts';
import { bytesFreedBy, type CacheRule } from '../../core/build/cache/records.ts';
import { pruneClassicInstructions } from '../../core/image/prune.ts';

const AGES = ['until', 'unused-for'];
const CONDITIONS = ['id', 'parent', 'type', 'description', 'inuse', 'shared', 'private'];
/** `docker system prune` sends its label filters here, too. Build cache has no labels, so Docker ignores them. */
const IGNORED = ['label', 'label!'];

/** Handles POST /build/prune. */
export async function pruneBuildCache(
  { query }: ApiRequest,
  { images, cache, clock }: BuilderModules,
): Promise<Reply> {
  const rule = ruleOf(query, clock.wallMs());
  const isLimited = Object.keys(rule).some((key) => key !== 'all');
  await images.kept.tryRefresh();
  const classic = isLimited ? { removals: [], bytes: 0 } : await pruneClassicInstructions(images.store);
  const removed = await cache.prune(rule);
  const ids = [
    ...classic.removals.flatMap((removal) => ('Deleted' in removal ? [removal.Deleted] : [])),
    ...removed.map(({ id }) => id),
  ];
  return json({
    CachesDeleted: ids.length > 0 ? ids : null,
    SpaceReclaimed: classic.bytes + bytesFreedBy(removed),
  });
}

function ruleOf(query: URLSearchParams, nowMs: number): CacheRule {
  const filters = parseFilters(query, [...CONDITIONS, ...AGES, ...IGNORED]);
  const conditions = [...filters]
    .filter(([key]) => CONDITIONS.includes(key))
    .map(([key, values]) => condition(key, onlyValue(values)));
  const until = onlyValue(AGES.flatMap((key) => filters.get(key) ?? []));
  const bytes = (...names: readonly string[]): number =>
    Math.max(0, ...names.map((name) => bytesQuery(query, name)));
  const limits = {
    reservedBytes: bytes('keep-storage', 'reserved-space'),
    usedBytesMax: bytes('max-used-space'),
    freeBytesMin: bytes('min-free-space'),
  };
  return {
    ...(boolQuery(query, 'all') && { all: true }),
    ...(conditions.length > 0 && { matches: recordTest([conditions.join(',')]) }),
    ...(until !== undefined && { keepMs: nowMs - parseMoment(until, nowMs) }),
    ...Object.fromEntries(Object.entries(limits).filter(([, value]) => value > 0)),
  };
}

function bytesQuery(query: URLSearchParams, name: string): number {
  const text = query.get(name) || '0';
  if (!/^-?\d+$/.test(text)) throw invalid(`${name} is in bytes and expects an integer, got ${text}`);
  return Number(text);
}

/** Returns the value of a filter. As in Docker, several values are an error. */
function onlyValue(values: readonly string[]): string | undefined {
  if (values.length > 1) throw invalid(`filters expect only one value, got ${values.join(', ')}`);
  return values[0];
}

/** Converts a filter to a condition for `recordTest`. As in Docker, `id` may match partially, other keys exactly. */
function condition(key: string, value: string | undefined): string {
  if (value === undefined) return key;
  return `${key}${key === 'id' ? '~=' : '=='}${value}`;
}
