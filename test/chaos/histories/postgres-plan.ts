import type { Action, Draw, Plan, Project, Role } from './plan.ts';

/* Histories of PostgreSQL with the label `shoal.volume.database`. They are short, because each action waits for "no loss". */

const ACTIONS = 3;

export interface Fault {
  readonly kind: 'killed-follower' | 'frozen-follower' | 'killed-daemon' | 'power-cut' | 'cut-off';
  /** The follower is on `other`, and `manager` is the leader. */
  readonly target: Role;
  /** After the moment, or the fault before. */
  readonly afterMs: number;
}

/** Faults of different nodes at one point of the claim. They end in reverse order. */
export interface ClaimFaults {
  readonly kind: 'claim-faults';
  /** `asking` is when the data's node notices a stalled follower, and `leaving` when it has got the leader's response. */
  readonly moment: 'sync' | 'entering' | 'asking' | 'leaving';
  readonly faults: readonly Fault[];
  readonly end: 'soon' | 'late';
}

/** `others` draws the actions that other histories have, too. */
export function drawPostgresPlan(draw: Draw, others: (project: Project) => readonly Action[]): Plan {
  const project: Project = {
    ...{ isPostgres: true, data: 'named', second: 'none', labelsOn: 'data' },
    ...{ hasInitScript: false, hasMigration: false, mayUseManager: false },
    policy: draw('standby', 'standby', 'standby', 'manual'),
    backup: draw('pause', 'pause', 'stop'),
  };
  const actions = Array.from({ length: ACTIONS }, (_, at) =>
    at === 1 ? draw(...others(project)) : drawClaimFaults(draw),
  );
  const needsBackup = actions.some(({ kind }) => kind === 'restore' || kind === 'dead-disk');
  return { project, actions: needsBackup ? [{ kind: 'backup' }, ...actions] : actions };
}

function drawClaimFaults(draw: Draw): ClaimFaults {
  const targets = draw<readonly Role[]>(
    ...([['data'], ['data'], ['data'], ['other'], ['manager']] as const),
    ...([
      ['data', 'other'],
      ['other', 'data'],
      ['data', 'manager'],
      ['manager', 'data'],
      ['manager', 'other'],
    ] as const),
  );
  return {
    kind: 'claim-faults',
    moment: draw('sync', 'sync', 'entering', 'entering', 'asking', 'leaving'),
    faults: targets.map((target) => drawFault(draw, target)),
    end: draw('soon', 'late', 'late'),
  };
}

function drawFault(draw: Draw, target: Role): Fault {
  const ofFollower = target === 'other' ? (['killed-follower', 'frozen-follower'] as const) : [];
  return {
    kind: draw<Fault['kind']>('power-cut', 'power-cut', 'cut-off', 'killed-daemon', ...ofFollower),
    target,
    afterMs: draw(0, 0, 50, 200, 500, 1_000),
  };
}
