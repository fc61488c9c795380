import { parseByteSize } from '../../base/bytes.ts';
import { parseDuration } from '../../base/duration.ts';
import { formatSubnet, isIpv4, isIpv6, parseAddress6, parseSubnet, parseSubnet6 } from '../../base/ip.ts';
import type { ForwardAuth, Header, RateLimit, RouteProtocol } from '../ingress/route.ts';
import { BOOLEAN, type ValueType } from './value-types.ts';

/*
 * The values of the labels `shoal.http.*`, `shoal.ingress.*` and `shoal.acme.*`. No parsed value contains a control
 * character. Only values of headers, and of HSTS, contain a space or a character that HAProxy interprets.
 */

/** Items separated by commas or white space; repeated ones count once. */
function listOf<T>(
  what: string,
  max: number,
  example: string,
  parseItem: (text: string) => T | undefined,
): ValueType<readonly T[]> {
  return {
    expected: `1 to ${max} ${what} separated by commas, such as ${example}`,
    parse(text) {
      const items = text.split(/[\s,]+/).filter((item) => item !== '');
      if (items.length === 0 || items.length > max) return undefined;
      const values = items.map(parseItem).filter((value) => value !== undefined);
      return values.length === items.length ? [...new Set(values)] : undefined;
    },
  };
}

function matching(expected: string, pattern: RegExp): ValueType<string> {
  return { expected, parse: (text) => (pattern.test(text) ? text : undefined) };
}

/** RFC 1035, section 2.3.4. */
const HOST_CHARS_MAX = 253;
const DNS_LABEL = /^[a-z\d]([a-z\d-]{0,61}[a-z\d])?$/;

/** Returns a host name in lowercase ASCII without a final dot; undefined for an IP address or any other text. */
function parseHostName(text: string): string | undefined {
  // URL would also accept a port, a path, a user and percent signs.
  if (text.length > HOST_CHARS_MAX + 1 || !/^[\p{L}\p{M}\p{N}.-]+$/u.test(text)) return undefined;
  const host = URL.parse(`http://${text}`)?.hostname.replace(/\.$/, '') ?? '';
  const isValid = host.length <= HOST_CHARS_MAX && host.split('.').every((label) => DNS_LABEL.test(label));
  return isValid && !isIpv4(host) ? host : undefined;
}

function parseHostPattern(text: string): string | undefined {
  if (!text.startsWith('*.')) return parseHostName(text);
  const parent = parseHostName(text.slice(2));
  return parent === undefined || parent.length + 2 > HOST_CHARS_MAX ? undefined : `*.${parent}`;
}

export const HOSTS = listOf(
  'host names without scheme, port and path,',
  100,
  'shop.example.com or *.example.com',
  parseHostPattern,
);

const PATH_CHARS_MAX = 255;

/** Returns the path without a final slash. Requests are normalised, so none could match `%`, `//` or a segment of dots. */
function parsePath(text: string): string | undefined {
  if (text === '/') return text;
  const path = text.replace(/\/$/, '');
  const isValid = path.length <= PATH_CHARS_MAX && /^(\/[\w.~@:+=-]+)+$/.test(path);
  return isValid && !/\/\.\.?(\/|$)/.test(path) ? path : undefined;
}

export const PATH: ValueType<string> = {
  expected: `a path such as /api/v1, of at most ${PATH_CHARS_MAX} letters, digits and the characters . _ ~ @ : + = -`,
  parse: parsePath,
};

function parsePort(text: string): number | undefined {
  return /^[1-9]\d{0,4}$/.test(text) && Number(text) <= 65_535 ? Number(text) : undefined;
}

export const PORT: ValueType<number> = { expected: 'a port from 1 to 65535', parse: parsePort };

export const PROTOCOL: ValueType<RouteProtocol> = {
  expected: 'http, h2c, grpc (the same as h2c) or tls',
  parse: (text) =>
    text === 'grpc' ? 'h2c' : (['http', 'h2c', 'tls'] as const).find((each) => each === text),
};

