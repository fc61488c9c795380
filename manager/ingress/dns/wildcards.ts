import { type DnsProvider, domainsOf, type Zone } from './providers/provider.ts';

/* A wildcard stops serving a domain, and all names below it, once any record exists at or below it (RFC 4592, section 2.2). */

export interface ServingWildcard {
  readonly name: string;
  readonly types: readonly string[];
  /** The domain directly below the wildcard's parent that contains the served name. */
  readonly domain: string;
  /** False if that depends on the kind of the provider's name servers. */
  readonly isCertain: boolean;
}

interface Place {
  readonly provider: DnsProvider;
  readonly zone: Zone;
  readonly signal: AbortSignal;
}

/** Returns the wildcard that serves a name, and that a record there would hide. Those in `planned` count even without records. */
export async function wildcardServing(
  { provider, zone, signal }: Place,
  host: string,
  planned: readonly string[] = [],
): Promise<ServingWildcard | undefined> {
  for (const domain of new Set([host, ...domainsOf(host)])) {
    if (domain === zone.name || (await provider.typesOf(zone, domain, signal)).length > 0) break;
    const name = domain.replace(/^[^.]+/, '*');
    const types = name === domain ? [] : await provider.typesOf(zone, name, signal);
    if (types.length === 0 && !planned.includes(name)) continue;
    const isCertain = !(await provider.hasRecordsBelow(zone, domain, signal));
    return isCertain || (provider.hasLooseWildcards && types.length > 0)
      ? { name, types: types.sort(), domain, isCertain }
      : undefined;
  }
  return undefined;
}

/** Returns what a TXT record would take away. A name that begins with an underscore is no host, and needs no wildcard. */
export async function wildcardHiddenByText(place: Place, name: string): Promise<ServingWildcard | undefined> {
  const wildcard = await wildcardServing(place, name);
  return wildcard?.domain.startsWith('_') ? undefined : wildcard;
}

export function lossText(host: string, { name, types, domain, isCertain }: ServingWildcard): string {
  return `a record at ${host} ${isCertain ? 'would' : 'may'} stop ${name} from serving ${domain} and the names below it, which lose its ${types.join(', ')} records`;
}
