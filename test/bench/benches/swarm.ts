import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { DockerEngine } from '../engines/docker-engine.ts';
import { EngineSubject, type Slice } from '../engines/engine-subject.ts';
import { IMAGE, STOPPABLE_COMMAND } from '../engines/image.ts';
import { NomadAgent } from '../engines/nomad-agent.ts';
import { NomadJobs } from '../engines/nomad-jobs.ts';
import type { PollingOpts } from '../engines/polling.ts';
import { type Orchestrator, Services } from '../engines/services.ts';
import { ShoalEngine } from '../engines/shoal-engine.ts';
import { dockerCli } from '../peers/docker-cli.ts';
import { DOCKERD } from '../peers/dockerd.ts';
import { NOMAD } from '../peers/nomad.ts';
import { untilQuiet } from '../quiet.ts';
import type { Bench, Figure, Sample, Subject } from '../subject.ts';

const NAME = 'bench';
/** Polling interval: short for one task, longer for many, so that polling does not distort the result. */
const POLL_MS = { one: 10, many: 50 } as const;
/** Pause between creation and removal: both engines finish work in the background. */
const SETTLE_MS = 5_000;
const CLI_CALLS = 3;

/** Compared with Docker Swarm and with Nomad: name, meaning, and the goal beside Swarm. */
const FIGURES: readonly (readonly [string, string, number?])[] = [
  ['create-1', 'service create, until its task is running', 0.5],
  ['create-100', 'service create with 100 replicas, until 100 tasks are running', 0.3],
  ['scale-10-50', 'service scale from 10 to 50, until 50 tasks are running', 0.3],
  ['rm-1', 'service rm of 1 replica, until its container is gone'],
  ['rm-100', 'service rm of 100 replicas, until all containers are gone', 0.5],
  ['update-20', 'update of 20 replicas, 5 at a time, until 20 new ones run', 0.4],
  ['killed-task', 'kill of the container of 1 replica, until another one runs', 0.5],
];

interface Work {
  readonly pollMs: number;
  /** Returns milliseconds by the names of FIGURES. */
  run(services: Orchestrator, signal: AbortSignal): Promise<Record<string, number>>;
}

const WORK: Readonly<Record<string, Work>> = {
  'service-1': { pollMs: POLL_MS.one, run: (services, signal) => lifeOf(1, services, signal) },
  'service-100': { pollMs: POLL_MS.many, run: (services, signal) => lifeOf(100, services, signal) },
  'scale-10-50': { pollMs: POLL_MS.many, run: changeOf('scale-10-50', 10, (of) => of.scale(NAME, 50)) },
  'update-20': { pollMs: POLL_MS.many, run: changeOf('update-20', 20, (of) => of.replaceAll(NAME, 20)) },
  'killed-task': { pollMs: POLL_MS.one, run: changeOf('killed-task', 1, (of) => of.killTask(NAME)) },
};

const former = process.env['SHOAL_OLD_RELEASE'];

/** Services on one node each of Shoal, Docker Swarm and Nomad, on this machine. A checkout in SHOAL_OLD_RELEASE takes Swarm's place. */
export const bench: Bench = {
  about: 'services on one node, beside Docker Swarm and Nomad',
  peer: DOCKERD,
  secondPeer: NOMAD,
  figures: [
    ...FIGURES.map(([name, meaning, goal]) => figure(`${name}-vs-swarm`, meaning, goal)),
    figure('create-cli-vs-swarm', 'docker service create --detach, the program from start to end'),
    ...FIGURES.map(([name, meaning]) => ({ ...figure(`${name}-vs-nomad`, meaning), peer: NOMAD.name })),
  ],
  slices: [...Object.keys(WORK), 'cli', ...(former ? [] : Object.keys(WORK).map((name) => `nomad-${name}`))],
  warmUp: 'service-1',
  sliceMsMax: 180_000,
  runs: 5,
  async subjects(programs, second = programs) {
    const services: Connect = (socket, opts) => new Services(socket, opts);
    const cli: Slice = (socket, signal) =>
      creations(dockerCli(programs), socket, new Services(socket, { pollMs: POLL_MS.one, signal }));
    const common = { ...slicesBeside('swarm', services), cli };
    const ours = new EngineSubject(new ShoalEngine(), { ...common, ...slicesBeside('nomad', services) });
    if (former) return { ours, theirs: new EngineSubject(new ShoalEngine(former), common) };
    const docker = new DockerEngine(programs);
    const nomad = new NomadAgent(second, docker.socket);
    const jobs: Connect = (socket, opts) => new NomadJobs({ nomad: nomad.socket, docker: socket }, opts);
    return {
      ours,
      theirs: withNomad(new EngineSubject(docker, { ...common, ...slicesBeside('nomad', jobs) }), nomad),
    };
  },
};

