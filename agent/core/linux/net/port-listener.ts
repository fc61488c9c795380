import { readlinkSync } from 'node:fs';
import { entryNames, maybeReadText } from '../files/maybe-read.ts';
import { allPids } from '../processes/process.ts';

/** Columns of a listening socket in /proc/net/tcp: number, local port, remote address, state, five others, inode. */
const LISTENER_ROW = /^ *\d+: [0-9A-F]+:([0-9A-F]{4}) \S+ 0A(?: +\S+){5} +(\d+)/gm;

/**
 * Returns the program that listens on a TCP port of the daemon's namespace, as "nginx (pid 812)". Returns undefined if
 * the port is free, or only the processes `own` listen on it.
 */
export function foreignListener(port: number, own: readonly number[]): string | undefined {
  const sockets = listeningSockets(port);
  const socket = sockets.find((each) => !own.some((pid) => holds(pid, each)));
  if (socket === undefined) return undefined;
  const pid = allPids().find((each) => holds(each, socket));
  const name = pid && maybeReadText(`/proc/${pid}/comm`)?.trim();
  return name ? `${name} (pid ${pid})` : 'another program';
}

/** Returns the sockets as /proc/PID/fd names them. */
function listeningSockets(port: number): string[] {
  const text = ['tcp', 'tcp6'].map((file) => maybeReadText(`/proc/self/net/${file}`) ?? '').join('');
  return [...text.matchAll(LISTENER_ROW)]
    .filter(([, hex = '']) => Number.parseInt(hex, 16) === port)
    .map(([, , inode]) => `socket:[${inode}]`);
}

function holds(pid: number, socket: string): boolean {
  return entryNames(`/proc/${pid}/fd`).some((fd) => {
    try {
      return readlinkSync(`/proc/${pid}/fd/${fd}`) === socket;
    } catch {
      // The descriptor was closed meanwhile.
      return false;
    }
  });
}
