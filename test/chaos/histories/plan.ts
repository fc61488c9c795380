import { randomInt, seededRandom } from '#proto/base/random.ts';

const ACTIONS = 8;
/** An outage may take over a minute. */
const OUTAGES_MAX = 2;

export interface Project {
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
  readonly kind: 'shutdown' | 'stopped-daemon' | 'power-cut' | 'dead-disk' | 'rejoin';
  /** The node with the data, another worker, or the manager. */
  readonly target: 'data' | 'other' | 'manager';
  /** The node returns at once, after the time for a failover, or after the operator has done what `next:` says. */
  readonly end: 'soon' | 'late' | 'next';
  /** The other worker is drained meanwhile. */
  readonly isAlone: boolean;
  /** If the node returns with writes that were lost, its folder becomes the data again. */
  readonly takesAside: boolean;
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
  | Deployment
  | Restore
  | { readonly kind: 'backup' | 'drain' | 'remove' | 'next' | 'drill' | 'disaster' };

export interface Plan {
  readonly project: Project;
  readonly actions: readonly Action[];
}

type Draw = <const T>(...values: readonly T[]) => T;

/** Returns the same project and actions for the same seed. */
export function planOf(seed: number): Plan {
  const random = seededRandom(seed);
  const draw: Draw = (...values) => values[randomInt(random, values.length)] as (typeof values)[number];
  const project = drawProject(draw);
  const last: Action[] = randomInt(random, 10) === 0 ? [{ kind: 'drill' }, { kind: 'disaster' }] : [];
  const actions: Action[] = project.policy === 'restore' || last.length > 0 ? [{ kind: 'backup' }] : [];
  while (actions.length + last.length < ACTIONS) {
    const action = drawAction(draw, project);
    if ('target' in action && actions.filter((each) => 'target' in each).length === OUTAGES_MAX) continue;
    const needsBackup = action.kind === 'restore' || action.kind === 'dead-disk';
    if (needsBackup && !actions.some(({ kind }) => kind === 'backup')) actions.push({ kind: 'backup' });
    const mayUndoMigration = project.hasMigration && ['restore', 'power-cut'].includes(action.kind);
    // Chance alone would rarely put these three in a row.
    if (mayUndoMigration && draw(true, false))
      actions.push({ kind: 'deploy', change: 'version' }, action, { kind: 'deploy', change: 'none' });
    else actions.push(action);
  }
  return { project, actions: [...actions, ...last] };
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

function drawAction(draw: Draw, { data, second }: Project): Action {
  const kind = draw('outage', 'outage', 'outage', 'outage', 'deploy', 'deploy', 'restore', 'other', 'other');
  if (kind === 'outage') return drawOutage(draw);
  if (kind === 'other') return { kind: draw('backup', 'drain', 'remove', 'next', 'next') };
  if (kind === 'deploy') return { kind, change: draw('none', 'version', 'checkout', 'gitignore') };
  const renamed = data === 'named' && second === 'none' ? 'as' : 'volume';
  return { kind, form: draw('stack', 'volume', 'undone', 'removed', renamed) };
}

function drawOutage(draw: Draw): Outage {
  return {
    kind: draw('shutdown', 'stopped-daemon', 'power-cut', 'power-cut', 'dead-disk', 'rejoin'),
    target: draw('data', 'data', 'data', 'data', 'data', 'other', 'manager'),
    end: draw('soon', 'late', 'late', 'next'),
    isAlone: draw(true, false, false, false, false, false),
    takesAside: draw(true, false),
  };
}
