import { isIPv6 } from 'node:net';
import type { Clock } from '#proto/base/clock.ts';
import { decodeText } from '#proto/base/text.ts';
import { bareHost } from '#proto/http/outgoing/networks.ts';
import type { SendHttp } from '#proto/http/outgoing/send.ts';
import { Cloudflare } from './cloudflare.ts';
import { Hetzner } from './hetzner.ts';
import { type DnsProvider, DnsProviderError } from './provider.ts';
import { Rfc2136 } from './rfc2136/client.ts';
import { parseKey } from './rfc2136/key.ts';

export interface DnsLogin {
  readonly provider: 'cloudflare' | 'hetzner' | 'rfc2136';
  /** The file with the token or key. */
  readonly secret: Uint8Array;
  /** HOST[:PORT] of the name server, or a URL that replaces that of the company's API. */
  readonly server?: string | undefined;
}

interface ProviderModules {
  readonly sendHttp: SendHttp;
  readonly clock: Clock;
}

const DNS_PORT = 53;
/** A token alone, or as the one setting of an environment file or of certbot's credentials. */
const TOKEN_LINE = /^(?:(?:export\s+)?\w+\s*=\s*|Bearer\s+)?(["']?)([\w.-]{1,512})\1(?:\s+[#;].*)?$/;

/** Returns the provider of a login, without contacting it. Throws DnsProviderError if the secret or server cannot be read. */
export function openDnsProvider(
  { provider, secret, server }: DnsLogin,
  modules: ProviderModules,
): DnsProvider {
  const text = textOf(secret);
  if (provider === 'rfc2136') return new Rfc2136({ ...parseServer(server), key: parseKey(text) }, modules);
  const login = { token: parseToken(text), url: server === undefined ? undefined : parseUrl(server) };
  return provider === 'cloudflare' ? new Cloudflare(login, modules) : new Hetzner(login, modules);
}

function textOf(secret: Uint8Array): string {
  try {
    return decodeText(secret);
  } catch {
    throw new DnsProviderError('login', 'cannot read the token or key: expected text in UTF-8 or UTF-16');
  }
}

function parseToken(text: string): string {
  const lines = text
    .split(/[\r\n]/)
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'));
  const token = lines.length === 1 ? TOKEN_LINE.exec(lines.join(''))?.[2] : undefined;
  if (token !== undefined) return token;
  const found = lines.length === 1 ? 'other characters' : `${lines.length} lines`;
  throw new DnsProviderError(
    'login',
    `cannot read the API token: expected one line of letters, digits, "-" and "_", found ${found}`,
  );
}

function parseServer(server = ''): { host: string; port: number } {
  if (isIPv6(server)) return { host: server, port: DNS_PORT };
  const url = /^[\w.:[\]-]+$/.test(server) ? URL.parse(`dns://${server}`) : null;
  if (url !== null && url.port !== '0')
    return { host: bareHost(url.hostname), port: Number(url.port || DNS_PORT) };
  throw new DnsProviderError(
    'login',
    `rfc2136 needs the zone's primary name server: expected HOST or HOST:PORT, found ${server === '' ? 'none' : JSON.stringify(server)}`,
  );
}

/** The error does not quote the URL, which may have a password. */
function parseUrl(server: string): string {
  const url = URL.parse(server);
  if (url && /^https?:$/.test(url.protocol) && url.href === url.origin + url.pathname)
    return url.href.replace(/\/$/, '');
  throw new DnsProviderError(
    'login',
    "invalid server of the provider's API: expected https://HOST/PATH without a login or query. Leave it out to use the provider's own",
  );
}
