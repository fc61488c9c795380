import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { SWARMKIT } from '../peers/swarmkit.ts';
import { clusterOf, placementsPerSecond } from '../scheduler/cluster.ts';
import { type MeasuredShape, SHAPES } from '../scheduler/shapes.ts';
import type { Bench, Figure, Sample, Subject } from '../subject.ts';

/** Shoal's placement: filters, order of nodes and reservations, without store and log. */
const shoal: Subject = {
  name: 'Shoal',
  async start() {},
  async stop() {},
  async measure(slice) {
    return [{ figure: slice, value: placementsPerSecond(clusterOf(shapeOf(slice))) }];
  },
};

/** swarmkit's own benchmarks, built from its source. */
class Swarmkit implements Subject {
  readonly name = 'swarmkit';
  readonly #program: string;

  constructor(program: string) {
    this.#program = program;
  }

  async start(): Promise<void> {}
  async stop(): Promise<void> {}

  async measure(slice: string, signal: AbortSignal): Promise<readonly Sample[]> {
    const { benchmark, services, replicas } = shapeOf(slice);
    const args = ['-test.run', '^$', '-test.bench', `^Benchmark${benchmark}$`];
    const { stdout } = await execute(this.#program, args, { signal });
    const ns = Number(/\s(\d+) ns\/op/.exec(stdout)?.[1]);
    if (!(ns > 0)) throw new Error(`${benchmark} printed no time: ${stdout}`);
    return [{ figure: slice, value: (services * replicas * 1e9) / ns }];
  }
}

const execute = promisify(execFile);

function shapeOf(slice: string): MeasuredShape {
  const shape = SHAPES.find(({ name }) => name === slice);
  if (shape === undefined) throw new Error(`no slice ${slice}`);
  return shape;
}

export const bench: Bench = {
  about: 'placements per second of processor time, beside the scheduler of Docker Swarm',
  peer: SWARMKIT,
  figures: SHAPES.map(figureOf),
  slices: SHAPES.map(({ name }) => name),
  warmUp: '1k-nodes-10k-tasks',
  sliceMsMax: 240_000,
  runs: 3,
  async subjects(programs) {
    return { ours: shoal, theirs: new Swarmkit(programs.path('swarmkit-scheduler-bench')) };
  },
};

function figureOf({ name, nodes, services, replicas }: MeasuredShape): Figure {
  return {
    name,
    unit: 'per s',
    meaning: `${services} services with ${replicas} replicas on ${nodes} nodes`,
  };
}
