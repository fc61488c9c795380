import { randomInt, seededRandom } from '#proto/base/random.ts';
import type { Draw, Role } from './draws.ts';
import { type ClaimFaults, drawClaimFaults } from './postgres-plan.ts';

export type { Role };

/** The multiples of this number are the seeds of PostgreSQL's histories. */
export const POSTGRES_EVERY = 4;
const ACTIONS = 8;
/** Each of these waits for "no loss". */
const POSTGRES_ACTIONS = 3;
/** An action that takes a server away may take over a minute. */
const SLOW_ACTIONS_MAX = 2;

export interface Project {
  /** The database is PostgreSQL, with the label `shoal.volume.database`. */
  readonly isPostgres?: true;
  readonly data: 'named' | 'folder';
  /** A further volume of the database's task. `unused` is a VOLUME of the image that stays empty. */
  readonly second: 'none' | 'named' | 'image' | 'unused' | 'uploads';
  /** `manual` has a standby copy, but waits for the operator. */
  readonly policy: 'standby' | 'manual' | 'restore' | 'wait';
  readonly labelsOn: 'data' | 'all' | 'swarm';
  readonly backup: 'pause' | 'stop' | 'dump';
  readonly hasInitScript: boolean;
  readonly hasMigration: boolean;
  readonly mayUseManager: boolean;
}

export interface Outage {
  readonly kind: 'shutdown' | 'stopped-daemon' | 'frozen-daemon' | 'power-cut' | 'dead-disk' | 'rejoin';
  readonly target: Role;
  /** The node returns at once, after the time for a failover, or after the operator has done what `next:` says. */
  readonly end: 'soon' | 'late' | 'next';
  /** The other worker is drained meanwhile. */
  readonly isAlone: boolean;
  /** If the node returns with writes that were lost, its folder becomes the data again. */
  readonly takesAside: boolean;
}

/** A server returns with an earlier state of its disk. */
export interface Snapshot {
  readonly kind: 'snapshot';
  readonly server: Role;
  /** If Shoal waits for a decision, the operator does what `next:` says, or brings the newest disk back. */
  readonly way: 'next' | 'newest-disk';
  /** No copy or backup follows the snapshot, so only a database's log has later writes. */
  readonly isRecent?: boolean;
}

/** All servers lose power, and boot in this order. */
export interface ColdStart {
  readonly kind: 'cold-start';
  readonly order: readonly Role[];
}

/** The database's service or its stack is removed, and deployed again. */
export interface Removal {
  readonly kind: 'remove';
  readonly what: 'service' | 'stack';
  /** In between, the data's node loses power, and the operator fails over. */
  readonly failsOver: boolean;
}

export interface Drill {
  readonly kind: 'drill';
  /** The operator has remembered `--trial`. */
  readonly isDeclared: boolean;
  /** Production writes a backup after the drill has begun. */
  readonly isOvertaken: boolean;
}

export interface Deployment {
  readonly kind: 'deploy';
  readonly change: 'none' | 'version' | 'checkout' | 'gitignore';
}

export interface Restore {
  readonly kind: 'restore';
  readonly form: 'stack' | 'volume' | 'undone' | 'as' | 'removed';
}

export type Action =
  | Outage
  | Snapshot
  | ColdStart
  | Removal
  | Drill
  | Deployment
  | Restore
  | ClaimFaults
  | { readonly kind: 'backup' | 'drain' | 'next' | 'disaster' };

export interface Plan {
  readonly project: Project;
  readonly actions: readonly Action[];
}

/** Returns the same project and actions for the same seed. */
export function planOf(seed: number): Plan {
  const random = seededRandom(seed);
  const draw: Draw = (...values) => values[randomInt(random, values.length)] as (typeof values)[number];
  if (seed % POSTGRES_EVERY === 0) return drawPostgresPlan(draw);
  const project = drawProject(draw);
  const last: Action[] = randomInt(random, 6) === 0 ? [drawDrill(draw), { kind: 'disaster' }] : [];
  const actions: Action[] = project.policy === 'restore' || last.length > 0 ? [{ kind: 'backup' }] : [];
  while (actions.length + last.length < ACTIONS) {
    const action = drawAction(draw, project);
    if (isSlow(action) && actions.filter(isSlow).length === SLOW_ACTIONS_MAX) continue;
    const needsBackup = action.kind === 'restore' || action.kind === 'dead-disk';
    if (needsBackup && !actions.some(({ kind }) => kind === 'backup')) actions.push({ kind: 'backup' });
    const mayUndoMigration =
      project.hasMigration && ['restore', 'power-cut', 'snapshot'].includes(action.kind);
    // Chance alone would rarely put these three in a row.
    if (mayUndoMigration && draw(true, false))
      actions.push({ kind: 'deploy', change: 'version' }, action, { kind: 'deploy', change: 'none' });
    else actions.push(action);
  }
  return { project, actions: [...actions, ...last] };
}

