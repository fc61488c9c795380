import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { DockerEngine } from '../../bench/engines/docker-engine.ts';
import { findPeer, installPeer, type Peer } from '../../bench/peers/peer.ts';
import { LoneDaemon } from '../engine/lone-daemon.ts';
import { uniqueName } from '../unique-name.ts';
import { timeLimit } from '../wait-for.ts';
import { writeFiles } from './case-files.ts';
import { ClientBuilder } from './client-build.ts';
import { PORTS, REPOSITORY_FILES, SERVED_FILES } from './fixtures.ts';

/** A running engine that has the base images and reaches the servers of `fixtures.ts`. */
export interface BuildEngine extends AsyncDisposable {
  readonly builder: ClientBuilder;
}

interface Daemon {
  readonly socket: string;
  readonly folder: string;
  readonly namespace: string;
}

/** A case that names an unknown image then fails at once, and no public name is looked up. */
const NO_REGISTRIES = [
  ...['http', 'https'].map((scheme) => `--${scheme}-proxy=http://127.0.0.1:${PORTS.closed}`),
  '--no-proxy=127.0.0.1',
];

/** Starts a daemon of this checkout, or the `shoald` that SHOAL_TEST_DAEMON names. `prefix` has up to three letters. */
export async function startShoal(prefix = 'bs'): Promise<BuildEngine> {
  const daemon = new LoneDaemon(uniqueName(prefix));
  daemon.program = process.env['SHOAL_TEST_DAEMON'] ?? daemon.program;
  await using stack = new AsyncDisposableStack();
  stack.defer(() => daemon.down());
  await daemon.up(timeLimit(), () => NO_REGISTRIES);
  return await prepared(daemon, stack);
}

/** Starts a dockerd; fetches its packages first if they are missing. */
export async function startPeer(peer: Peer): Promise<BuildEngine> {
  if (findPeer(peer) === undefined) await installPeer(peer);
  const programs = findPeer(peer);
  if (programs === undefined) throw new Error(`the packages of ${peer.name} lack one of its programs`);
  const cluster = uniqueName(`b${peer.name.slice(-2)}`);
  const daemon = new DockerEngine(programs, { swarm: false, cluster, flags: NO_REGISTRIES });
  await using stack = new AsyncDisposableStack();
  stack.defer(() => daemon.stop());
  await daemon.start(timeLimit());
  return await prepared(daemon, stack);
}

async function prepared(daemon: Daemon, stack: AsyncDisposableStack): Promise<BuildEngine> {
  const builder = stack.use(new ClientBuilder(daemon.socket));
  const served = join(daemon.folder, 'served');
  writeFiles(served, SERVED_FILES);
  createRepository(join(served, 'repo.git'));
  await serve(daemon, stack, 'file-http.ts', served, PORTS.files);
  await serve(daemon, stack, 'git-http.ts', served, PORTS.git);
  await builder.loadBaseImages();
  const owned = stack.move();
  return { builder, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

function createRepository(folder: string): void {
  writeFiles(folder, REPOSITORY_FILES);
  const identity = ['-c', 'user.name=test', '-c', 'user.email=test@example.org'];
  for (const command of ['init -b main', 'add .', 'commit -m files', 'tag v1'])
    execFileSync('git', [...identity, ...command.split(' ')], {
      cwd: folder,
      env: { PATH: process.env['PATH'] },
    });
}

async function serve(
  { namespace }: Daemon,
  stack: AsyncDisposableStack,
  program: string,
  folder: string,
  port: number,
): Promise<void> {
  const command = [process.execPath, join(import.meta.dirname, '../servers', program), folder, String(port)];
  const server = spawn('nsenter', [`--net=/run/netns/${namespace}`, ...command], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  stack.defer(() => void server.kill());
  await once(server.stdout, 'data', { signal: timeLimit() });
}