/** Parses to SCHEME://HOST[:PORT][/PATH] without a final slash. */
export const REDIRECT_TARGET: ValueType<string> = {
  expected: 'a host name or an address without a query, such as example.com or https://example.com/shop',
  parse(text) {
    const [, scheme = 'https://', name = '', port, rest = '/'] =
      /^(https?:\/\/)?([^/:]+)(?::(\d+))?(\/.*)?$/.exec(text) ?? [];
    const [host, path] = [parseHostName(name), parsePath(rest)];
    if (host === undefined || path === undefined || (port && !parsePort(port))) return undefined;
    return `${scheme}${host}${port ? `:${port}` : ''}${path === '/' ? '' : path}`;
  },
};

const OBJECT_NAME = /^[a-zA-Z\d][\w.-]{0,63}$/;

export function nameOfA(kind: 'secret' | 'config' | 'service'): ValueType<string> {
  return matching(`the name of a ${kind}`, OBJECT_NAME);
}

/** True selects a default name. */
export const COOKIE: ValueType<string | boolean> = {
  expected: 'true, false, or the name of a cookie, of at most 64 letters, digits, - and _',
  parse: (text) => BOOLEAN.parse(text) ?? (/^\w[\w-]{0,63}$/.test(text) ? text : undefined),
};

/** Parses to CIDR without host bits. */
export const SUBNETS = listOf('IP addresses or subnets', 200, '10.0.0.0/8,2001:db8::1', (text) => {
  const cidr = text.includes('/') ? text : `${text}/${isIpv6(text) ? 128 : 32}`;
  const subnet = parseSubnet(cidr) ?? parseSubnet6(cidr);
  return subnet && formatSubnet(subnet);
});

export const FORWARD_AUTH: ValueType<ForwardAuth> = {
  expected: 'a service and a path, such as auth/verify or auth/api/verify?group=staff',
  parse(text) {
    const [, service = '', path = '/', query = ''] =
      /^([^/?]+)(\/[^?]*)?(\?[\w.~@:+=&/-]{1,255})?$/.exec(text) ?? [];
    const isValid = OBJECT_NAME.test(service) && parsePath(path) !== undefined;
    return isValid ? { service, path: path + query } : undefined;
  },
};

const PERIODS_MS: Readonly<Record<string, number>> = { s: 1_000, m: 60_000, h: 3_600_000 };
const REQUESTS_MAX = 1_000_000;

export const RATE_LIMIT: ValueType<RateLimit> = {
  expected: `1 to ${REQUESTS_MAX} requests per second, minute or hour, such as 100/s, 20/m or 500/h`,
  parse(text) {
    const [, count, unit = ''] = /^([1-9]\d*)\/([smh])$/.exec(text) ?? [];
    const [requests, periodMs] = [Number(count), PERIODS_MS[unit]];
    return periodMs !== undefined && requests <= REQUESTS_MAX ? { requests, periodMs } : undefined;
  },
};

export const BODY_SIZE: ValueType<number> = {
  expected: 'a size from 1 byte to 1T, such as 10M',
  parse(text) {
    const bytes = parseByteSize(text) ?? 0;
    return bytes >= 1 && bytes <= 1_024 ** 4 ? bytes : undefined;
  },
};

export const MEMORY_SIZE: ValueType<number> = {
  expected: 'a size from 32M to 1T, such as 1G',
  parse(text) {
    const bytes = BODY_SIZE.parse(text) ?? 0;
    return bytes >= 32 * 1_024 ** 2 ? bytes : undefined;
  },
};

/** These headers delimit messages or belong to one connection. Changing them would let one request pass for two. */
const FRAMING_HEADERS =
  /^(connection|content-length|keep-alive|proxy-connection|te|trailer|transfer-encoding|upgrade)$/i;
const HEADERS_MAX = 20;
/** HAProxy adds headers within the space that it reserves in a message's buffer. */
const HEADERS_CHARS_MAX = 3_000;

function parseHeaderName(text: string): string | undefined {
  return /^[a-z\d][\w-]{0,63}$/i.test(text) && !FRAMING_HEADERS.test(text) ? text : undefined;
}

