import { hash } from 'node:crypto';
import { existsSync, mkdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { runCommand } from '#deploy/local/run.ts';

const CACHE = join(import.meta.dirname, '../../../node_modules/.cache/debian');
const MIRROR = 'http://deb.debian.org/debian';
/** What Shoal's package depends on or recommends: fetched, but not installed, because the servers reach no mirror. */
const FETCHED = 'crun conmon nftables iproute2 catatonit conntrack procps haproxy';

export type DebianRelease = 'bookworm' | 'trixie';

/** Returns a folder with a small Debian and systemd. The first call with these packages fetches it from Debian's mirror. */
export async function debianRoot(release: DebianRelease): Promise<string> {
  const folder = join(CACHE, `${release}-${hash('sha256', FETCHED).slice(0, 8)}`);
  if (existsSync(folder)) return folder;
  const unfinished = `${folder}.${process.pid}`;
  mkdirSync(CACHE, { recursive: true });
  const settings = [
    '--aptopt=APT::Install-Recommends "false"',
    '--aptopt=APT::Get::Assume-Yes "true"',
    '--dpkgopt=force-unsafe-io',
  ];
  const fetch = `--customize-hook=chroot "$1" sh -c "apt-get clean && apt-get install --download-only ${FETCHED}"`;
  try {
    await runCommand([
      ...(['mmdebstrap', '--quiet', '--variant=minbase', '--include=systemd-sysv,dbus'] as const),
      ...[...settings, '--skip=cleanup/apt', fetch, release, unfinished, MIRROR],
    ]);
    renameSync(unfinished, folder);
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
  return folder;
}
