import { PostgresLab } from '../postgres/postgres-lab.ts';
import type { Bench, Sample, Subject } from '../subject.ts';

const STALL_MS_MAX = 8_000;
const CLIENTS: Readonly<Record<string, number>> = { 'tps-1': 1, 'tps-16': 16 };

/** PostgreSQL with the label `shoal.volume.database`, beside one with a synchronous replica on the same two workers. */
export const bench: Bench = {
  about: 'PostgreSQL whose commits wait for the follower, beside one with a synchronous replica',
  peer: { name: 'replica', programs: [], packages: [], needs: [] },
  figures: [
    { name: 'tps-1', meaning: 'transactions of pgbench with one client', unit: 'per s', goal: 1 },
    { name: 'tps-16', meaning: 'the same with 16 clients', unit: 'per s', goal: 1 },
    {
      name: 'stall',
      meaning: "longest commit after the follower's node has lost power",
      unit: 'ms',
      goal: 1,
      peer: 'goal',
    },
    { name: 'failover', meaning: "from a power cut of the database's node to the next commit", unit: 'ms' },
  ],
  slices: ['tps-1', 'tps-16', 'stall', 'failover'],
  warmUp: 'tps-16',
  startMsMax: 600_000,
  sliceMsMax: 600_000,
  runs: 2,
  subjects: () => {
    const lab = new PostgresLab();
    // The peer's databases are services of the same cluster.
    const theirs: Subject = {
      name: 'replica',
      start: () => lab.start(),
      stop: () => lab.stop(),
      measure: (slice) => measureReplica(lab, slice),
    };
    const ours: Subject = {
      name: 'Shoal',
      start: () => Promise.resolve(),
      stop: () => Promise.resolve(),
      measure: async (slice) => [{ figure: slice, value: await measureFollower(lab, slice) }],
    };
    return Promise.resolve({ ours, theirs });
  },
};

function measureFollower(lab: PostgresLab, slice: string): Promise<number> {
  if (slice === 'stall') return lab.stallMs();
  return slice === 'failover' ? lab.failoverMs() : lab.followerRate(CLIENTS[slice] ?? 1);
}

async function measureReplica(lab: PostgresLab, slice: string): Promise<Sample[]> {
  if (slice === 'failover') return [];
  const value = slice === 'stall' ? STALL_MS_MAX : await lab.replicaRate(CLIENTS[slice] ?? 1);
  return [{ figure: slice, value }];
}
