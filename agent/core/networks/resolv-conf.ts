import { isIP } from 'node:net';
import { maybeReadText } from '../linux/files/maybe-read.ts';

/** File in which systemd-resolved lists its upstream nameservers. */
export const SYSTEMD_RESOLV_CONF = '/run/systemd/resolve/resolv.conf';
export const RESOLV_CONF = '/etc/resolv.conf';
/** Address of systemd-resolved, which is reachable only in the host's network namespace. */
const SYSTEMD_STUB = '127.0.0.53';
/** The limit of the C library (MAXNS). */
const NAMESERVERS_MAX = 3;

/** The settings in a resolv.conf (man 5 resolv.conf). */
export interface ResolvConf {
  /** IPv4 and IPv6 addresses; an IPv6 address may have a zone. */
  readonly nameservers: readonly string[];
  readonly search: readonly string[];
  readonly options: readonly string[];
}

/**
 * Parses the directives `nameserver`, `search`, `domain` and `options`. Ignores invalid addresses and other
 * directives.
 */
export function parseResolvConf(text: string): ResolvConf {
  const nameservers: string[] = [];
  const options: string[] = [];
  let search: readonly string[] = [];
  for (const line of text.split('\n')) {
    const [directive, ...values] = line.trim().split(/\s+/);
    const [first] = values;
    if (first === undefined) continue;
    if (directive === 'nameserver' && isIP(first) !== 0) nameservers.push(first);
    // Only the last `search` or `domain` line applies.
    if (directive === 'search' || directive === 'domain') search = values;
    if (directive === 'options') options.push(...values);
  }
  return { nameservers: nameservers.slice(0, NAMESERVERS_MAX), search, options };
}

/** Returns true if the options set `ndots`: a name with at least that many dots is first tried without search domains. */
export function setsNdots(options: readonly string[]): boolean {
  return options.some((option) => option.startsWith('ndots:'));
}

/**
 * Returns the text of the host's resolv.conf. If that names only systemd-resolved, which containers cannot reach,
 * returns the file that lists its upstream nameservers, as Docker does.
 */
export function machineResolvConf(file = RESOLV_CONF, systemdFile = SYSTEMD_RESOLV_CONF): string {
  const text = maybeReadText(file) ?? '';
  const { nameservers } = parseResolvConf(text);
  if (nameservers.length === 0 || nameservers.some((server) => server !== SYSTEMD_STUB)) return text;
  const upstreamFile = maybeReadText(systemdFile) ?? '';
  return parseResolvConf(upstreamFile).nameservers.length > 0 ? upstreamFile : text;
}