function drawPostgresPlan(draw: Draw): Plan {
  const project: Project = {
    ...{ isPostgres: true, data: 'named', second: 'none', labelsOn: 'data' },
    ...{ hasInitScript: false, hasMigration: false, mayUseManager: false },
    policy: draw('standby', 'standby', 'standby', 'manual'),
    backup: draw('pause', 'pause', 'stop'),
  };
  const actions = Array.from({ length: POSTGRES_ACTIONS }, (_, at) =>
    at === 1 ? draw(...drawForPostgres(draw, project)) : drawClaimFaults(draw),
  );
  const needsBackup = actions.some(({ kind }) => kind === 'restore' || kind === 'dead-disk');
  return { project, actions: needsBackup ? [{ kind: 'backup' }, ...actions] : actions };
}

function drawProject(draw: Draw): Project {
  const backup = draw('pause', 'pause', 'stop', 'dump');
  return {
    data: draw('named', 'named', 'folder'),
    // A dump shares its moment with no other volume.
    second:
      backup === 'dump'
        ? draw('none', 'none', 'unused')
        : draw('none', 'named', 'image', 'unused', 'uploads'),
    policy: draw('standby', 'standby', 'standby', 'standby', 'manual', 'restore', 'wait'),
    labelsOn: draw('data', 'data', 'all', 'swarm'),
    backup,
    hasInitScript: draw(true, false),
    hasMigration: draw(true, false, false),
    mayUseManager: draw(true, false, false),
  };
}

function drawForPostgres(draw: Draw, project: Project): Action[] {
  return [
    ...[drawOutage(draw), drawOutage(draw), drawColdStart(draw), drawRemoval(draw, project)],
    { ...drawSnapshot(draw), isRecent: false },
    { ...drawSnapshot(draw), isRecent: true },
    { ...drawSnapshot(draw), server: 'data', isRecent: true },
    { kind: 'restore', form: draw('stack', 'volume', 'undone', 'removed') },
    draw<Action>({ kind: 'drain' }, { kind: 'deploy', change: 'version' }),
  ];
}

function isSlow(action: Action): boolean {
  if (action.kind === 'remove') return action.failsOver;
  return 'target' in action || action.kind === 'snapshot' || action.kind === 'cold-start';
}

function drawAction(draw: Draw, project: Project): Action {
  const { data, second } = project;
  const kind = draw(
    'outage',
    'outage',
    'outage',
    'return',
    'return',
    'deploy',
    'deploy',
    'restore',
    'other',
    'other',
  );
  if (kind === 'outage') return drawOutage(draw);
  if (kind === 'return')
    return draw<Action>(drawSnapshot(draw), drawColdStart(draw), drawRemoval(draw, project));
  if (kind === 'other') return { kind: draw('backup', 'drain', 'next', 'next') };
  if (kind === 'deploy') return { kind, change: draw('none', 'version', 'checkout', 'gitignore') };
  const renamed = data === 'named' && second === 'none' ? 'as' : 'volume';
  return { kind, form: draw('stack', 'volume', 'undone', 'removed', renamed) };
}

function drawOutage(draw: Draw): Outage {
  return {
    kind: draw(
      'shutdown',
      'stopped-daemon',
      'frozen-daemon',
      'frozen-daemon',
      'power-cut',
      'power-cut',
      'dead-disk',
      'rejoin',
    ),
    target: draw('data', 'data', 'data', 'data', 'data', 'other', 'manager'),
    end: draw('soon', 'late', 'late', 'next'),
    isAlone: draw(true, false, false, false, false, false),
    takesAside: draw(true, false),
  };
}

function drawSnapshot(draw: Draw): Snapshot {
  return {
    kind: 'snapshot',
    server: draw('data', 'data', 'data', 'data', 'other', 'manager'),
    way: draw('next', 'next', 'newest-disk'),
  };
}

function drawColdStart(draw: Draw): ColdStart {
  // The data's node is the last in half of the orders, because only those invite a failover.
  const roles: Role[] = ['manager', 'other', 'data'];
  const last = draw('data', 'data', 'other', 'manager');
  const first = draw(...roles.filter((role) => role !== last));
  return {
    kind: 'cold-start',
    order: [first, ...roles.filter((role) => role !== first && role !== last), last],
  };
}

function drawRemoval(draw: Draw, project: Project): Removal {
  return {
    kind: 'remove',
    what: draw('service', 'stack'),
    failsOver: hasStandby(project) && draw(true, true, false),
  };
}

function drawDrill(draw: Draw): Drill {
  return {
    kind: 'drill',
    isDeclared: draw(true, false, false, false),
    isOvertaken: draw(true, false, false),
  };
}

export function hasStandby({ policy }: Project): boolean {
  return policy === 'standby' || policy === 'manual';
}
