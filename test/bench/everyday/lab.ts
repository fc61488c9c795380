import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { EngineClient } from '#deploy/cli/engine-client.ts';
import { clientOf } from '#deploy/local/cluster.ts';
import { fence } from '#test/support/compose-oracle/engines/engine.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { enableAccess } from '#test/support/e2e/access.ts';
import { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { selfSignedPem } from '#test/support/self-signed.ts';
import { DockerEngine } from '../engines/docker-engine.ts';
import { imageRoot } from '../engines/image.ts';
import { startPackaged } from '../engines/packaged.ts';
import { LoopbackRegistry } from '../engines/registry.ts';
import type { Programs } from '../peers/peer.ts';
import { ConsoleSession } from './console-session.ts';
import { Side, type Variables } from './side.ts';

/** Clients ask the registry of an image by default. This one refuses at once, inside the engine's network namespace. */
const IMAGE = '127.0.0.1:5000/everyday:1';
const TLS_PORT = 2376;

/** Both sides of the comparison, running. */
export interface Lab {
  readonly ours: Side;
  readonly theirs: Side;
  /** For the inputs. */
  readonly folder: string;
  /** Clients of Shoal's daemons. */
  readonly daemons: readonly EngineClient[];
  readonly peerDaemon: EngineClient;
  readonly session: ConsoleSession;
}

interface Shared {
  readonly stack: AsyncDisposableStack;
  readonly folder: string;
  readonly tools: Programs;
  readonly variables: Variables;
}

/** Starts a manager and a worker from the packaged program, and dockerd as a swarm of one node. They end with `stack`. */
export async function startLab(
  { docker, tools }: { readonly docker: Programs; readonly tools: Programs },
  stack: AsyncDisposableStack,
  signal: AbortSignal,
): Promise<Lab> {
  const folder = stack.use(mkdtempDisposableSync(join(tmpdir(), 'shoal-bench-everyday-'))).path;
  const ROOT_ARCHIVE = join(folder, 'root.tar');
  writeFileSync(ROOT_ARCHIVE, await imageRoot());
  const shared = { stack, folder, tools, variables: { IMAGE, ROOT_ARCHIVE, DOCKER_BUILDKIT: '1' } };
  return { folder, ...(await startPeer(docker, shared, signal)), ...(await startShoal(shared)) };
}

async function startShoal(shared: Shared): Promise<Pick<Lab, 'ours' | 'daemons' | 'session'>> {
  const { stack, folder, tools, variables } = shared;
  const packaged = await startPackaged('benche', stack, 1);
  const docker = stack.use(new DockerCli('benche'));
  const cluster = new E2eCluster(packaged.cluster, { docker, folder });
  for (const { name, address } of cluster.nodes) await fence({ address, namespace: cluster.namespace(name) });
  const access = stack.use(await enableAccess(cluster));
  const laptop = await access.user('ada', 'administrator');
  const session = await ConsoleSession.open(access, laptop.client());
  const authority = join(folder, 'authority.pem');
  writeFileSync(authority, access.port.Authority);
  const { socket } = cluster.node('m1');
  const WORKER = `unix://${cluster.node('w1').socket}`;
  const PATH = `${join(packaged.folder, 'deploy/bin')}:${docker.env(socket).PATH}:${tools.searchPath}`;
  const REGISTRY = await startRegistry(shared, cluster.namespace('m1'));
  const env = { ...variables, PATH, REGISTRY, WORKER, MANAGER: `unix://${socket}`, API: session.origin };
  const headers = Object.entries(session.headers).map(([name, value]) => `header = "${name}: ${value}"`);
  const ours = new Side({
    name: 'shoal',
    folder: join(folder, 'shoal'),
    env: { ...docker.env(socket), ...env },
    ways: { worker: { DOCKER_HOST: WORKER }, https: { ...laptop.env, ...env } },
    curl: [`cacert = "${authority}"`, ...headers],
  });
  return { ours, session, daemons: cluster.nodes.map(clientOf) };
}

/** One certificate is that of the daemon, its client and their CA. Clients do not verify it: its address is not known yet. */
async function startPeer(
  programs: Programs,
  shared: Shared,
  signal: AbortSignal,
): Promise<Pick<Lab, 'theirs' | 'peerDaemon'>> {
  const { stack, folder, tools, variables } = shared;
  const pemFile = (name: string): string => join(folder, `peer-${name}.pem`);
  for (const [name, pem] of Object.entries(selfSignedPem())) writeFileSync(pemFile(name), pem);
  const [cert, key] = [pemFile('cert'), pemFile('key')];
  const tls = ['--tlsverify', `--tlscacert=${cert}`, `--tlscert=${cert}`, `--tlskey=${key}`];
  const flags = [...tls, `--host=tcp://0.0.0.0:${TLS_PORT}`];
  const engine = new DockerEngine(programs, { swarm: true, cluster: 'benchy', flags });
  stack.defer(() => engine.stop());
  await engine.start(signal);
  await fence(engine);
  const docker = stack.use(new DockerCli('benchy'));
  const env = docker.env(engine.socket);
  const port = `${engine.address}:${TLS_PORT}`;
  // A login to Shoal is a context too, and the client needs longer for one than for variables.
  const endpoint = `host=tcp://${port},cert=${cert},key=${key},skip-tls-verify=true`;
  await docker.output(engine.socket, ['context', 'create', 'tls', '--docker', endpoint]);
  const theirs = new Side({
    name: 'peer',
    folder: join(folder, 'peer'),
    env: {
      ...env,
      ...variables,
      PATH: `${env.PATH}:${tools.searchPath}`,
      REGISTRY: await startRegistry(shared, engine.namespace),
      MANAGER: env['DOCKER_HOST'],
      WORKER: env['DOCKER_HOST'],
      API: `https://${port}`,
    },
    ways: { https: { DOCKER_HOST: '', DOCKER_CONTEXT: 'tls' } },
    curl: ['insecure', `cert = "${cert}"`, `key = "${key}"`],
  });
  return { theirs, peerDaemon: new EngineClient(`unix://${engine.socket}`, '1.44') };
}

async function startRegistry({ stack, folder, tools }: Shared, namespace: string): Promise<string> {
  const registry = new LoopbackRegistry(tools);
  stack.defer(() => registry.stop());
  await registry.start(join(folder, namespace), namespace);
  return registry.host;
}
