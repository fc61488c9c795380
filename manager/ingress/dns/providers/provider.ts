/* Names are complete, in lowercase ASCII and without a final dot. `*.example.com` names the wildcard's own records. */

export const RECORD_TYPES = ['A', 'AAAA', 'CNAME', 'TXT'] as const;
export type RecordType = (typeof RECORD_TYPES)[number];

export interface Zone {
  readonly name: string;
  /** The provider's own id of the zone. */
  readonly id: string;
}

/** The records of one name and type. */
export interface RecordSet {
  readonly type: RecordType;
  /** For how long resolvers may cache the set. */
  readonly ttlSeconds: number;
  /** Sorted, and never empty. IPv6 addresses have the form of RFC 5952; texts have no quotes. */
  readonly values: readonly string[];
  /** Clients get the addresses of Cloudflare's proxy instead of the values. The TTL of such a set cannot be changed. */
  readonly isProxied?: true;
}

export interface RecordChange {
  readonly name: string;
  readonly type: Exclude<RecordType, 'CNAME'>;
  readonly add: readonly string[];
  readonly remove: readonly string[];
  /** The TTL of the whole set after the change; at least the provider's `ttlSecondsMin`. */
  readonly ttlSeconds: number;
}

export interface ZoneUsage {
  readonly records: number;
  readonly recordsMax: number;
}

/** A login at a DNS provider. Its methods throw DnsProviderError or the signal's reason, and repeat no failed request. */
export interface DnsProvider {
  readonly ttlSecondsMin: number;
  /** Against RFC 4592, a wildcard may go on serving a name that has records only below it. */
  readonly hasLooseWildcards?: true;
  /** Returns the innermost of the login's zones that contains the name; undefined if there is none. */
  findZone(name: string, signal: AbortSignal): Promise<Zone | undefined>;
  /** Returns the sets of exactly this name: not those of a wildcard that covers it, or of its CNAME's target. */
  read(zone: Zone, name: string, signal: AbortSignal): Promise<RecordSet[]>;
  /** Returns the types of the records of exactly this name, also those that `read` leaves out. */
  typesOf(zone: Zone, name: string, signal: AbortSignal): Promise<string[]>;
  /** For a name without records. It may cost a list of the whole zone. */
  hasRecordsBelow(zone: Zone, name: string, signal: AbortSignal): Promise<boolean>;
  /** Throws if the login may not change these records, and changes nothing. Absent if permissions are for whole zones. */
  checkPermission?(zone: Zone, name: string, type: 'A' | 'AAAA', signal: AbortSignal): Promise<void>;
  /** Returns undefined if the provider names no limit for the zone. */
  usageOf?(zone: Zone, signal: AbortSignal): Promise<ZoneUsage | undefined>;
  /**
   * Adds values, then removes values, and keeps all others. So a set whose values are replaced is never empty, also not after a
   * failure. A change may be repeated.
   */
  change(zone: Zone, change: RecordChange, signal: AbortSignal): Promise<void>;
}

export type DnsFailureKind =
  /** The token or key is wrong, or lacks a permission. */
  | 'login'
  /** The clocks of this manager and the name server differ by more than a signature allows. */
  | 'clock'
  | 'rate-limit'
  /** No usable response, or a failure of the provider. A change may have been applied. */
  | 'unreachable'
  /** The provider refuses this request; those for other names may succeed. */
  | 'refused';

/** Its message names the provider and the cause, and contains no secret. */
export class DnsProviderError extends Error {
  readonly kind: DnsFailureKind;
  /** Set for every `rate-limit`. */
  readonly retryAfterMs: number | undefined;

  constructor(kind: DnsFailureKind, message: string, retryAfterMs?: number) {
    super(message);
    this.name = 'DnsProviderError';
    this.kind = kind;
    this.retryAfterMs = retryAfterMs;
  }
}

/** Whether the login has no access to a name. Knot responds to that as to an unknown key. */
export function isRefusal(error: unknown): error is DnsProviderError {
  return error instanceof DnsProviderError && (error.kind === 'refused' || error.kind === 'login');
}

/** Returns the name and the domains above it, innermost first, without a wildcard's label. */
export function domainsOf(name: string): string[] {
  const labels = name.replace(/^\*\./, '').split('.');
  return labels.map((_, index) => labels.slice(index).join('.'));
}

/** Returns the innermost zone that contains the name, unless NS records in it delegate the name to other servers. */
export async function zoneAmong(
  zones: readonly Zone[],
  name: string,
  namesWithNs: (zone: Zone) => Promise<string[]>,
): Promise<Zone | undefined> {
  const domains = domainsOf(name);
  const [zone] = domains.flatMap((domain) => zones.filter((each) => each.name === domain));
  if (zone === undefined || zone.name === domains[0]) return zone;
  const isDelegated = (await namesWithNs(zone)).some((cut) => cut !== zone.name && domains.includes(cut));
  return isDelegated ? undefined : zone;
}
