import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { architectureOf } from '#deploy/package/architecture.ts';
import { writeProgram } from '#deploy/package/program.ts';
import { LoneDaemon } from '../../support/engine/lone-daemon.ts';
import { DockerEngine } from '../engines/docker-engine.ts';
import { startPackaged } from '../engines/packaged.ts';
import { Services } from '../engines/services.ts';
import { dockerCli } from '../peers/docker-cli.ts';
import { DOCKERD } from '../peers/dockerd.ts';
import { untilQuiet } from '../quiet.ts';
import type { Bench, Sample, Subject } from '../subject.ts';

const REPO = join(import.meta.dirname, '../../..');
const CALLS = 10;
const SERVICES = 10;
const SETTLE_MS = 10_000;

/** Starts of the packaged program, beside Docker's. */
export const bench: Bench = {
  about: 'starts of the packaged daemon and client, beside Docker',
  peer: DOCKERD,
  figures: [
    { name: 'ready-vs-dockerd', meaning: 'daemon, from its start until it answers', unit: 'ms' },
    { name: 'ready-swarm-vs-dockerd', meaning: 'the same as manager of a swarm', unit: 'ms' },
    { name: 'help-vs-docker', meaning: 'the client with --help', unit: 'ms' },
    { name: 'help-vs-node', meaning: 'the same', unit: 'ms', peer: 'node -e 0', goal: 1.5 },
    {
      name: 'ls-vs-node',
      meaning: 'shoal service ls, with 10 services',
      unit: 'ms',
      peer: 'node -e 0',
      goal: 2.5,
    },
  ],
  slices: ['ready', 'ready-swarm', 'help', 'node'],
  warmUp: 'help',
  sliceMsMax: 60_000,
  runs: 5,
  async subjects(programs) {
    const folder = join(mkdtempSync(join(tmpdir(), 'shoal-start-')), 'program');
    const docker = { alone: { swarm: false, cluster: 'benchs' }, swarm: { swarm: true, cluster: 'benchw' } };
    return {
      ours: new Starts('shoal', {
        prepare: () => writeProgram(REPO, folder, architectureOf()),
        client: join(folder, 'deploy/bin/shoal'),
        besideNode: timeClient,
        alone: shoal('benchp', join(folder, 'deploy/bin/shoald')),
        swarm: shoal('benchq', join(folder, 'deploy/bin/shoald'), true),
        remove: () => rmSync(join(folder, '..'), { recursive: true, force: true }),
      }),
      theirs: new Starts('dockerd', {
        client: dockerCli(programs),
        besideNode: timeNode,
        alone: new DockerEngine(programs, docker.alone),
        swarm: new DockerEngine(programs, docker.swarm),
      }),
    };
  },
};

/** A daemon that can be stopped and started again with its state. */
interface Daemon {
  start(signal: AbortSignal): Promise<void>;
  stop(): Promise<void>;
  halt(): Promise<void>;
  resume(signal: AbortSignal): Promise<void>;
}

function shoal(name: string, program: string, inSwarm = false): Daemon {
  const daemon = new LoneDaemon(name);
  daemon.program = program;
  return {
    async start(signal) {
      await daemon.up(signal);
      const body = { ListenAddr: '0.0.0.0:2377', AdvertiseAddr: daemon.address, Spec: {} };
      if (inSwarm) await daemon.client.call('POST', '/swarm/init', { body, signal });
    },
    stop: () => daemon.down(),
    halt: () => daemon.end('SIGTERM'),
    resume: (signal) => daemon.start(signal),
  };
}

interface StartsModules {
  readonly client: string;
  readonly besideNode: (signal: AbortSignal) => Promise<Sample[]>;
  readonly alone: Daemon;
  readonly swarm: Daemon;
  readonly prepare?: () => void;
  readonly remove?: () => void;
}

class Starts implements Subject {
  readonly name: string;
  readonly #modules: StartsModules;
  readonly #started = new Set<Daemon>();

  constructor(name: string, modules: StartsModules) {
    this.name = name;
    this.#modules = modules;
  }

  async start(): Promise<void> {
    this.#modules.prepare?.();
  }

  async stop(): Promise<void> {
    for (const daemon of this.#started) await daemon.stop();
    this.#modules.remove?.();
  }

  async measure(slice: string, signal: AbortSignal): Promise<readonly Sample[]> {
    const { client, alone, swarm } = this.#modules;
    if (slice === 'ready') return [{ figure: 'ready-vs-dockerd', value: await this.#readyMs(alone, signal) }];
    if (slice === 'ready-swarm')
      return [{ figure: 'ready-swarm-vs-dockerd', value: await this.#readyMs(swarm, signal) }];
    if (slice === 'node') return await this.#modules.besideNode(signal);
    return await timeCalls('help-vs-docker', [client, '--help'], signal);
  }

  /** Measures a restart, because the first start also creates folders and keys. */
  async #readyMs(daemon: Daemon, signal: AbortSignal): Promise<number> {
    if (!this.#started.has(daemon)) {
      this.#started.add(daemon);
      await daemon.start(signal);
    }
    await daemon.halt();
    return await msOf(() => daemon.resume(signal));
  }
}

async function timeClient(signal: AbortSignal): Promise<Sample[]> {
  await using stack = new AsyncDisposableStack();
  const { node, folder } = await startPackaged('benchr', stack);
  const services = new Services(node.socket, { pollMs: 100, signal });
  for (let at = 0; at < SERVICES; at++) await services.create(`s${at}`, 1);
  await untilQuiet(SETTLE_MS, signal);
  const client = [join(folder, 'deploy/bin/shoal'), '--host', `unix://${node.socket}`] as const;
  return [
    ...(await timeCalls('help-vs-node', [...client, '--help'], signal)),
    ...(await timeCalls('ls-vs-node', [...client, 'service', 'ls'], signal)),
  ];
}

async function timeNode(signal: AbortSignal): Promise<Sample[]> {
  const samples = await timeCalls('help-vs-node', [process.execPath, '-e', '0'], signal);
  return [...samples, ...samples.map(({ value }) => ({ figure: 'ls-vs-node', value }))];
}

async function timeCalls(
  figure: string,
  [program, ...args]: readonly [string, ...string[]],
  signal: AbortSignal,
): Promise<Sample[]> {
  const samples: Sample[] = [];
  for (let call = 0; call < CALLS; call++)
    samples.push({ figure, value: await msOf(() => promisify(execFile)(program, args, { signal })) });
  return samples;
}

async function msOf(work: () => Promise<unknown>): Promise<number> {
  const startedAtMs = performance.now();
  await work();
  return performance.now() - startedAtMs;
}
