import { providerOf } from '../../dns/login.ts';
import {
  type DnsProvider,
  DnsProviderError,
  isRefusal,
  type RecordSet,
  type Zone,
} from '../../dns/providers/provider.ts';
import { lossText, wildcardHiddenByText } from '../../dns/wildcards.ts';
import type { AcmeJob } from './job.ts';
import { ALIASES_MAX, query, serversFor } from './name-servers.ts';

/* The TXT record of a challenge, set with the login of `shoal dns enable`. */

const TTL_SECONDS = 60;

interface Place {
  readonly provider: DnsProvider;
  readonly zone: Zone;
  readonly sets: readonly RecordSet[];
}

/** Returns the name at which the record must be set: the challenge's own, or the end of its CNAME records. */
export async function nameAtProvider(job: AcmeJob, name: string, aliasesLeft = ALIASES_MAX): Promise<string> {
  if (aliasesLeft < 0)
    throw new DnsProviderError('refused', `more than ${ALIASES_MAX} CNAME records lead to ${name}`);
  // The provider is asked first, because name servers also return the CNAME of a wildcard, which is no delegation.
  const place = await placeOf(job, name).catch(refusalIn);
  if (place instanceof DnsProviderError) return await followDelegation(job, name, aliasesLeft, place);
  const target = place.sets.find(({ type }) => type === 'CNAME')?.values[0];
  return target === undefined ? name : await nameAtProvider(job, target, aliasesLeft - 1);
}

/** The texts of other ACME clients stay, with their TTL. */
export async function changeAtProvider(
  job: AcmeJob,
  name: string,
  { add = [], remove = [] }: { readonly add?: readonly string[]; readonly remove?: readonly string[] },
): Promise<void> {
  const place = await placeOf(job, name);
  if (add.length > 0 && place.sets.length === 0) await refuseHidingWildcard(job, place, name);
  const ttlSeconds = place.sets.find(({ type }) => type === 'TXT')?.ttlSeconds ?? TTL_SECONDS;
  await place.provider.change(place.zone, { name, type: 'TXT', add, remove, ttlSeconds }, job.signal);
}

async function placeOf(job: AcmeJob, name: string): Promise<Place> {
  const provider = await providerOf(job.store.view(), job);
  const zone = await provider.findZone(name, job.signal);
  if (zone !== undefined) return { provider, zone, sets: await provider.read(zone, name, job.signal) };
  throw new DnsProviderError(
    'refused',
    `the DNS provider has no zone for ${name}: give the login that zone, or point a CNAME record of that name into one of its zones`,
  );
}

/** Follows the CNAME of a name that the login cannot read. If that fails, either refusal may be the one to repair. */
async function followDelegation(
  job: AcmeJob,
  name: string,
  aliasesLeft: number,
  refusal: DnsProviderError,
): Promise<string> {
  const target = await publicAliasOf(job, name);
  if (target === undefined) throw refusal;
  const end = await nameAtProvider(job, target, aliasesLeft - 1).catch(refusalIn);
  if (typeof end === 'string') return end;
  throw new DnsProviderError(refusal.kind, `${refusal.message}. At its CNAME target: ${end.message}`);
}

/** Returns the error if the login has no access to a name, and throws any other. */
function refusalIn(error: unknown): DnsProviderError {
  if (isRefusal(error)) return error;
  throw error;
}

/** A firewall may let the leader reach only the machine's resolvers. */
async function publicAliasOf(job: AcmeJob, name: string): Promise<string | undefined> {
  const ask = (servers: readonly string[]): Promise<string[] | undefined> =>
    query(servers, (resolver) => resolver.resolveCname(name), job.signal);
  const targets = (await ask(await serversFor(job, name))) ?? (await ask(job.acme.nameServers));
  return targets?.[0]?.toLowerCase();
}

async function refuseHidingWildcard({ signal }: AcmeJob, place: Place, name: string): Promise<void> {
  const hidden = await wildcardHiddenByText({ ...place, signal }, name);
  if (hidden)
    throw new DnsProviderError(
      'refused',
      `${lossText(name, hidden)}: first give ${hidden.domain} and *.${hidden.domain} records of their own`,
    );
}
