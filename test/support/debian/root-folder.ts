import { hash } from 'node:crypto';
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { runCommand } from '#deploy/local/lan.ts';
import { uniqueName } from '../unique-name.ts';

const CACHE = join(import.meta.dirname, '../../../node_modules/.cache/debian');
const MIRROR = 'http://deb.debian.org/debian';
/** What Shoal's package depends on or recommends: fetched, but not installed, because the servers reach no mirror. */
const FETCHED = 'libatomic1 crun conmon nftables iproute2 catatonit conntrack procps haproxy';

/** Those, and what `cluster create` adds. */
const NEEDED = `${FETCHED} rsync restic wireguard-tools wireguard-go apparmor`;
const SSH_RELEASE = (process.env['SHOAL_TEST_DEBIAN'] ?? 'trixie') as DebianRelease;
const DELIVERED = ',openssh-server,sudo,ufw';
const APT_OPTIONS = ['--aptopt=APT::Install-Recommends "false"', '--aptopt=APT::Get::Assume-Yes "true"'];

export type DebianRelease = 'bookworm' | 'trixie';

/** Returns a folder with a small Debian and systemd. */
export function debianRoot(release: DebianRelease): Promise<string> {
  return serverRoot(release, '', `${FETCHED} wireguard-tools wireguard-go`);
}

/** Returns a folder with Debian 13, or that of SHOAL_TEST_DEBIAN, as a provider delivers it: with sshd, sudo and ufw, which is off. */
export function sshRoot(): Promise<string> {
  return serverRoot(SSH_RELEASE, DELIVERED, `${NEEDED} docker.io`);
}

/** Like sshRoot(), but all that Shoal needs is installed, and apt has no package lists to read. */
export function preparedRoot(): Promise<string> {
  const options = [
    '--variant=minbase',
    `--include=systemd-sysv,dbus${DELIVERED},${NEEDED.replaceAll(' ', ',')}`,
    ...APT_OPTIONS,
    '--customize-hook=: >"$1/etc/apt/sources.list"',
  ];
  return bootstrap(`${SSH_RELEASE}-${hash('sha256', options.join()).slice(0, 8)}`, SSH_RELEASE, options);
}

/** Fetches the roots that most jobs share, so that no two jobs make the same. */
export async function fetchServerRoots(): Promise<void> {
  await sshRoot();
  await preparedRoot();
}

/** Returns a folder with Debian 13 and its kernel, in which all that Shoal needs is installed: apt is slow under emulation. */
export function guestRoot(): Promise<string> {
  const system = 'linux-image-cloud-amd64 tiny-initramfs udev kmod apparmor openssh-server sudo';
  return serverRoot(
    'trixie',
    ` ${system} ${FETCHED} rsync restic wireguard-tools`.replaceAll(' ', ','),
    'apparmor',
  );
}

/** Returns a folder with the smallest Debian 13 that has what docs/start/production.md asks of a laptop. */
export function laptopRoot(): Promise<string> {
  return serverRoot(
    'trixie',
    ',nodejs,npm,libatomic1,openssh-client,docker-cli,docker-compose,docker-buildx,curl',
    'busybox git',
  );
}

/** Returns the path of Debian 13's uutils, the coreutils of Ubuntu since 25.10: one program for all commands. */
export async function uutilsProgram(): Promise<string> {
  const root = await bootstrap('uutils', 'trixie', ['--variant=extract', '--include=rust-coreutils']);
  return join(root, 'usr/bin/coreutils');
}

function serverRoot(release: DebianRelease, installed: string, fetched: string): Promise<string> {
  return bootstrap(`${release}-${hash('sha256', fetched + installed).slice(0, 8)}`, release, [
    '--variant=minbase',
    `--include=systemd-sysv,dbus${installed}`,
    ...APT_OPTIONS,
    '--skip=cleanup/apt',
    `--customize-hook=chroot "$1" sh -c "apt-get clean && apt-get install --download-only ${fetched}"`,
  ]);
}

/** Returns a tar archive of Debian with these packages, for `docker import`. */
export function debianArchive(
  packages: readonly string[],
  release: DebianRelease = 'bookworm',
): Promise<string> {
  const prefix = release === 'bookworm' ? '' : `${release}-`;
  return bootstrap(`${prefix}${packages[0]}-${hash('sha256', packages.join()).slice(0, 8)}.tar`, release, [
    '--variant=apt',
    `--include=${packages.join()}`,
    ...['doc', 'man', 'locale'].map((name) => `--dpkgopt=path-exclude=/usr/share/${name}/*`),
  ]);
}

export interface Recipe {
  readonly packages: readonly string[];
  /** Commands that this machine's shell runs after the installation, with the root folder as `$1`. */
  readonly steps?: readonly string[];
  /** Patterns of paths that are deleted at the end. */
  readonly without?: readonly string[];
}

/** Like debianArchive(), but without apt and what else no test runs: each node must fetch and unpack the image. */
export function leanArchive(name: string, { packages, steps = [], without = [] }: Recipe): Promise<string> {
  const unused = [
    '/usr/share/{doc,man,locale,info,i18n,perl}',
    '/usr/lib/*/{gconv,perl,libperl*}',
    ...without,
  ];
  const hooks = [...steps, `chroot "$1" bash -c 'rm -rf ${unused.join(' ')}'`];
  const options = [
    '--variant=essential',
    `--include=${packages.join()}`,
    ...hooks.map((hook) => `--customize-hook=${hook}`),
  ];
  return bootstrap(`${name}-${hash('sha256', options.join()).slice(0, 8)}.tar`, 'bookworm', options);
}

/** Returns the path of a cached folder or archive. The first call with a name fetches it from Debian's mirror. */
export async function bootstrap(
  name: string,
  release: DebianRelease,
  options: readonly string[],
): Promise<string> {
  const path = join(CACHE, name);
  if (existsSync(path)) return path;
  const unfinished = join(CACHE, `${uniqueName('')}-${name}`);
  mkdirSync(CACHE, { recursive: true });
  try {
    await runCommand([
      'mmdebstrap',
      '--quiet',
      '--dpkgopt=force-unsafe-io',
      ...options,
      release,
      unfinished,
      MIRROR,
    ]);
    // Another job may have fetched the same.
    if (!existsSync(path)) renameSync(unfinished, path);
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
  return path;
}
