import { Resolver } from 'node:dns/promises';
import type { AcmeJob } from './job.ts';

/** The longest chain of CNAME records that is followed. */
export const ALIASES_MAX = 4;
const QUERY_OPTS = { timeout: 2_000, tries: 2 };
const ZONE_SERVERS_MAX = 8;

/**
 * Asks name servers; with none given, those of the machine. Returns no records if they say that there are none, and undefined
 * if they give no answer.
 */
export async function query<Record>(
  servers: readonly string[],
  ask: (resolver: Resolver) => Promise<Record[]>,
  signal: AbortSignal,
): Promise<Record[] | undefined> {
  signal.throwIfAborted();
  // A new resolver has no cached answers.
  const resolver = new Resolver(QUERY_OPTS);
  if (servers.length > 0) resolver.setServers(servers);
  const cancel = (): void => resolver.cancel();
  signal.addEventListener('abort', cancel);
  try {
    return await ask(resolver);
  } catch (error) {
    signal.throwIfAborted();
    const { code } = error as NodeJS.ErrnoException;
    return code === 'ENOTFOUND' || code === 'ENODATA' ? [] : undefined;
  } finally {
    signal.removeEventListener('abort', cancel);
  }
}

/** Returns the servers to ask for a name. A resolver would cache a record's absence, so by default they are the zone's own. */
export async function serversFor({ acme, signal }: AcmeJob, name: string): Promise<readonly string[]> {
  return acme.nameServers.length > 0 ? acme.nameServers : await zoneServersOf(name, signal);
}

/** Returns the addresses of the name servers of the zone that has the name; none if the machine's servers do not know them. */
async function zoneServersOf(name: string, signal: AbortSignal): Promise<string[]> {
  for (let zone = name; zone.includes('.'); zone = zone.slice(zone.indexOf('.') + 1)) {
    const hosts = await query([], (resolver) => resolver.resolveNs(zone), signal);
    if (hosts === undefined) return [];
    if (hosts.length === 0) continue;
    const found = hosts
      .slice(0, ZONE_SERVERS_MAX)
      .map((host) => query([], (resolver) => resolver.resolve4(host), signal));
    return (await Promise.all(found)).flatMap((addresses) => addresses?.slice(0, 1) ?? []);
  }
  return [];
}
