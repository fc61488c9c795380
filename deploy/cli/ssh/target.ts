import { invalid } from '#proto/base/errors.ts';

export interface SshTarget {
  readonly host: string;
  readonly user?: string;
  readonly port?: string;
  /** Path of the daemon's socket. */
  readonly socket?: string;
}

/** Parses `[ssh://][USER@]HOST[:PORT][/SOCKET]`. */
export function parseSshTarget(address: string): SshTarget {
  const url = URL.parse(address.startsWith('ssh://') ? address : `ssh://${address}`);
  if (url === null || !/^[\w[]/.test(url.hostname) || url.password !== '')
    throw invalid(
      `invalid host ${address}: expected [USER@]HOST[:PORT], without a password${bracketHint(address)}`,
    );
  const { username, hostname, port, pathname } = url;
  return {
    host: hostname.replace(/^\[|\]$/g, ''),
    ...(username !== '' && { user: decodeURIComponent(username) }),
    ...(port !== '' && { port }),
    ...(pathname.length > 1 && { socket: decodeURIComponent(pathname) }),
  };
}

function bracketHint(address: string): string {
  const [, before = '', host = ''] = /^((?:ssh:\/\/)?(?:.*@)?)(.*)$/.exec(address) ?? [];
  return bracketed(host) === host ? '' : `. An IPv6 address needs brackets: '${before}${bracketed(host)}'`;
}

/** The reverse of `parseSshTarget`. */
export function sshAddressOf({ user, host, port, socket = '' }: SshTarget): string {
  const login = user === undefined ? '' : `${encodeURIComponent(user)}@`;
  return `ssh://${login}${bracketed(host)}${port === undefined ? '' : `:${port}`}${encodeURI(socket)}`;
}

export function bracketed(host: string): string {
  return host.includes(':') ? `[${host}]` : host;
}
