import type { Bench, Figure, Subject } from '../subject.ts';
import { ControlPlane, type ControlPlaneOpts } from './control-plane.ts';

const FIGURES: readonly Figure[] = [
  { name: 'join', unit: 'ms', meaning: 'all agents get a certificate and a session' },
  { name: 'start', unit: 'ms', meaning: 'services are created, until all tasks run' },
  { name: 'update', unit: 'ms', meaning: 'rolling update of a tenth of the services' },
  { name: 'lost-node', unit: 'ms', meaning: 'from Down until agents have all successors' },
  { name: 'lost-node-in-start', unit: 'ms', meaning: 'the same while tasks start' },
  { name: 'failover', unit: 'ms', meaning: 'the leader is killed, until all agents have a session' },
  { name: 'service-ls-p99', unit: 'ms', meaning: 'during the update' },
  { name: 'service-ps-p99', unit: 'ms', meaning: 'the same' },
  { name: 'service-create-p99', unit: 'ms', meaning: 'the same' },
  { name: 'failed-commands', unit: 'count', meaning: 'of these three' },
  { name: 'service-ls-p99-in-start', unit: 'ms', meaning: 'while all tasks start' },
  { name: 'service-ps-p99-in-start', unit: 'ms', meaning: 'the same' },
  { name: 'service-create-p99-in-start', unit: 'ms', meaning: 'the same' },
  { name: 'failed-commands-in-start', unit: 'count', meaning: 'of these three' },
  { name: 'nodes-down', unit: 'count', meaning: 'workers that are down at the end' },
  { name: 'manager-memory', unit: 'MiB', meaning: 'peak of the largest manager' },
  { name: 'start-cpu', unit: 'ms', meaning: 'processor time of all managers' },
  { name: 'update-cpu', unit: 'ms', meaning: 'the same' },
  { name: 'start-agents-cpu', unit: 'ms', meaning: 'processor time of all simulated agents' },
  { name: 'update-agents-cpu', unit: 'ms', meaning: 'the same' },
];

/** Returns the subject whose values are the goals, by figure. */
export function goalSubject(goals: Readonly<Record<string, number>>): Subject {
  return {
    name: 'goal',
    start: () => Promise.resolve(),
    stop: () => Promise.resolve(),
    measure: () => Promise.resolve(Object.entries(goals).map(([figure, value]) => ({ figure, value }))),
  };
}

/** The whole control plane: three managers and simulated agents. `goals` has upper limits by figure, which stand in for a peer. */
export function controlPlaneBench(opts: ControlPlaneOpts, goals: Readonly<Record<string, number>>): Bench {
  return {
    about: `three managers run ${opts.services * opts.replicas} tasks on ${opts.agents} simulated agents`,
    peer: { name: 'goal', programs: [], packages: [], needs: [] },
    figures: FIGURES.map((figure) => (figure.name in goals ? { ...figure, goal: 1 } : figure)),
    // Each step needs the cluster as the one before has left it.
    slices: ['all'],
    warmUp: 'nothing',
    startMsMax: 2 * opts.startMsMax,
    sliceMsMax: 4 * opts.startMsMax,
    runs: 1,
    subjects: () => Promise.resolve({ ours: new ControlPlane(opts), theirs: goalSubject(goals) }),
  };
}
