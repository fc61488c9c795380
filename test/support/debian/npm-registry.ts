import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { runCommand } from '#deploy/local/lan.ts';
import { waitFor } from '../wait-for.ts';
import type { ServerLan } from './server-lan.ts';

const REPO = join(import.meta.dirname, '../../..');
const CACHE = join(REPO, 'node_modules/.cache/npm-packages');
const PORT = 4873;

/** An entry of the lock file. Its other fields are those of the package's manifest. */
interface Locked {
  readonly name: string;
  readonly version: string;
  readonly integrity?: string;
  readonly dev?: true;
  readonly os?: readonly string[];
}

/** Serves what the lock file names for users on Linux as npm's registry does, until the network closes. Returns its address. */
export async function serveNpmPackages(lan: ServerLan): Promise<string> {
  const url = `http://${lan.address}:${PORT}`;
  const packages = lockedPackages();
  await fetchPackages(packages.filter((one) => !existsSync(fileOf(one))));
  const answers: Record<string, unknown> = Object.fromEntries(
    packages.map((one) => [pathOf(one), fileOf(one)]),
  );
  for (const [name, all] of Map.groupBy(packages, (one) => one.name)) {
    const versions = all.map((one) => [
      one.version,
      { ...one, dist: { tarball: url + pathOf(one), integrity: one.integrity } },
    ]);
    answers[`/${name}`] = { name, 'dist-tags': {}, versions: Object.fromEntries(versions) };
  }
  const file = join(lan.folder, 'npm.json');
  writeFileSync(file, JSON.stringify(answers));
  lan.start(process.execPath, join(import.meta.dirname, 'http-answers.ts'), String(PORT), file);
  await waitFor("npm's registry answers", () => runCommand([...lan.enter, 'curl', '-sS', url]));
  return url;
}

function lockedPackages(): Locked[] {
  const { packages } = JSON.parse(readFileSync(join(REPO, 'package-lock.json'), 'utf8'));
  return Object.entries<Omit<Locked, 'name'>>(packages)
    .map(([path, entry]) => ({ name: path.replace(/.*node_modules\//, ''), ...entry }))
    .filter(({ integrity, dev, os }) => integrity !== undefined && !dev && (os?.includes('linux') ?? true));
}

async function fetchPackages(packages: readonly Locked[]): Promise<void> {
  if (packages.length === 0) return;
  mkdirSync(CACHE, { recursive: true });
  const unfinished = mkdtempSync(join(CACHE, 'part-'));
  try {
    const names = packages.map(({ name, version }) => `${name}@${version}`);
    await runCommand(['npm', 'pack', '--prefer-offline', '--pack-destination', unfinished, ...names]);
    for (const name of readdirSync(unfinished)) renameSync(join(unfinished, name), join(CACHE, name));
  } finally {
    rmSync(unfinished, { recursive: true, force: true });
  }
}

function fileOf({ name, version }: Locked): string {
  return join(CACHE, `${name.replace('@', '').replace('/', '-')}-${version}.tgz`);
}

function pathOf({ name, version }: Locked): string {
  return `/${name}/-/${basename(name)}-${version}.tgz`;
}
