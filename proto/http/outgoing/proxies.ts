import { domainToASCII } from 'node:url';
import { invalid } from '../../base/errors.ts';
import { bareHost, isWithin, networksIn } from './networks.ts';

/** The daemon's proxy settings, as URLs or `host:port`. An empty text means no proxy. */
export interface ProxyOpts {
  /** Proxy for http:// URLs. */
  readonly http?: string;
  /** Proxy for https:// URLs. */
  readonly https?: string;
  /** Comma-separated hosts, domains, addresses and networks that are contacted without a proxy. */
  readonly no?: string;
}

const LOOPBACK = networksIn(['127.0.0.0/8', '::1']);

/**
 * Returns the proxy for a URL; undefined for a direct connection. The rules are those of Go's
 * golang.org/x/net/http/httpproxy, which dockerd uses. INVALID_ARGUMENT if the proxy's protocol is not supported.
 */
export function proxyFor(url: URL, opts: ProxyOpts = {}): URL | undefined {
  const proxy = (url.protocol === 'https:' ? opts.https : opts.http)?.trim();
  if (!proxy || isDirect(url, opts.no ?? '')) return undefined;
  return proxyUrl(proxy, url.protocol);
}

/** Returns the URL of the proxy for requests of a protocol such as `https:`. INVALID_ARGUMENT if it is not supported. */
export function proxyUrl(proxy: string, protocol: string): URL {
  const parsed = URL.parse(proxy.includes('://') ? proxy : `http://${proxy}`);
  if (parsed && ['http:', 'https:'].includes(parsed.protocol)) return parsed;
  throw invalid(
    `invalid proxy address for ${protocol}// requests: expected http://HOST:PORT or https://HOST:PORT, ` +
      `got ${parsed ? `a ${parsed.protocol}// address` : 'no address'}`,
  );
}

function isDirect(url: URL, exceptions: string): boolean {
  const host = bareHost(url.hostname).toLowerCase();
  if (host === 'localhost' || isWithin(LOOPBACK, host)) return true;
  const port = url.port || (url.protocol === 'https:' ? '443' : '80');
  return exceptions.split(',').some((item) => matches(item.trim().toLowerCase(), host, port));
}

/**
 * Matches one item of the `no` list: `*`, a network, an address, a domain with its subdomains, or only its subdomains
 * (`.domain`, `*.domain`). Any of them except a network may have a port.
 */
function matches(item: string, host: string, port: string): boolean {
  if (item === '*') return true;
  if (item.includes('/')) return isWithin(networksIn([item]), host);
  const [, name = '', wantedPort] = /^(\[.*\]|[^:]*):(\d+)$/.exec(item) ?? [item, item];
  if (name === '' || (wantedPort !== undefined && wantedPort !== port)) return false;
  const address = name.replace(/^\[|\]$/g, '');
  if (isWithin(networksIn([address]), host)) return true;
  const domain = name.replace(/^\*(?=\.)/, '');
  if (domain.startsWith('.')) return host.endsWith(`.${ascii(domain.slice(1))}`);
  return host === ascii(domain) || host.endsWith(`.${ascii(domain)}`);
}

function ascii(domain: string): string {
  return domainToASCII(domain) || domain;
}

/** Returns a proxy URL without its credentials, for `docker info`. */
export function withoutPassword(proxy: string): string {
  return proxy.replace(/^([a-z][a-z0-9+.-]*:\/\/)?[^/@]*@/i, '$1xxxxx:xxxxx@');
}
