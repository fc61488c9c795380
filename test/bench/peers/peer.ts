import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCommand } from '#deploy/local/lan.ts';
import { aptOptionsFor } from './other-release.ts';

/** A program that Shoal is compared with, and its Debian packages. */
export interface Peer {
  readonly name: string;
  /** Required programs. */
  readonly programs: readonly string[];
  /** Debian packages that --install unpacks without registering them or starting their services. */
  readonly packages: readonly string[];
  /** Debian packages that must be installed, because the peer needs their libraries or programs. */
  readonly needs: readonly string[];
  /** Debian release of the packages, if not the machine's. Installed programs do not count then. */
  readonly release?: string;
  /** Packages to unpack that come from the machine's own release, although `release` names another. */
  readonly machinePackages?: readonly string[];
  /** For a peer that Debian has no package of. */
  readonly build?: PeerBuild;
}

interface PeerBuild {
  /** Completes the sentence "--install …". */
  readonly how: string;
  /** Puts the peer's programs into the folder `programs`. `temporary` is removed afterwards. */
  run(programs: string, temporary: string): Promise<void>;
}

/** Paths of a peer's programs. */
export interface Programs {
  /** Returns the absolute path of a program. */
  path(program: string): string;
  /** PATH for the peer's processes, which start each other by name. */
  readonly searchPath: string;
}

const REPO = join(import.meta.dirname, '..', '..', '..');
const SYSTEM_FOLDERS = ['/usr/local/sbin', '/usr/local/bin', '/usr/sbin', '/usr/bin', '/sbin', '/bin'];

/** Returns the peer's programs, installed or unpacked; undefined if there are none. */
export function findPeer(peer: Peer): Programs | undefined {
  const own = ['usr/sbin', 'usr/bin'].map((folder) => join(unpackedIn(peer), folder));
  const places = peer.release === undefined ? [SYSTEM_FOLDERS, [...own, ...SYSTEM_FOLDERS]] : [own];
  return places
    .map((folders) => ({
      path: (program: string) => inFolders(folders, program) ?? program,
      searchPath: [...new Set([...folders, ...SYSTEM_FOLDERS])].join(':'),
      complete: peer.programs.every((program) => inFolders(folders, program) !== undefined),
    }))
    .find(({ complete }) => complete);
}

function inFolders(folders: readonly string[], program: string): string | undefined {
  return folders.map((folder) => join(folder, program)).find((path) => existsSync(path));
}

/** Below node_modules, which Git ignores. */
function unpackedIn({ name }: Peer): string {
  return join(REPO, 'node_modules', '.peers', name);
}

/** Returns instructions for installing the peer. */
export function howToGet(peer: Peer): string {
  if (peer.build !== undefined)
    return `${peer.name} is not on this machine: run this again with --install, which ${peer.build.how}`;
  const debian = ['Debian', peer.release].filter((part) => part !== undefined).join(' ');
  const unpack =
    `${peer.name} is not on this machine: run this again with --install, which unpacks ` +
    `${peer.packages.join(', ')} of ${debian} into ${unpackedIn(peer)}`;
  if (peer.release !== undefined) return unpack;
  const packages = [...peer.packages, ...peer.needs].join(' ');
  return `${unpack}, or install them with apt-get install --no-install-recommends ${packages}`;
}

async function buildPeer(build: PeerBuild, to: string, folder: string): Promise<void> {
  const programs = join(to, 'usr/bin');
  await mkdir(programs, { recursive: true });
  await build.run(programs, folder);
}

/** Fetches the peer's packages and unpacks them: no service is registered or started. */
export async function installPeer(peer: Peer): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'shoal-bench-peer-'));
  try {
    if (peer.build !== undefined) return await buildPeer(peer.build, unpackedIn(peer), folder);
    const options = peer.release === undefined ? [] : await aptOptionsFor(peer.release, join(folder, 'apt'));
    const download = ['sh', '-c', 'cd "$1" && shift && apt-get download -q "$@"', 'sh', folder] as const;
    await runCommand([...download, ...options, ...peer.packages]);
    if (peer.machinePackages !== undefined) await runCommand([...download, ...peer.machinePackages]);
    const unpacked = join(folder, 'unpacked');
    for (const file of (await readdir(folder)).filter((name) => name.endsWith('.deb'))) {
      await runCommand(['dpkg-deb', '-x', join(folder, file), unpacked]);
    }
    await rm(unpackedIn(peer), { recursive: true, force: true });
    await mkdir(join(unpackedIn(peer), '..'), { recursive: true });
    await runCommand(['cp', '-a', unpacked, unpackedIn(peer)]);
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}
