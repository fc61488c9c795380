import { recordTest } from '#agent/core/build/cache/filters.ts';
import type { CacheRule } from '#agent/core/build/cache/records.ts';
import { HOUR_MS, parseDuration } from '#proto/base/duration.ts';
import { invalid } from '#proto/base/errors.ts';
import { bytesOf } from './sizes.ts';

type Size = string | number;

/** Size limits of the build cache. `keepStorage` is dockerd's older name for `reservedSpace`. */
interface Limits {
  readonly keepStorage?: Size;
  readonly reservedSpace?: Size;
  readonly maxUsedSpace?: Size;
  readonly minFreeSpace?: Size;
}

interface Policy extends Limits {
  readonly all?: boolean;
  readonly keepDuration?: string;
  readonly filter?: readonly string[];
}

/** The value of `builder` in daemon.json. */
export interface BuilderSetting {
  /** Privileges that builds may have; default: the machine's network, as in dockerd. */
  readonly entitlements?: { readonly 'network-host'?: boolean; readonly 'security-insecure'?: boolean };
  readonly gc?: {
    readonly enabled?: boolean;
    readonly defaultKeepStorage?: Size;
    readonly defaultReservedSpace?: Size;
    readonly defaultMaxUsedSpace?: Size;
    readonly defaultMinFreeSpace?: Size;
    readonly policy?: readonly Policy[];
  };
}

/** The default limits as fractions of the disk size, as in dockerd. */
const RESERVED_SHARE = 0.1;
const USED_SHARE_MAX = 0.8;
const FREE_SHARE_MIN = 0.2;

/** Cache folders are quick to fill again: above this size, those that were unused for two days are removed. */
const FOLDERS: CacheRule = {
  matches: ({ kind }) => kind !== 'regular',
  keepMs: 48 * HOUR_MS,
  usedBytesMax: 512_000_000,
};
/** If a limit is exceeded, records that were unused for this long are removed first. */
const OLD_MS = 60 * 24 * HOUR_MS;

/** Returns the names by which clients ask for the granted privileges: `docker build --allow`. */
export function grantedEntitlements({ entitlements = {} }: BuilderSetting): string[] {
  return [
    ...((entitlements['network-host'] ?? true) ? ['network.host'] : []),
    ...(entitlements['security-insecure'] ? ['security.insecure'] : []),
  ];
}

/** Returns the rules by which the build cache is collected; none if `builder.gc.enabled` is false. */
export function buildCacheRules({ gc = {} }: BuilderSetting, diskBytes: number): CacheRule[] {
  if (gc.enabled === false) return [];
  const reserved = gc.defaultReservedSpace ?? gc.defaultKeepStorage;
  const { defaultMaxUsedSpace: used, defaultMinFreeSpace: free } = gc;
  const share = (part: number): number => Math.floor(diskBytes * part);
  const limits =
    reserved === undefined && used === undefined && free === undefined
      ? {
          reservedBytes: share(RESERVED_SHARE),
          usedBytesMax: share(USED_SHARE_MAX),
          freeBytesMin: share(FREE_SHARE_MIN),
        }
      : limitsOf({
          ...(reserved !== undefined && { reservedSpace: reserved }),
          ...(used !== undefined && { maxUsedSpace: used }),
          ...(free !== undefined && { minFreeSpace: free }),
        });
  if (gc.policy === undefined || gc.policy.length === 0)
    return [FOLDERS, { ...limits, keepMs: OLD_MS }, limits];
  return gc.policy.map((policy) => ruleOf(policy, limits));
}

function ruleOf(policy: Policy, otherwise: CacheRule): CacheRule {
  const filters = policy.filter ?? [];
  const ages = filters.flatMap((filter) => /^(?:unused-for|until)==?(.*)$/.exec(filter)?.[1] ?? []);
  const age = policy.keepDuration ?? ages[0];
  const others = filters.filter((filter) => !/^(unused-for|until)=/.test(filter));
  const limits = limitsOf(policy);
  return {
    ...(Object.keys(limits).length > 0 ? limits : otherwise),
    ...(policy.all && { all: true }),
    ...(others.length > 0 && { matches: recordTest([others.join(',')]) }),
    ...(age !== undefined && { keepMs: durationMs(age) }),
  };
}

function limitsOf({
  keepStorage,
  reservedSpace = keepStorage,
  maxUsedSpace,
  minFreeSpace,
}: Limits): CacheRule {
  return {
    ...(reservedSpace !== undefined && { reservedBytes: bytesOf('builder.gc', reservedSpace) }),
    ...(maxUsedSpace !== undefined && { usedBytesMax: bytesOf('builder.gc', maxUsedSpace) }),
    ...(minFreeSpace !== undefined && { freeBytesMin: bytesOf('builder.gc', minFreeSpace) }),
  };
}

function durationMs(text: string): number {
  const ms = parseDuration(text);
  if (ms !== undefined) return ms;
  throw invalid(`builder.gc: ${JSON.stringify(text)}: a duration such as 48h is expected`);
}
