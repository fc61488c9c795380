import { goalSubject } from '../agents/bench.ts';
import { Consoles } from '../console/consoles.ts';
import { benchSize } from '../size.ts';
import type { Bench, Figure, Subject } from '../subject.ts';

const size = benchSize();
const WORKLOAD = {
  agents: Math.round(1_000 * size),
  services: Math.round(100 * size),
  replicas: 100,
  networks: 0,
};

const FIGURES: readonly Figure[] = [
  { name: 'usable', unit: 'ms', meaning: 'with an empty cache, until the overview shows all nodes' },
  { name: 'first-page', unit: 'kB', meaning: 'its compressed files' },
  { name: 'frames', unit: 'per s', meaning: 'while a tenth of the tasks is replaced' },
  { name: 'frames-least', unit: 'per s', meaning: 'in the worst second of that' },
  { name: 'cost-idle', unit: '%', meaning: 'of a core of the leader, for ten consoles' },
  { name: 'cost-update', unit: '%', meaning: 'the same during that update' },
];
const GOALS_BY_SLICE: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  page: { usable: 1_000, 'first-page': 200, frames: 30 },
  cost: { 'cost-idle': 5, 'cost-update': 5 },
};
const WITH_GOAL = Object.values(GOALS_BY_SLICE).flatMap((ofSlice) => Object.keys(ofSlice));

const goals: Subject = {
  ...goalSubject({}),
  measure: (slice, signal) => goalSubject(GOALS_BY_SLICE[slice] ?? {}).measure(slice, signal),
};

export const bench: Bench = {
  about: `the console in Chromium, with ${WORKLOAD.services * WORKLOAD.replicas} tasks on ${WORKLOAD.agents} simulated agents`,
  peer: { name: 'goal', programs: [], packages: [], needs: [] },
  figures: FIGURES.map((figure) => (WITH_GOAL.includes(figure.name) ? { ...figure, goal: 1 } : figure)),
  slices: Object.keys(GOALS_BY_SLICE),
  warmUp: 'nothing',
  startMsMax: 240_000,
  sliceMsMax: 600_000,
  runs: 1,
  subjects: () => Promise.resolve({ ours: new Consoles(WORKLOAD), theirs: goals }),
};