function parseHeader(text: string): Header | undefined {
  const [, name = '', value = ''] = /^([^:]*):([ -~]*)$/.exec(text.trim()) ?? [];
  // In "X-A: 1, X-B: 2" the user means two headers, and would get one.
  const hidesHeader = /[,;] *\w+-[\w-]+:( |$)/.test(value);
  return parseHeaderName(name) === undefined || hidesHeader ? undefined : { name, value: value.trim() };
}

export const HEADER_NAMES = listOf(
  'names of headers',
  HEADERS_MAX,
  'Remote-User,Remote-Groups',
  parseHeaderName,
);

export const HEADERS: ValueType<readonly Header[]> = {
  expected: `1 to ${HEADERS_MAX} different headers in at most ${HEADERS_CHARS_MAX} ASCII characters, separated by |, such as "X-Frame-Options: DENY | Server:", and none that frames messages, such as Content-Length`,
  parse(text) {
    if (text.length > HEADERS_CHARS_MAX) return undefined;
    const items = text.split('|');
    const headers = items.map(parseHeader).filter((header) => header !== undefined);
    const names = new Set(headers.map(({ name }) => name.toLowerCase()));
    return names.size === items.length && items.length <= HEADERS_MAX ? headers : undefined;
  },
};

/** A header that a request is tested for. */
export const HEADER_MATCH: ValueType<Header> = {
  expected: 'a header with a value of letters, digits, . - and _, such as "X-Canary: always"',
  parse(text) {
    const header = parseHeader(text);
    return header && /^\w[\w.-]{0,127}$/.test(header.value) ? header : undefined;
  },
};

/** One year, which the browsers' preload list asks for. */
const HSTS_DEFAULT = 'max-age=31536000';

/** Parses to the value of Strict-Transport-Security (RFC 6797), or to false. */
export const HSTS: ValueType<string | false> = {
  expected:
    'true (one year), false, a duration, or a value such as "max-age=63072000; includeSubDomains; preload"',
  parse(text) {
    const isOn = BOOLEAN.parse(text);
    if (isOn !== undefined) return isOn && HSTS_DEFAULT;
    const ms = parseDuration(text);
    const value = ms === undefined ? text : `max-age=${Math.round(ms / 1_000)}`;
    return /^max-age=\d{1,9}(; ?(includeSubDomains|preload)){0,2}$/i.test(value) ? value : undefined;
  },
};

/** Selects nodes by one of their labels. */
export interface NodeSelector {
  readonly key: string;
  /** Absent if any value matches. */
  readonly value?: string;
}

export const NODE_SELECTOR: ValueType<NodeSelector> = {
  expected: 'a label of nodes, as KEY or KEY=VALUE',
  parse(text) {
    const [, key, value] = /^(\w[\w./-]{0,127})(?:=([\w./:@-]{1,128}))?$/.exec(text) ?? [];
    return key === undefined ? undefined : { key, ...(value !== undefined && { value }) };
  },
};

export const EMAIL = matching('an e-mail address', /^[\w.+-]{1,64}@[a-z\d-]{1,63}(\.[a-z\d-]{1,63}){1,8}$/i);

export const HTTPS_URL: ValueType<string> = {
  expected: 'an address that starts with https://, without user and password',
  parse: (text) => (/^https:\/\/(?![^/]*@)[!-~]{1,1024}$/.test(text) ? URL.parse(text)?.href : undefined),
};

/** In the forms that `dns.setServers` of Node.js takes. */
export const NAME_SERVERS = listOf(
  'IP addresses with optional ports',
  8,
  '10.0.0.2,[fd00::2]:5353',
  (text) => {
    const [, v6 = text, v4 = text, port = '53'] = /^(?:\[(.+)\]|([\d.]+)):(\d+)$/.exec(text) ?? [];
    const isAddress = isIpv4(v4) || parseAddress6(v6) !== undefined;
    return isAddress && parsePort(port) !== undefined ? text : undefined;
  },
);
