import { readdir, readlink } from 'node:fs/promises';
import { bindingOf, openSockets } from './procnet.ts';

/** The start of the kernel's default `ip_local_port_range`. Clients of UDP, such as resolvers, bind ports from there. */
const CLIENT_PORT_MIN = 32_768;
/** A server opens its socket early, and its workers inherit it. */
const PROCESSES_MAX = 64;
const DESCRIPTORS_MAX = 1_024;

/**
 * Whether one of these processes accepts connections or datagrams from other machines. They share a network namespace, which may
 * also have the sockets of another container, or of the host.
 */
export async function hasListener(pids: readonly number[]): Promise<boolean> {
  const [first] = pids;
  if (first === undefined) return false;
  const sockets = [
    ...openSockets(first, 'tcp'),
    ...openSockets(first, 'udp').filter(({ port }) => port < CLIENT_PORT_MIN),
  ].filter(({ address }) => bindingOf(address) !== 'loopback');
  const links = new Set(sockets.map(({ inode }) => `socket:[${inode}]`));
  if (links.size === 0) return false;
  for (const pid of pids.slice(0, PROCESSES_MAX))
    if ((await descriptorsOf(pid)).some((link) => links.has(link))) return true;
  return false;
}

/** The process may end, or close a descriptor, at any time. */
async function descriptorsOf(pid: number): Promise<string[]> {
  const names = await readdir(`/proc/${pid}/fd`).catch(() => []);
  const links = names
    .slice(0, DESCRIPTORS_MAX)
    .map((name) => readlink(`/proc/${pid}/fd/${name}`).catch(() => ''));
  return await Promise.all(links);
}
