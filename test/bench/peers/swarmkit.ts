import { mkdir, readdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { runCommand } from '#deploy/local/lan.ts';
import { aptOptionsFor } from './other-release.ts';
import type { Peer } from './peer.ts';

/** Later releases of Debian have only a part of the source. */
const RELEASE = 'bookworm';
const PACKAGE = 'github.com/docker/swarmkit';
/** The Go compiler, and the libraries that swarmkit's scheduler imports. */
const TOOLS = [
  'golang-go',
  ...['docker-docker', 'docker-go-events', 'docker-go-metrics', 'gogo-protobuf', 'hashicorp-go-memdb'].map(
    (name) => `golang-github-${name}-dev`,
  ),
  ...['pkg-errors', 'sirupsen-logrus', 'stretchr-testify'].map((name) => `golang-github-${name}-dev`),
  'golang-google-grpc-dev',
];

/** The benchmarks of Docker Swarm's scheduler, from the source of Debian 12's dockerd. */
export const SWARMKIT: Peer = {
  name: 'swarmkit',
  programs: ['swarmkit-scheduler-bench'],
  packages: [],
  needs: TOOLS,
  release: RELEASE,
  build: { how: "builds it from Debian's source", run: build },
};

async function build(programs: string, folder: string): Promise<void> {
  await runCommand(['apt-get', 'install', '-y', '-q', '--no-install-recommends', ...TOOLS]);
  const options = await aptOptionsFor(RELEASE, join(folder, 'apt'), 'deb-src');
  const download = ['sh', '-c', 'cd "$1" && shift && apt-get source -q "$@"', 'sh', folder] as const;
  await runCommand([...download, ...options, '--download-only', 'docker.io']);
  const archive = (await readdir(folder)).find((name) => name.endsWith('orig-swarmkit.tar.xz'));
  if (archive === undefined) throw new Error(`the source of docker.io in ${RELEASE} has no swarmkit`);
  // The archive has one folder, `swarmkit`.
  const source = join(folder, 'go/src', dirname(PACKAGE));
  await mkdir(source, { recursive: true });
  await runCommand(['tar', '-xf', join(folder, archive), '-C', source]);
  const settings = ['GO111MODULE=off', `GOPATH=${join(folder, 'go')}:/usr/share/gocode`];
  const program = join(programs, 'swarmkit-scheduler-bench');
  const compile = ['go', 'test', '-c', '-o', program, `${PACKAGE}/manager/scheduler`];
  await runCommand(['env', ...settings, `GOCACHE=${join(folder, 'cache')}`, ...compile]);
}
