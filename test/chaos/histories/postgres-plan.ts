import type { Draw, Role } from './draws.ts';

/* The faults of histories with the label `shoal.volume.database`. */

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

export function drawClaimFaults(draw: Draw): ClaimFaults {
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
