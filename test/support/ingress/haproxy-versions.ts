import { chmodSync, mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCommand } from '#deploy/local/lan.ts';
import { PEERS, TOOLS } from '../../bench/ingress/proxies.ts';
import { findPeer, installPeer, type Peer } from '../../bench/peers/peer.ts';

/* The HAProxy of Debian 12 and of Debian 13, each with the libraries of its release, so that both run on any machine. */

const COMMON = 'haproxy libc6 libpcre2-8-0 libcrypt1 libstdc++6 libopentracing1 libgcc-s1 libzstd1 zlib1g';

function haproxyOf(release: string, libraries: string): Peer {
  const packages = `${COMMON} ${libraries}`.split(' ');
  return { name: `haproxy-${release}`, programs: ['haproxy'], release, packages, needs: [] };
}

const HAPROXIES = {
  '2.6': haproxyOf(
    'bookworm',
    'libssl3 liblua5.3-0 libopentracing-c-wrapper0 libsystemd0 libcap2 libgcrypt20 libgpg-error0 liblz4-1 liblzma5',
  ),
  '3.0': haproxyOf('trixie', 'libssl3t64 liblua5.4-0 libopentracing-c-wrapper0t64 libjemalloc2'),
};

export type HaproxyVersion = keyof typeof HAPROXIES;
export const HAPROXY_VERSIONS = Object.keys(HAPROXIES) as HaproxyVersion[];

/** HAProxy's master runs its `argv[0]` at each reload. */
const LAUNCHER = `#!/bin/sh
root=$(dirname "$(readlink -f "$0")")
libraries=$(printf '%s:' "$root"/lib/*-linux-gnu "$root"/usr/lib/*-linux-gnu)
loader=$(find "$root" -type f -name 'ld-linux*.so.*')
exec "$loader" --argv0 "$0" --library-path "$libraries" "$root/usr/sbin/haproxy" "$@"
`;

/** Returns a copy of HAProxy that all users can run, wherever the checkout is. */
export async function openHaproxy(version: HaproxyVersion): Promise<Disposable & { readonly path: string }> {
  const root = join(await programOf(HAPROXIES[version], 'haproxy'), '../../..');
  const folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-haproxy-'));
  const path = join(folder.path, 'haproxy');
  await runCommand(['cp', '-a', `${root}/.`, folder.path]);
  writeFileSync(path, LAUNCHER);
  for (const each of [folder.path, path]) chmodSync(each, 0o755);
  return { path, [Symbol.dispose]: () => folder.remove() };
}

/** Fetches what the tests of proxies run, so that they need no network. */
export async function fetchProxies(): Promise<void> {
  for (const peer of [...Object.values(HAPROXIES), PEERS, TOOLS]) await maybeInstall(peer);
}

export async function programOf(peer: Peer, program: string): Promise<string> {
  await maybeInstall(peer);
  return findPeer(peer)?.path(program) ?? program;
}

async function maybeInstall(peer: Peer): Promise<void> {
  if (findPeer(peer) === undefined) await installPeer(peer);
}
