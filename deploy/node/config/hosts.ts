import { readFileSync, readlinkSync } from 'node:fs';
import { invalid, refused } from '#proto/base/errors.ts';
import { addressOf, hostAndPort, USUAL_SOCKET } from '#proto/http/hosts.ts';
import type { Listen } from '#proto/http/server.ts';
import { passedDescriptors, STORED_PREFIX } from '../passed-descriptors.ts';

/** Where the Engine API listens, and for whom. */
export interface HostOpts {
  /** At least one of `unix:///path`, `tcp://host:port` or `fd://`. */
  readonly hosts: readonly string[];
  /** Group that may use the Unix sockets. */
  readonly group: string;
  readonly tls?: {
    readonly caFile?: string;
    readonly certFile: string;
    readonly keyFile: string;
    readonly verify: boolean;
  };
}

/** Normalises a value of `-H` with `addressOf`. Throws INVALID_ARGUMENT if it is not an address. */
export function parseHost(text: string, tls = false): string {
  const address = addressOf(text, tls);
  if (address !== undefined) return address;
  throw invalid(
    `invalid bind address (${text}): expected unix:///PATH, tcp://ADDRESS:PORT or fd://, such as unix://${USUAL_SOCKET}`,
  );
}

/** Returns the sockets on which the API listens. FAILED_PRECONDITION for `fd://` if systemd passed no such socket. */
export function listensOf(opts: HostOpts): Listen[] {
  const tls = tlsOf(opts);
  return opts.hosts.flatMap((host): Listen[] => {
    const [scheme, address = ''] = host.split('://');
    if (scheme === 'unix') return [{ kind: 'unix', path: address, group: opts.group }];
    if (scheme === 'fd')
      return passedSockets(address).map((fd) => ({ kind: 'fd', fd, ...(isUnix(fd) ? {} : tls) }));
    return [{ kind: 'tcp', ...hostAndPort(address), ...tls }];
  });
}

function tlsOf({ tls }: HostOpts): Pick<Extract<Listen, { kind: 'tcp' }>, 'tls'> {
  if (tls === undefined) return {};
  const read = (path: string): string => readFileSync(path, 'utf8');
  const ca = tls.verify && tls.caFile !== undefined ? { ca: read(tls.caFile) } : {};
  return { tls: { cert: read(tls.certFile), key: read(tls.keyFile), ...ca } };
}

/**
 * Returns the file descriptors of the sockets that systemd passed to this process: all, or the one with this number.
 */
function passedSockets(wanted: string): number[] {
  const all = passedDescriptors()
    .filter(({ name }) => !name.startsWith(STORED_PREFIX))
    .map(({ fd }) => fd);
  if (all.length === 0)
    throw refused('no sockets found via socket activation: make sure the service was started by systemd');
  if (wanted === '' || wanted === '*') return all;
  if (all.includes(Number(wanted))) return [Number(wanted)];
  throw refused(`fd://${wanted}: systemd passed the file descriptors ${all.join(', ')} alone`);
}

function isUnix(fd: number): boolean {
  const inode = /^socket:\[(\d+)\]$/.exec(readlinkSync(`/proc/self/fd/${fd}`))?.[1];
  return new RegExp(` ${inode}(?: |$)`, 'm').test(readFileSync('/proc/net/unix', 'latin1'));
}

const ATTACK_SURFACE = `
         Access to the remote API is equivalent to root access on the host. Refer
         to the 'Docker daemon attack surface' section in the documentation for
         more information: https://docs.docker.com/go/attack-surface/`;

/** Returns dockerd's warnings about TCP addresses without client verification, as `docker info` shows them. */
export function hostWarnings({ hosts, tls }: Omit<HostOpts, 'group'>): string[] {
  if (tls?.verify) return [];
  const how = tls === undefined ? 'encryption' : 'TLS client verification';
  return hosts
    .filter((host) => host.startsWith('tcp://'))
    .map((host) => host.replace('tcp://', tls === undefined ? 'http://' : 'https://'))
    .map((url) => `API is accessible on ${url} without ${how}.${ATTACK_SURFACE}`);
}
