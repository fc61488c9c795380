/** Provides npm packages exactly as the lock file names them. Runs on Node 20 too, which fetches Node 26 with it. */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';

/** @typedef {{ readonly name: string, readonly version: string, readonly integrity: string }} Locked */
/** @typedef {Readonly<Record<string, Locked>>} Lock The keys are paths such as `node_modules/yaml`. */

/** The part of package-lock.json that servers need, from `npm run gen`: npm never packs the original. */
export const LOCK_COPY = 'deploy/package/lock.json';
/** Where npm records the packages that it has verified and installed. */
export const INSTALLED = 'node_modules/.package-lock.json';
/** Matches the packages that are built for one processor of servers: Node and native modules. */
export const OF_PROCESSOR = /-linux-(x64|arm64)$/;

const OF_DEVELOPMENT = /^node_modules\/(@biomejs\/|@types\/|undici-types$)/;
const FETCH_MS_MAX = 30 * 60_000;
/** Registry, proxy and certificates stay the user's. `--prefix` would hide the machine's npmrc. */
const NPM_CI = [
  ...['ci', '--ignore-scripts', '--no-bin-links', '--no-audit', '--no-fund', '--no-update-notifier'],
  ...['--no-global', '--no-dry-run', '--package-lock', '--install-strategy=hoisted', '--loglevel=error'],
];

/**
 * Returns the packages that servers of any processor need.
 * @param {string} repo
 * @returns {Lock}
 */
export function readLock(repo) {
  const original = join(repo, 'package-lock.json');
  const text = readFileSync(existsSync(original) ? original : join(repo, LOCK_COPY), 'utf8');
  const needed = Object.entries(JSON.parse(text).packages).filter(isForServers);
  return Object.fromEntries(
    needed.map(([path, entry]) => {
      const { version, integrity } = entry;
      const name = entry.name ?? path.replace(/^.*node_modules\//, '');
      if (!integrity) throw new Error(`the lock file has no checksum for ${name}: restore package-lock.json`);
      return [path, { name, version, integrity }];
    }),
  );
}

function isForServers([path, { dev, link, cpu }]) {
  if (!path.startsWith('node_modules/') || dev || link || OF_DEVELOPMENT.test(path)) return false;
  return cpu === undefined || OF_PROCESSOR.test(path);
}

/** @param {Lock} lock */
export function lockText(lock) {
  return `${JSON.stringify({ packages: lock }, undefined, 2)}\n`;
}

/**
 * Returns the folder of each package by its path. Those that are not installed with the same checksum are fetched into the
 * empty folder `work`.
 * @param {string} repo
 * @param {Lock} lock
 * @param {string} work
 * @returns {Map<string, string>}
 */
export function providePackages(repo, lock, work) {
  // npx installs dependencies beside the program.
  const roots = basename(dirname(repo)) === 'node_modules' ? [dirname(dirname(repo)), repo] : [repo];
  const installed = new Map(roots.flatMap(installedIn));
  const missing = Object.values(lock).filter(({ integrity }) => !installed.has(integrity));
  const folders = new Map([...installed, ...(missing.length > 0 ? fetchPackages(repo, missing, work) : [])]);
  return new Map(Object.entries(lock).map(([path, { integrity }]) => [path, folders.get(integrity)]));
}

/** Returns pairs of checksum and folder. */
function installedIn(root) {
  return Object.entries(jsonIn(join(root, INSTALLED))?.packages ?? {})
    .filter(([path, { version }]) => jsonIn(join(root, path, 'package.json'))?.version === version)
    .map(([path, { integrity }]) => [integrity, join(root, path)]);
}

function jsonIn(path) {
  try {
    return JSON.parse(readFileSync(path, 'utf8'));
  } catch {
    return undefined;
  }
}

/** Lets `npm ci` fetch and verify. Its lock file names no processors or dependencies, so it takes just these, on any system. */
function fetchPackages(repo, wanted, work) {
  const aliases = wanted.map(({ name, version }, at) => [`locked-${at}`, `npm:${name}@${version}`]);
  const manifest = { dependencies: Object.fromEntries(aliases) };
  const places = wanted.map((locked, at) => [`node_modules/locked-${at}`, locked]);
  const packages = { '': manifest, ...Object.fromEntries(places) };
  writeFileSync(join(work, 'package.json'), JSON.stringify(manifest));
  writeFileSync(join(work, 'package-lock.json'), JSON.stringify({ lockfileVersion: 3, packages }));
  if (existsSync(join(repo, '.npmrc')))
    writeFileSync(join(work, '.npmrc'), readFileSync(join(repo, '.npmrc')));
  // `--prefer-offline` would fail on a cached list of versions that lacks the wanted one.
  const failure = whyNpmFails(work, ['--offline']) && whyNpmFails(work, []);
  if (failure === undefined) return places.map(([path, { integrity }]) => [integrity, join(work, path)]);
  const what =
    wanted.length > 2 ? `${wanted.length} npm packages` : wanted.map(({ name }) => name).join(' and ');
  throw new Error(`cannot fetch ${what} with the checksums of the lock file: ${failure}`);
}

function whyNpmFails(cwd, options) {
  const opts = { cwd, encoding: 'utf8', stdio: ['ignore', 'ignore', 'pipe'], timeout: FETCH_MS_MAX };
  const { status, signal, stderr, error } = spawnSync('npm', [...NPM_CI, ...options], opts);
  if (status === 0) return undefined;
  if (signal === 'SIGINT') throw new Error('npm was interrupted');
  if (error?.code === 'ENOENT') return 'there is no npm in PATH: install it';
  return `check the registry and the proxy in "npm config list"\n${error?.message ?? stderr.trim()}`;
}
