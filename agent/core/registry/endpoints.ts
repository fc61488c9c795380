import { isIP } from 'node:net';
import { invalid } from '#proto/base/errors.ts';
import { bareHost, isWithin, networksIn } from '#proto/http/outgoing/networks.ts';
import { DEFAULT_DOMAIN } from '#proto/image/reference.ts';

export interface RegistryOpts {
  /** `--registry-mirror`: URLs of mirrors, which are tried before the default registry for pulls from it. */
  readonly mirrors?: readonly string[];
  /** `--insecure-registry`: hosts with or without port, and networks. 127.0.0.0/8 and ::1 are always included. */
  readonly insecure?: readonly string[];
}

export interface Endpoint {
  readonly url: URL;
  /** Accept any server certificate. */
  readonly insecure: boolean;
  /** True for a mirror: after any error the next endpoint is tried. */
  readonly mirror: boolean;
}

/** The address of the default registry. */
const DEFAULT_ENDPOINT = 'https://registry-1.docker.io';

/** Returns the addresses of a host name; an empty list if the name is unknown. */
export type HostLookup = (name: string) => Promise<readonly string[]>;

/** Returns the endpoints of a registry in the order in which to try them. */
export async function endpointsOf(
  domain: string,
  opts: RegistryOpts,
  use: 'pull' | 'push',
  lookup: HostLookup,
): Promise<Endpoint[]> {
  if (domain === DEFAULT_DOMAIN) {
    const mirrors = use === 'pull' ? (opts.mirrors ?? []) : [];
    const main = { url: new URL(DEFAULT_ENDPOINT), insecure: false, mirror: false };
    return [...(await Promise.all(mirrors.map((mirror) => mirrorOf(mirror, opts, lookup)))), main];
  }
  const insecure = await isInsecure(domain, opts, lookup);
  const tls = { url: new URL(`https://${domain}`), insecure, mirror: false };
  if (!insecure) return [tls];
  return [tls, { url: new URL(`http://${domain}`), insecure, mirror: false }];
}

async function mirrorOf(text: string, opts: RegistryOpts, lookup: HostLookup): Promise<Endpoint> {
  const url = mirrorUrl(text);
  return { url, insecure: await isInsecure(url.host, opts, lookup), mirror: true };
}

/** Parses the URL of a registry mirror. INVALID_ARGUMENT unless it is an HTTP or HTTPS URL. */
export function mirrorUrl(text: string): URL {
  const url = URL.parse(text);
  if (url && ['http:', 'https:'].includes(url.protocol)) return url;
  throw invalid(`invalid mirror: "${text}" is not a valid URI: expected http(s)://HOST`);
}

/**
 * Returns whether plain HTTP and invalid certificates are accepted for a `host[:port]`. As in Docker, the host must be
 * listed, or one of its addresses must be in a listed network.
 */
export async function isInsecure(host: string, opts: RegistryOpts, lookup: HostLookup): Promise<boolean> {
  const name = bareHost(host);
  const listed = opts.insecure ?? [];
  if (name === 'localhost' || listed.includes(host) || listed.includes(name)) return true;
  const networks = networksIn(['127.0.0.0/8', '::1', ...listed]);
  const addresses = isIP(name) === 0 ? await lookup(name) : [name];
  return addresses.some((address) => isWithin(networks, address));
}
