import { invalid } from '../base/errors.ts';
import { parseBoolean, percentDecoded } from '../base/text.ts';

export const SYSLOG_OPTIONS = [
  ...['syslog-address', 'syslog-facility', 'syslog-format'],
  ...['syslog-tls-ca-cert', 'syslog-tls-cert', 'syslog-tls-key', 'syslog-tls-skip-verify'],
];

/** Names by number (RFC 5424, 6.2.1). Numbers 12 to 15 have none. */
const FACILITIES = [
  ...'kern user mail daemon auth syslog lpr news uucp cron authpriv ftp'.split(' '),
  ...['', '', '', ''],
  ...'local0 local1 local2 local3 local4 local5 local6 local7'.split(' '),
];
const FORMATS = ['', 'rfc3164', 'rfc5424', 'rfc5424micro'] as const;
const DEFAULT_PORT = 514;

export interface TlsFiles {
  readonly ca: string | undefined;
  readonly cert: string | undefined;
  readonly key: string | undefined;
  readonly verify: boolean;
}

/** Where lines are sent. `local` is a Unix socket of either type. */
export type LogAddress =
  | { readonly scheme: 'local' | 'unix' | 'unixgram'; readonly path: string }
  | { readonly scheme: 'udp' | 'tcp'; readonly host: string; readonly port: number }
  | { readonly scheme: 'tcp+tls'; readonly host: string; readonly port: number; readonly tls: TlsFiles };

export interface SyslogSettings {
  readonly address: LogAddress;
  readonly facility: number;
  /** The default, '', is RFC 3164 without the host name. */
  readonly format: (typeof FORMATS)[number];
}

/** Parses the options of the syslog driver. Throws INVALID_ARGUMENT for an invalid value. */
export function syslogSettings(options: Readonly<Record<string, string>>): SyslogSettings {
  const { 'syslog-format': named = '' } = options;
  const format = FORMATS.find((known) => known === named);
  if (format === undefined)
    throw invalid(`invalid syslog format "${named}": expected rfc3164, rfc5424 or rfc5424micro`);
  return {
    address: addressOf(options),
    facility: facilityOf(options['syslog-facility'] || 'daemon'),
    format,
  };
}

function facilityOf(text: string): number {
  const number = /^\d+$/.test(text) ? Number(text) : FACILITIES.indexOf(text);
  if (number >= 0 && number < FACILITIES.length) return number;
  throw invalid(`invalid syslog facility "${text}": expected a name such as daemon or local0, or 0 to 23`);
}

function addressOf(options: Readonly<Record<string, string>>): LogAddress {
  const text = options['syslog-address'];
  if (!text) return { scheme: 'local', path: '/dev/log' };
  const url = URL.parse(text);
  const scheme = url?.protocol.slice(0, -1);
  if ((scheme === 'unix' || scheme === 'unixgram') && url?.pathname.startsWith('/'))
    return { scheme, path: percentDecoded(url.pathname) };
  if (url?.hostname && url.port !== '0') {
    const server = { host: url.hostname.replace(/^\[(.*)\]$/, '$1'), port: Number(url.port || DEFAULT_PORT) };
    if (scheme === 'udp' || scheme === 'tcp') return { scheme, ...server };
    if (scheme === 'tcp+tls') return { scheme, ...server, tls: tlsFilesOf(options) };
  }
  throw invalid(
    `invalid syslog-address "${text}": expected udp://, tcp:// or tcp+tls:// with HOST[:PORT], or unix:// or unixgram:// with a path`,
  );
}

function tlsFilesOf(options: Readonly<Record<string, string>>): TlsFiles {
  const { 'syslog-tls-ca-cert': ca, 'syslog-tls-cert': cert, 'syslog-tls-key': key } = options;
  if (!cert !== !key) throw invalid('syslog-tls-cert and syslog-tls-key must be given together');
  // Any value but "false" skips the check; in Docker even that does.
  const verify = parseBoolean(options['syslog-tls-skip-verify'] ?? 'false') === false;
  return { ca, cert, key, verify };
}
