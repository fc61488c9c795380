import { once } from 'node:events';
import { tmpdir } from 'node:os';
import { clientOf, removeLocalCluster, startLocalCluster } from '#deploy/local/cluster.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { type Access, enableAccess, type LoggedIn } from '#test/support/e2e/access.ts';
import { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { median } from '../statistics.ts';
import type { Bench, Sample, Subject } from '../subject.ts';

const PROJECTS = Array.from({ length: 100 }, (_, index) => `project-${index}`);
const SERVICES_PER_PROJECT = 10;
const REPEATS = 7;
const REVOCATION_MS_MAX = 1_000;

export const bench: Bench = {
  about: 'lists of a member of 100 projects beside those of an administrator, and revocations',
  peer: { name: 'administrator', programs: [], packages: [], needs: [] },
  figures: [
    {
      name: 'service-ls',
      meaning: '`docker service ls` of 1,000 services on the HTTPS port',
      unit: 'ms',
      goal: 1.05,
    },
    { name: 'list', meaning: 'its request alone', unit: 'ms' },
    {
      name: 'service-ls-vs-socket',
      meaning: 'the same beside the Unix socket, which has no TLS',
      unit: 'ms',
    },
    {
      name: 'revocation',
      meaning: 'until streams on 3 managers are closed',
      unit: 'ms',
      goal: 1,
      peer: 'goal',
    },
  ],
  slices: ['list', 'revoke'],
  warmUp: 'list',
  startMsMax: 300_000,
  sliceMsMax: 120_000,
  runs: 9,
  subjects() {
    const lab = new AccessLab();
    const theirs: Subject = {
      name: 'administrator',
      start: () => Promise.resolve(),
      stop: () => Promise.resolve(),
      measure: (slice) => lab.measureAdministrator(slice),
    };
    return Promise.resolve({ ours: lab, theirs });
  },
};

interface Running {
  readonly cluster: E2eCluster;
  readonly access: Access;
  readonly member: LoggedIn;
  readonly administrator: LoggedIn;
}

/** Three managers with 1,000 services that have no replicas. */
class AccessLab implements Subject {
  readonly name = 'Shoal';
  readonly #made = new AsyncDisposableStack();
  #running: Running | undefined;
  #revoked = 0;

  async start(): Promise<void> {
    const name = `b${process.pid.toString(36)}`;
    const docker = this.#made.use(new DockerCli(name));
    const local = await startLocalCluster({ name, managers: 3, workers: 0 });
    this.#made.defer(() => removeLocalCluster(name));
    const cluster = new E2eCluster(local, { docker, folder: tmpdir() });
    const access = this.#made.use(await enableAccess(cluster));
    for (const project of PROJECTS) await createProject(cluster, project);
    const member = await access.user(
      'member',
      Object.fromEntries(PROJECTS.map((each) => [each, 'deployer'])),
    );
    this.#running = { cluster, access, member, administrator: await access.user('root', 'administrator') };
  }

  stop(): Promise<void> {
    return this.#made.disposeAsync();
  }

  async measure(slice: string): Promise<Sample[]> {
    const { access, member } = this.#running as Running;
    if (slice === 'revoke')
      return [{ figure: 'revocation', value: await revocationMs(access, `user-${++this.#revoked}`) }];
    const [command, request] = await listSamples(member);
    return [command, request, { ...command, figure: 'service-ls-vs-socket' }];
  }

  async measureAdministrator(slice: string): Promise<Sample[]> {
    const { cluster, administrator } = this.#running as Running;
    if (slice === 'revoke') return [{ figure: 'revocation', value: REVOCATION_MS_MAX }];
    const onSocket = await medianMs(() => cluster.docker('m1', 'service', 'ls'));
    return [...(await listSamples(administrator)), { figure: 'service-ls-vs-socket', value: onSocket }];
  }
}

async function createProject(cluster: E2eCluster, project: string): Promise<void> {
  const client = clientOf(cluster.node('m1'));
  await client.call('POST', '/shoal/projects', { body: { Name: project, Stacks: [project] } });
  const create = (_: unknown, index: number): Promise<unknown> =>
    client.call('POST', '/services/create', {
      body: {
        Name: `${project}_service-${index}`,
        Labels: { [STACK_LABEL]: project },
        TaskTemplate: { ContainerSpec: { Image: 'shoal.internal/web:1', Env: ['MODE=production'] } },
        Mode: { Replicated: { Replicas: 0 } },
      },
    });
  await Promise.all(Array.from({ length: SERVICES_PER_PROJECT }, create));
}

async function listSamples(user: LoggedIn): Promise<[Sample, Sample]> {
  const client = user.client();
  const list = (): Promise<unknown[]> => client.call('GET', '/services', { query: { status: 'true' } });
  const { length } = await list();
  if (length !== PROJECTS.length * SERVICES_PER_PROJECT)
    throw new Error(`only ${length} services are listed`);
  return [
    { figure: 'service-ls', value: await medianMs(() => user.docker(['service', 'ls'])) },
    { figure: 'list', value: await medianMs(list) },
  ];
}

/** From the start of the request that revokes a login until every manager has closed a stream of it. */
async function revocationMs(access: Access, name: string): Promise<number> {
  const user = await access.user(name, { default: 'viewer' });
  const streams = await Promise.all(
    ['m1', 'm2', 'm3'].map((node) => user.client(node).open('GET', '/events')),
  );
  const ends = streams.map((stream) => once(stream.resume(), 'close').catch(() => undefined));
  return await timeMs(() => Promise.all([access.revoke(user.credential), ...ends]));
}

async function medianMs(work: () => Promise<unknown>): Promise<number> {
  const times: number[] = [];
  while (times.length < REPEATS) times.push(await timeMs(work));
  return median(times);
}

async function timeMs(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}
