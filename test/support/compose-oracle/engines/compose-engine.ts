import { join } from 'node:path';
import { EngineClient } from '#deploy/cli/engine-client.ts';
import { runCommand } from '#deploy/local/lan.ts';
import { DockerEngine } from '../../../bench/engines/docker-engine.ts';
import { API_VERSION } from '../../../bench/engines/engine.ts';
import { DOCKERD } from '../../../bench/peers/dockerd.ts';
import { findPeer, installPeer } from '../../../bench/peers/peer.ts';
import { type DockerAnswer, DockerCli } from '../../docker-cli.ts';
import { uniqueName } from '../../unique-name.ts';
import { timeLimit } from '../../wait-for.ts';
import { buildImages } from '../image/images.ts';
import { type Checkout, type Clients, fence, type Machine, type ProjectEngine } from './engine.ts';
import { Witness } from './witness.ts';

export interface Dockerd extends Machine {
  readonly socket: string;
  /** Is removed with the daemon. */
  readonly folder: string;
  /** This machine's address in the daemon's subnet. */
  readonly gateway: string;
}

/** Starts a dockerd, which ends with `stack`. Fetches its packages first if they are missing. */
export async function startDockerd(stack: AsyncDisposableStack): Promise<Dockerd> {
  if (findPeer(DOCKERD) === undefined) await installPeer(DOCKERD);
  const programs = findPeer(DOCKERD);
  if (programs === undefined) throw new Error(`the packages of ${DOCKERD.name} lack one of its programs`);
  const daemon = new DockerEngine(programs, { swarm: false, cluster: uniqueName('od') });
  stack.defer(() => daemon.stop());
  await daemon.start(timeLimit());
  const { namespace, socket, folder } = daemon;
  const routes = await runCommand(['ip', '-n', namespace, '-json', 'route', 'show', 'default']);
  const [{ gateway }] = JSON.parse(routes) as [{ gateway: string }];
  const address = gateway.replace(/\d+$/, '1');
  await fence({ address, namespace });
  const client = new EngineClient(`unix://${socket}`, API_VERSION);
  return { name: 'dockerd', address, namespace, client, socket, folder, gateway };
}

/** Returns an engine that runs projects by `docker compose up` on a new dockerd, until `stack` ends. */
export async function startComposeEngine(
  stack: AsyncDisposableStack,
  clients: Clients,
): Promise<ProjectEngine> {
  const dockerd = await startDockerd(stack);
  const docker = stack.use(new DockerCli('compose'));
  await buildImages(join(dockerd.folder, 'images'), (args) => docker.output(dockerd.socket, args));
  const compose = ({ folder, env }: Checkout, ...args: string[]): Promise<DockerAnswer> =>
    docker.run(dockerd.socket, ['compose', ...args], { cwd: folder, env: { ...env, ...clients } });
  return {
    machines: [dockerd],
    witness: stack.use(await Witness.start(dockerd.gateway)),
    observesServices: false,
    projectsFolder: join(dockerd.folder, 'projects'),
    hostFolder: join(dockerd.folder, 'host'),
    async up(checkout) {
      const { code, out, err } = await compose(checkout, 'up', '--detach', '--remove-orphans');
      return {
        succeeded: code === 0,
        text: out + err,
        warnings: [],
        started: [],
        actions: new Map(),
        rolledBack: [],
      };
    },
    down: async (checkout) => void (await compose(checkout, 'down', '--volumes', '--remove-orphans')),
  };
}
