/* Stand-ins for the official image of PostgreSQL, with its entrypoint, user, paths and environment. */
import { execFileSync } from 'node:child_process';
import { hash } from 'node:crypto';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  mkdtempDisposableSync,
  readdirSync,
  readFileSync,
  renameSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, join } from 'node:path';
import { runCommand } from '#deploy/local/lan.ts';
import type { E2eCluster } from '../e2e/e2e-cluster.ts';
import { POSTGRES_BIN } from './databases.ts';

/** `debian` is this machine's release, 15 on Debian 12. `conda` is 18, and its first use needs micromamba and the network. */
export type PostgresBuild = 'debian' | 'conda';

export interface PostgresImage {
  /** Such as `postgres:15`. */
  readonly name: string;
  /** The image's VOLUME. */
  readonly volumePath: string;
  /** The image's PGDATA. */
  readonly dataPath: string;
  /** The directory of the programs. */
  readonly binPath: string;
  /** For `docker load`. */
  readonly archive: string;
}

const CACHE = join(import.meta.dirname, '../../../node_modules/.cache/postgres-images');
const ENTRYPOINT = join(import.meta.dirname, '../../data/postgres/docker-entrypoint.sh');
const PROGRAMS = `postgres initdb psql pgbench pg_ctl pg_isready pg_dump pg_dumpall pg_restore pg_receivewal
  pg_waldump pg_controldata pg_archivecleanup pg_basebackup pg_amcheck`.split(/\s+/);
const MODULES = ['plpgsql', 'dict_snowball', 'amcheck', 'libpqwalreceiver', 'pg_stat_statements'];
const CONDA_MAJOR = 18;
const DEFAULT_BUILD: PostgresBuild =
  process.env['SHOAL_TEST_POSTGRES'] === String(CONDA_MAJOR) ? 'conda' : 'debian';

/** Returns the image, which the first call puts into the cache. */
export async function postgresImage(build = DEFAULT_BUILD): Promise<PostgresImage> {
  const major = build === 'conda' ? CONDA_MAJOR : Number(POSTGRES_BIN.split('/').at(-2));
  const release = build === 'conda' ? '' : statSync(join(POSTGRES_BIN, 'postgres')).mtimeMs;
  const key = hash('sha256', `${readFileSync(import.meta.filename)}${readFileSync(ENTRYPOINT)}${release}`);
  const image = {
    name: `postgres:${major}`,
    volumePath: major >= 18 ? '/var/lib/postgresql' : '/var/lib/postgresql/data',
    dataPath: major >= 18 ? `/var/lib/postgresql/${major}/docker` : '/var/lib/postgresql/data',
    binPath: `/usr/lib/postgresql/${major}/bin`,
    archive: join(CACHE, `${build}-${key.slice(0, 8)}.tar`),
  };
  if (existsSync(image.archive)) return image;
  mkdirSync(CACHE, { recursive: true });
  using work = mkdtempDisposableSync(join(CACHE, 'unfinished-'));
  const root = join(work.path, 'root');
  mkdirSync(root);
  if (build === 'conda') await addCondaPrograms(root, join(work.path, 'conda'));
  else addDebianPrograms(root, major);
  addSystem(root, image);
  renameSync(pack(work.path, image, major), image.archive);
  return image;
}

/** Fills the cache, so that the tests need no network. */
export async function fetchPostgresImages(): Promise<void> {
  await postgresImage('conda');
}

/** Loads the image on all nodes. */
export async function installPostgresImage(
  cluster: Pick<E2eCluster, 'nodes' | 'docker'>,
  build?: PostgresBuild,
): Promise<PostgresImage> {
  const image = await postgresImage(build);
  for (const { name } of cluster.nodes) await cluster.docker(name, 'load', '-q', '-i', image.archive);
  return image;
}

/** Writes the image's files into an empty directory. */
export function unpackPostgresImage({ archive }: PostgresImage, root: string): void {
  execFileSync('sh', [
    '-ec',
    'tar -xOf "$1" layer.tar | tar -x --numeric-owner -C "$2"',
    'sh',
    archive,
    root,
  ]);
}

function addDebianPrograms(root: string, major: number): void {
  const share = `/usr/share/postgresql/${major}`;
  const programs = programsIn(join(POSTGRES_BIN, '..'));
  const shared = readdirSync(share).filter((name) => name !== 'man');
  copy(root, '/', [...programs, ...librariesOf(programs), ...shared.map((name) => join(share, name))]);
  copy(root, '/', ['/usr/share/zoneinfo/UTC', '/usr/share/zoneinfo/Europe/Berlin']);
  adaptSample(join(root, share));
}

