import { Command } from 'commander';

interface Part {
  readonly verbs: readonly string[];
  /** Returns the function that adds the verbs to the group. */
  readonly load: () => Promise<(service: Command) => void>;
}

/** In the order of the help. */
const PARTS: readonly Part[] = [
  { verbs: ['create'], load: async () => (await import('./service/create.ts')).addCreate },
  { verbs: ['ls', 'ps', 'inspect'], load: async () => (await import('./service/reads.ts')).addReads },
  { verbs: ['logs'], load: async () => (await import('./logs/logs.ts')).addLogs },
  { verbs: ['exec'], load: async () => (await import('./task/exec.ts')).addExec },
  { verbs: ['cp'], load: async () => (await import('./task/copy.ts')).addCopy },
  { verbs: ['port-forward'], load: async () => (await import('./task/port-forward.ts')).addPortForward },
  { verbs: ['explain'], load: async () => (await import('./service/explain.ts')).addExplain },
  { verbs: ['schedule'], load: async () => (await import('./service/schedule.ts')).addSchedule },
  { verbs: ['load'], load: async () => (await import('./service/load.ts')).addLoad },
  { verbs: ['plan'], load: async () => (await import('./plan/plan.ts')).addServicePlan },
  { verbs: ['rebalance'], load: async () => (await import('./service/rebalance.ts')).addRebalance },
  {
    verbs: ['history', 'diff', 'promote'],
    load: async () => (await import('./revisions/service-revisions.ts')).addRevisions,
  },
  { verbs: ['scale'], load: async () => (await import('./service/changes.ts')).addScale },
  { verbs: ['update'], load: async () => (await import('./service/update.ts')).addUpdate },
  { verbs: ['rollback'], load: async () => (await import('./service/changes.ts')).addRollback },
  { verbs: ['rm'], load: async () => (await import('./service/remove.ts')).addRemove },
];

/** Returns the function that creates `shoal service` with the needed verbs. If none is needed it has all, for its help. */
export async function loadService(isNeeded: (verb: string) => boolean): Promise<() => Command> {
  const needed = PARTS.filter(({ verbs }) => verbs.some(isNeeded));
  const adders = await Promise.all((needed.length > 0 ? needed : PARTS).map(({ load }) => load()));
  return () => {
    const service = new Command('service').enablePositionalOptions();
    for (const add of adders) add(service);
    return service;
  };
}
