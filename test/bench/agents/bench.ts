import { ControlPlane } from '../agents/control-plane.ts';
import type { Bench, Sample, Subject } from '../subject.ts';

/** More take minutes to join. */
const AGENTS = 300;
const TASKS = 20_000;

const GOALS: Readonly<Record<string, readonly Sample[]>> = {
  tasks: [{ figure: 'started-tasks', value: 50_000 }],
  return: [{ figure: 'returned-agents', value: 1_000 }],
};

/** The goals as a peer: a million tasks in 20 s, 10,000 agents heard again 10 s after their manager was lost. */
const goal: Subject = {
  name: 'asked',
  async start() {},
  async stop() {},
  async measure(slice) {
    return GOALS[slice] ?? [];
  },
};

/** The whole control plane: three managers, and the sessions of simulated agents. */
export const bench: Bench = {
  about: 'three managers with simulated agents, from requests to started tasks',
  peer: { name: 'asked', programs: [], packages: [], needs: [] },
  figures: [
    {
      name: 'started-tasks',
      meaning: `${TASKS} tasks on ${AGENTS} agents, until the managers have stored that all run`,
      unit: 'per s',
      goal: 1,
    },
    {
      name: 'returned-agents',
      meaning: 'agents of a killed leader, until the next one has heard all nodes',
      unit: 'per s',
      goal: 1,
    },
  ],
  slices: ['tasks', 'return'],
  warmUp: 'nothing',
  sliceMsMax: 120_000,
  runs: 1,
  async subjects() {
    return { ours: new ControlPlane({ agents: AGENTS, tasks: TASKS }), theirs: goal };
  },
};