async function addCondaPrograms(root: string, prefix: string): Promise<void> {
  const home = `/usr/lib/postgresql/${CONDA_MAJOR}`;
  const options = ['--yes', '--quiet', '--override-channels', '--channel=conda-forge'];
  const prefixes = [`--prefix=${prefix}`, `--relocate-prefix=${home}`];
  await runCommand(['micromamba', 'create', ...options, ...prefixes, `postgresql=${CONDA_MAJOR}`]);
  const programs = programsIn(prefix);
  const libraries = Object.groupBy(librariesOf(programs), (path) =>
    path.startsWith(prefix) ? 'own' : 'system',
  );
  const shared = readdirSync(join(prefix, 'share')).filter((name) =>
    /\.|^(extension|timezonesets|tsearch_data)$/.test(name),
  );
  const own = [
    ...programs.map((path) => path.slice(prefix.length)),
    ...(libraries.own ?? []).map((path) => `/lib/${basename(path)}`),
    ...[...shared, 'zoneinfo/UTC', 'zoneinfo/Europe/Berlin'].map((name) => `/share/${name}`),
  ];
  copy(join(root, home), prefix, own);
  copy(root, '/', libraries.system ?? []);
  adaptSample(join(root, home, 'share'));
}

function programsIn(home: string): string[] {
  return [
    ...PROGRAMS.map((name) => join(home, 'bin', name)),
    ...MODULES.map((name) => join(home, 'lib', `${name}.so`)),
  ];
}

function librariesOf(programs: readonly string[]): string[] {
  return [...new Set(execFileSync('ldd', programs, { encoding: 'utf8' }).match(/\/\S+(?= \(0x)/g))];
}

/** Copies files and directories with their paths below `from`, and follows links. */
function copy(to: string, from: string, paths: readonly string[]): void {
  mkdirSync(to, { recursive: true });
  execFileSync('cp', ['-RL', '--parents', ...new Set(paths.map((path) => `.${path}`)), to], { cwd: from });
}

/** The official image listens on all addresses. This one has no LLVM. */
function adaptSample(share: string): void {
  appendFileSync(join(share, 'postgresql.conf.sample'), "listen_addresses = '*'\njit = off\n");
}

function addSystem(root: string, { volumePath }: PostgresImage): void {
  copy(root, '/', ['/bin/busybox', '/usr/bin/setpriv', ...librariesOf(['/usr/bin/setpriv'])]);
  const script = `
    for name in $(bin/busybox --list); do [ -e "bin/$name" ] || ln -s busybox "bin/$name"; done
    mkdir -p etc root var docker-entrypoint-initdb.d
    ln -s /run var/run
    printf 'root:x:0:0::/root:/bin/sh\\npostgres:x:999:999::/var/lib/postgresql:/bin/sh\\n' >etc/passwd
    printf 'root:x:0:\\npostgres:x:999:\\n' >etc/group
    install -D "$1" usr/local/bin/docker-entrypoint.sh
    install -d -m 1777 tmp
    install -d -m 1777 -o 999 -g 999 run/postgresql var/lib/postgresql ".$2"`;
  execFileSync('sh', ['-ec', script, 'sh', ENTRYPOINT, volumePath], { cwd: root });
}

/** Returns the path of an archive in the format of `docker save`. */
function pack(work: string, { name, volumePath, dataPath, binPath }: PostgresImage, major: number): string {
  const tar = (...args: string[]): unknown =>
    execFileSync('tar', ['--numeric-owner', ...args], { cwd: work });
  tar('-cf', 'layer.tar', '-C', 'root', '.');
  const path = `/usr/local/bin:/usr/bin:/bin:${binPath}`;
  const config = {
    architecture: process.arch === 'x64' ? 'amd64' : process.arch,
    os: 'linux',
    config: {
      Env: [`PATH=${path}`, `PG_MAJOR=${major}`, `PGDATA=${dataPath}`],
      Entrypoint: ['docker-entrypoint.sh'],
      Cmd: ['postgres'],
      Volumes: { [volumePath]: {} },
      ExposedPorts: { '5432/tcp': {} },
      StopSignal: 'SIGINT',
    },
    rootfs: { type: 'layers', diff_ids: [`sha256:${hash('sha256', readFileSync(join(work, 'layer.tar')))}`] },
  };
  writeFileSync(join(work, 'config.json'), JSON.stringify(config));
  const manifest = [{ Config: 'config.json', RepoTags: [name], Layers: ['layer.tar'] }];
  writeFileSync(join(work, 'manifest.json'), JSON.stringify(manifest));
  tar('-cf', 'image.tar', 'manifest.json', 'config.json', 'layer.tar');
  return join(work, 'image.tar');
}
