import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { EngineClient } from '#deploy/cli/engine-client.ts';
import { StackClient } from '#deploy/cli/stack/stack-client.ts';
import { clientOf } from '#deploy/local/cluster.ts';
import { namespaceOf, runCommand } from '#deploy/local/lan.ts';
import { selfSignedFiles } from '#test/support/self-signed.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { type Usage, usageIn } from '../engines/accounting.ts';
import { afterBuilds, BUILD_FIGURES } from '../engines/builds-in-a-row.ts';
import { DockerEngine } from '../engines/docker-engine.ts';
import { API_VERSION } from '../engines/engine.ts';
import { IMAGE, imageRoot, importImage, STOPPABLE_COMMAND } from '../engines/image.ts';
import { startPackaged } from '../engines/packaged.ts';
import { Services } from '../engines/services.ts';
import { PEERS, PROXIES } from '../ingress/proxies.ts';
import { pairedSubjects, type Sides } from '../network/comparison.ts';
import { GroupedPrograms } from '../network/programs.ts';
import { DOCKERD } from '../peers/dockerd.ts';
import type { Programs } from '../peers/peer.ts';
import { benchSize } from '../size.ts';
import type { Bench, Sample } from '../subject.ts';

const SERVICES = 10;
const HOST = 'bench.localhost';
const PUBLISHED = 8_080;
const MINUTE_MS = 60_000;
const IDLE_MS = 10 * MINUTE_MS * benchSize();
const DEPLOYMENTS = { few: Math.ceil(50 * benchSize()), many: Math.ceil(500 * benchSize()) };
/** A daemon returns memory some time after its work. */
const REST_MS = 30_000;
const WEB = { Image: IMAGE, Init: true, Command: ['/bin/busybox', 'httpd', '-f', '-h', '/bin'] };
const ROUTE = { 'shoal.http.host': HOST, 'shoal.http.port': '80' };

export const bench: Bench = {
  about: 'what a manager with 10 services and a route uses, beside dockerd in swarm mode with Traefik',
  peer: DOCKERD,
  secondPeer: PEERS,
  figures: [
    { name: 'idle-pss', meaning: 'memory after ten idle minutes, PSS', unit: 'MiB', goal: 0.5 },
    { name: 'idle-cpu', meaning: 'processor time in each of them', unit: 'ms', goal: 1 },
    { name: 'idle-writes', meaning: 'disk writes in each of them', unit: 'kB', goal: 1 },
    {
      name: 'pss-500-vs-50',
      meaning: 'memory after 500 deployments',
      unit: 'MiB',
      goal: 1.1,
      peer: 'after 50',
    },
    ...BUILD_FIGURES,
  ],
  slices: ['idle', 'deployments', 'builds'],
  warmUp: 'none',
  sliceMsMax: 30 * MINUTE_MS,
  runs: 1,
  subjects: (docker, proxies = docker) =>
    Promise.resolve(
      pairedSubjects(new AsyncDisposableStack(), {
        idle: (_lab, signal) => idle(docker, proxies, signal),
        deployments: (_lab, signal) => afterDeployments(signal),
        builds: (_lab, signal) => afterBuilds(REST_MS, signal),
      }),
    ),
};

/** Both sides rest at the same time. */
async function idle(docker: Programs, proxies: Programs, signal: AbortSignal): Promise<Sides> {
  await using stack = new AsyncDisposableStack();
  const namespaces = [
    await startShoal('benchf', stack, signal),
    await startPeer(docker, proxies, stack, signal),
  ];
  await sleep(REST_MS, undefined, { signal });
  const before = namespaces.map(usageIn);
  await sleep(IDLE_MS, undefined, { signal });
  const after = namespaces.map(usageIn);
  const [ours = [], theirs = []] = after.map((usage, at) => idleSamples(before[at] as Usage, usage));
  return { ours, theirs };
}

function idleSamples(before: Usage, after: Usage): Sample[] {
  const minutes = IDLE_MS / MINUTE_MS;
  return [
    { figure: 'idle-pss', value: after.pssMib },
    { figure: 'idle-cpu', value: (after.cpuMs - before.cpuMs) / minutes },
    { figure: 'idle-writes', value: (after.writtenKb - before.writtenKb) / minutes },
  ];
}

