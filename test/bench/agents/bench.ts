import type { Bench, Sample, Subject } from '../subject.ts';
import { ControlPlane, type ControlPlaneOpts } from './control-plane.ts';

/** Joining 10,000 agents takes minutes, most of them for certificates. */
const STEP_MS_MAX = 45 * 60_000;

const GOALS: Readonly<Record<string, readonly Sample[]>> = {
  tasks: [{ figure: 'started-tasks', value: 50_000 }],
  return: [{ figure: 'returned-agents', value: 1_000 }],
  // No goal of its own: for comparison, that of the start.
  remove: [{ figure: 'removed-tasks', value: 50_000 }],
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
export function controlPlaneBench(opts: ControlPlaneOpts): Bench {
  return {
    about: `three managers start ${opts.tasks} tasks on ${opts.agents} simulated agents`,
    peer: { name: 'asked', programs: [], packages: [], needs: [] },
    figures: [
      {
        name: 'started-tasks',
        meaning: `${opts.tasks} tasks on ${opts.agents} agents, until the managers have stored that all run`,
        unit: 'per s',
        goal: 1,
      },
      {
        name: 'returned-agents',
        meaning: `${opts.agents} agents of a killed leader, until all have a session with another manager`,
        unit: 'per s',
        goal: 1,
      },
      {
        name: 'removed-tasks',
        meaning: 'all services are removed, until their tasks are deleted',
        unit: 'per s',
      },
    ],
    slices: ['tasks', 'return', 'remove'],
    warmUp: 'nothing',
    startMsMax: STEP_MS_MAX,
    sliceMsMax: STEP_MS_MAX,
    runs: 1,
    async subjects() {
      return { ours: new ControlPlane(opts), theirs: goal };
    },
  };
}