function figure(name: string, meaning: string, goal?: number): Figure {
  return { name, meaning, unit: 'ms', ...(goal === undefined ? {} : { goal }) };
}

/** Returns the orchestrator whose containers run on the engine at `socket`. */
type Connect = (socket: string, opts: PollingOpts) => Orchestrator;

/** Shoal runs the same work once for each peer, so that the two sides of a ratio are measured one after the other. */
function slicesBeside(peer: 'swarm' | 'nomad', connect: Connect): Record<string, Slice> {
  const slices = Object.entries(WORK).map(([name, work]): [string, Slice] => [
    peer === 'nomad' ? `nomad-${name}` : name,
    async (socket, signal) => {
      const times = await work.run(connect(socket, { pollMs: work.pollMs, signal }), signal);
      return Object.entries(times).map(([what, value]) => ({ figure: `${what}-vs-${peer}`, value }));
    },
  ]);
  return Object.fromEntries(slices);
}

/** Starts Nomad before its first slice, and warms it up as the runner does with the others. */
function withNomad(docker: Subject, nomad: NomadAgent): Subject {
  let isStarted = false;
  return {
    name: 'dockerd and nomad',
    start: (signal) => docker.start(signal),
    async stop() {
      await nomad.stop().finally(() => docker.stop());
    },
    async measure(slice, signal) {
      if (slice.startsWith('nomad-') && !isStarted) {
        isStarted = true;
        await nomad.start(signal);
        await docker.measure('nomad-service-1', signal);
      }
      return await docker.measure(slice, signal);
    },
  };
}

async function lifeOf(
  replicas: number,
  services: Orchestrator,
  signal: AbortSignal,
): ReturnType<Work['run']> {
  const created = await services.create(NAME, replicas);
  await untilQuiet(SETTLE_MS, signal);
  return { [`create-${replicas}`]: created, [`rm-${replicas}`]: await services.remove(NAME) };
}

/** Returns work that measures one change of a running service. */
function changeOf(
  name: string,
  replicas: number,
  change: (of: Orchestrator) => Promise<number>,
): Work['run'] {
  return async (services) => {
    await services.create(NAME, replicas);
    const tookMs = await change(services);
    await services.remove(NAME);
    return { [name]: tookMs };
  };
}

async function creations(cli: string, socket: string, services: Services): Promise<Sample[]> {
  const samples: Sample[] = [];
  for (let call = 0; call < CLI_CALLS; call++) {
    const startedAtMs = performance.now();
    await createByCli(cli, socket);
    samples.push({ figure: 'create-cli-vs-swarm', value: performance.now() - startedAtMs });
    await services.running(NAME, 1);
    await services.remove(NAME);
  }
  return samples;
}

async function createByCli(cli: string, socket: string): Promise<void> {
  const words = [
    'service',
    'create',
    '--detach',
    '--no-resolve-image',
    '--name',
    NAME,
    IMAGE,
    ...STOPPABLE_COMMAND,
  ];
  await promisify(execFile)(cli, ['--host', `unix://${socket}`, ...words]);
}
