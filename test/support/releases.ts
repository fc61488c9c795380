import { existsSync, mkdirSync, mkdtempSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { runCommand } from '#deploy/local/lan.ts';

const REPO = join(import.meta.dirname, '../..');
const CACHE = join(REPO, 'node_modules/.cache/released');

/** The last commit of each earlier release since 0.2.0, oldest first. */
export const RELEASE_COMMITS = {
  '0.2.0': '843fc6ba',
  '0.3.0': 'b04ff6df',
  '0.4.0': 'f92fe164',
  '0.5.0': 'f03949a6',
  '0.6.0': '593723b3',
} as const;

type Release = keyof typeof RELEASE_COMMITS;

export const PREVIOUS_RELEASE = Object.keys(RELEASE_COMMITS).at(-1) as Release;
/** The last release that cannot share a cluster with this one. */
export const TOO_OLD_RELEASE = Object.keys(RELEASE_COMMITS).at(-2) as Release;

const checkouts = new Map<Release, Promise<string>>();

/**
 * Returns the `shoald` of an earlier release, which exists until this process exits. The first call in a clone needs the Git
 * history and npm's registry.
 */
export async function releasedDaemon(release: Release): Promise<string> {
  const checkout = checkouts.get(release) ?? checkOut(release);
  checkouts.set(release, checkout);
  return join(await checkout, 'deploy/bin/shoald');
}

/** The cache cannot be used in place, because Node does not run TypeScript below `node_modules`. */
async function checkOut(release: Release): Promise<string> {
  const cached = await installed(release);
  const directory = mkdtempSync(join(tmpdir(), `shoal-${release}-`));
  process.once('exit', () => rmSync(directory, { recursive: true, force: true }));
  await runCommand(['cp', '-aT', cached, directory]);
  return directory;
}

/** Fills the cache for the tests of upgrades, which have no network. */
export async function fetchReleases(): Promise<void> {
  await installed(PREVIOUS_RELEASE);
  await installed(TOO_OLD_RELEASE);
}

async function installed(release: Release): Promise<string> {
  const target = join(CACHE, RELEASE_COMMITS[release]);
  if (existsSync(target)) return target;
  mkdirSync(CACHE, { recursive: true });
  const part = mkdtempSync(`${target}-`);
  const script =
    'git -C "$0" archive "$1" | tar -x && npm ci --omit=dev --ignore-scripts --no-audit && chmod 755 .';
  try {
    await runCommand(['env', '-C', part, 'sh', '-c', script, REPO, RELEASE_COMMITS[release]]);
    // Another job may have installed it meanwhile.
    if (!existsSync(target)) renameSync(part, target);
    return target;
  } finally {
    rmSync(part, { recursive: true, force: true });
  }
}
