import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  realpathSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { LINUX_PROGRAMS, type LinuxProgram } from '../node/programs.ts';
import { type Architecture, architectureOf, run } from './architecture.ts';
import { installedPackages, packagesIn, writeLicenses } from './licenses.ts';

/** All programs that the daemon runs. */
const PROGRAMS: readonly LinuxProgram[] = [
  ...LINUX_PROGRAMS,
  { name: 'catatonit', package: 'catatonit' },
  { name: 'xz', package: 'xz-utils' },
  { name: 'bzip2', package: 'bzip2' },
];
const NODE_LIBRARIES = ['libstdc++6', 'libatomic1'];
/** Search order. `bin` is first, because some packages put absolute symlinks to it into the other folders. */
const FOLDERS = ['bin', 'sbin', 'usr/bin', 'usr/sbin'];
const MULTIARCH = { amd64: 'x86_64-linux-gnu', arm64: 'aarch64-linux-gnu' } as const;

/**
 * Copies Debian's builds of the programs that the daemon runs to `folder/bin`, and their libraries to `folder/lib`, so that
 * they and `node` work on every distribution. The library path is fixed, so `folder` must be installed at `place`.
 */
export function writeLinuxPrograms(
  folder: string,
  place: string,
  node: string,
  architecture: Architecture,
): void {
  const isOwn = architecture.debian === architectureOf().debian;
  const root = isOwn ? '/' : mkdtempSync(join(tmpdir(), 'shoal-debian-'));
  try {
    if (!isOwn) unpackDebian(root, architecture);
    for (const part of ['bin', 'lib']) mkdirSync(join(folder, part), { recursive: true });
    const copies = PROGRAMS.map(({ name }) => copyProgram(root, name, join(folder, 'bin')));
    for (const program of [...copies, node]) makePortable(program, { root, folder, place, architecture });
    const patterns = patternsOf(folder, architecture);
    const packages = isOwn ? installedPackages(patterns) : packagesIn(debsIn(root), patterns);
    writeLicenses(join(folder, 'licenses'), packages, root);
  } finally {
    if (!isOwn) rmSync(root, { recursive: true, force: true });
  }
}

/** Unpacks the packages with all that they depend on, from the package sources of this machine. */
function unpackDebian(root: string, { debian }: Architecture): void {
  const work = join(root, 'apt');
  for (const name of ['lists/partial', 'archives/partial']) mkdirSync(join(work, name), { recursive: true });
  writeFileSync(join(work, 'status'), '');
  const options = [
    `APT::Architecture=${debian}`,
    `APT::Architectures=${debian}`,
    `Dir::State::lists=${join(work, 'lists')}`,
    `Dir::State::status=${join(work, 'status')}`,
    `Dir::Cache=${work}`,
    'APT::Sandbox::User=root',
  ].flatMap((option) => ['-o', option]);
  run('apt-get', '-q', ...options, 'update');
  const packages = new Set([...PROGRAMS.map((program) => program.package), ...NODE_LIBRARIES]);
  run(
    'apt-get',
    '-q',
    '-y',
    ...options,
    '--download-only',
    '--no-install-recommends',
    'install',
    ...packages,
  );
  for (const file of debsIn(root)) run('dpkg-deb', '--extract', file, root);
}

function debsIn(root: string): string[] {
  const folder = join(root, 'apt/archives');
  const names = readdirSync(folder).filter((name) => name.endsWith('.deb'));
  return names.map((name) => join(folder, name));
}

/** Returns patterns of dpkg for the paths that the copied programs and libraries have in Debian. */
function patternsOf(folder: string, { debian }: Architecture): string[] {
  const programs = readdirSync(join(folder, 'bin')).map((name) => `*bin/${name}`);
  return [...programs, ...readdirSync(join(folder, 'lib')).map((name) => `*/${MULTIARCH[debian]}/${name}`)];
}

function copyProgram(root: string, name: string, target: string): string {
  const found = FOLDERS.map((folder) => join(root, folder, name)).find((path) => existsSync(path));
  if (found === undefined) throw new Error(`${name} is not installed: run deploy/setup --package`);
  return copy(found, join(target, name));
}

interface Bundle {
  readonly root: string;
  readonly folder: string;
  readonly place: string;
  readonly architecture: Architecture;
}

/** Copies a program's shared libraries and patches the program to load the copies. Leaves static programs as they are. */
function makePortable(program: string, { root, folder, place, architecture }: Bundle): void {
  const loader = loaderOf(program);
  if (loader === undefined) return;
  copyLibraries(program, root, join(folder, 'lib'), architecture);
  const library = join(place, 'lib');
  run('patchelf', '--set-interpreter', join(library, basename(loader)), program);
  // Unlike RUNPATH, which is patchelf's default, RPATH is also used for the libraries of libraries.
  run('patchelf', '--force-rpath', '--set-rpath', library, program);
}

function loaderOf(program: string): string | undefined {
  try {
    return run('patchelf', '--print-interpreter', program).trim();
  } catch {
    return undefined;
  }
}

function copyLibraries(file: string, root: string, target: string, architecture: Architecture): void {
  const folder = MULTIARCH[architecture.debian];
  for (const name of run('patchelf', '--print-needed', file).split('\n')) {
    if (name === '' || existsSync(join(target, name))) continue;
    const places = ['lib', 'usr/lib'].map((part) => join(root, part, folder, name));
    const found = places.find((path) => existsSync(path));
    if (found === undefined)
      throw new Error(`${basename(file)} needs ${name}, which is not in ${places.join(' or ')}`);
    copyLibraries(copy(found, join(target, name)), root, target, architecture);
  }
}

function copy(source: string, target: string): string {
  copyFileSync(realpathSync(source), target);
  chmodSync(target, 0o755);
  return target;
}