/** Returns the network namespace of the manager. */
async function startShoal(name: string, stack: AsyncDisposableStack, signal: AbortSignal): Promise<string> {
  const { node } = await startPackaged(name, stack);
  await createServices(node.socket, { Labels: ROUTE }, signal);
  return await served(namespaceOf(name, node.name));
}

/** Traefik is a plain process with one route in a file, which is its smallest form. Returns the network namespace. */
async function startPeer(
  docker: Programs,
  proxies: Programs,
  stack: AsyncDisposableStack,
  signal: AbortSignal,
): Promise<string> {
  const engine = new DockerEngine(docker, { swarm: true, cluster: 'benchg' });
  stack.defer(() => engine.stop());
  await engine.start(signal);
  await importImage(new EngineClient(`unix://${engine.socket}`, API_VERSION), await imageRoot());
  const Ports = [{ TargetPort: 80, PublishedPort: PUBLISHED, PublishMode: 'host' }];
  await createServices(engine.socket, { EndpointSpec: { Ports } }, signal, false);
  const folder = join(engine.folder, 'traefik');
  mkdirSync(folder);
  const files = selfSignedFiles(join(folder, 'site'), `DNS:${HOST}`);
  const opts = { ...files, folder, host: HOST, port: 443, target: `127.0.0.1:${PUBLISHED}`, logs: false };
  const programs = stack.use(await GroupedPrograms.open(proxies));
  await programs.serve(`/run/netns/${engine.namespace}`, 443, 'traefik', ...PROXIES.traefik(opts));
  return await served(engine.namespace);
}

/** Debian's dockerd has no program for `Init`. */
async function createServices(socket: string, web: object, signal: AbortSignal, Init = true): Promise<void> {
  const services = new Services(socket, { pollMs: 100, signal });
  for (let at = 1; at < SERVICES; at++) await services.create(`s${at}`, 1);
  const body = { Name: 'web', TaskTemplate: { ContainerSpec: { ...WEB, Init } }, ...web };
  await new EngineClient(`unix://${socket}`, API_VERSION).call('POST', '/services/create', { body, signal });
  await services.running('web', 1);
}

async function served(namespace: string): Promise<string> {
  const curl = [
    'curl',
    '-fsk',
    '--noproxy',
    '*',
    '--resolve',
    `${HOST}:443:127.0.0.1`,
    `https://${HOST}/obedient`,
  ];
  await waitFor('the route answers', () => runCommand(['ip', 'netns', 'exec', namespace, ...curl]));
  return namespace;
}

/** Each deployment replaces the task of one of the stack's services, in turn. */
async function afterDeployments(signal: AbortSignal): Promise<Sides> {
  await using stack = new AsyncDisposableStack();
  const { node } = await startPackaged('benchh', stack);
  const client = new StackClient('bench', clientOf(node));
  const samples: Sample[] = [];
  for (let count = 1; count <= DEPLOYMENTS.many; count++) {
    await deploy(client, count, signal);
    if (count !== DEPLOYMENTS.few && count !== DEPLOYMENTS.many) continue;
    await sleep(REST_MS, undefined, { signal });
    samples.push({
      figure: 'pss-500-vs-50',
      value: usageIn(namespaceOf('benchh', node.name)).pssMib,
    });
  }
  return { ours: samples.slice(1), theirs: samples.slice(0, 1) };
}

async function deploy(client: StackClient, count: number, signal: AbortSignal): Promise<void> {
  const Services = Array.from({ length: SERVICES }, (_, at) => {
    const program = at === 0 ? WEB : { Image: IMAGE, Command: STOPPABLE_COMMAND };
    const ContainerSpec = { ...program, Env: [`VERSION=${Math.floor((count + at) / SERVICES)}`] };
    const UpdateConfig = { Monitor: 1, Order: 'start-first' };
    return {
      Name: `bench_s${at}`,
      Labels: at === 0 ? ROUTE : {},
      TaskTemplate: { ContainerSpec },
      UpdateConfig,
    };
  });
  const body = { Services, Observe: 0 };
  const { Deployment = 0 } = await client.send('POST /shoal/stacks/{name}/deployments', { body, signal });
  let status = await client.status(Deployment, undefined, { signal });
  while (status.Result === undefined) status = await client.status(Deployment, status.Tag, { signal });
  if (status.Result !== 'succeeded') throw new Error(`deployment ${count}: ${JSON.stringify(status)}`);
}
