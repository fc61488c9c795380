/* The phases of operations on volumes. The leader and the nodes both follow these tables. */

/** The name of a phase in the store, in reports and in the API. Its meaning depends on the operation. */
export type StoredPhase = 'copy' | 'stop' | 'finish' | 'upload' | 'replay' | 'load';

interface PhaseRule {
  readonly stored: StoredPhase;
  /** What the operation's node does; absent in a phase of the leader. */
  readonly work?: 'fetch' | 'read' | 'take-over' | 'replay' | 'load' | 'delete';
  /** No bound task starts. */
  readonly holdsTasks?: true;
  /** Afterwards the staging folder has all files of one moment, synced. */
  readonly completesStaging?: true;
  /** The result stands, whatever happens to the node afterwards. */
  readonly isFinal?: true;
  /** How long the node may report no progress. Nodes notice most failures themselves, and sooner. */
  readonly silenceMinutes: number;
}

/** Backups and restores show no progress while they wait for a command, for other uploads or for the repository's lock. */
const PATIENT = { silenceMinutes: 240 };
const USUAL = { silenceMinutes: 10 };
const BRIEF = { silenceMinutes: 5 };

const RULES = {
  /** The leader stops the volume's tasks, and waits for their end. */
  stop: { stored: 'stop', holdsTasks: true, ...BRIEF },
  /** The target of a move copies the data while the tasks run. */
  receive: { stored: 'copy', work: 'fetch', ...USUAL },
  'receive-rest': { stored: 'finish', work: 'fetch', holdsTasks: true, completesStaging: true, ...BRIEF },
  /** The data's node checks the repository, runs the backup command, and copies the data while the tasks run. */
  prepare: { stored: 'copy', work: 'read', ...PATIENT },
  /** The data's node copies the data while the tasks run. */
  copy: { stored: 'copy', work: 'read', ...USUAL },
  'copy-rest': { stored: 'finish', work: 'read', holdsTasks: true, completesStaging: true, ...BRIEF },
  /** The data's node pauses the tasks, and copies the rest. */
  pause: { stored: 'finish', work: 'read', completesStaging: true, ...BRIEF },
  /** The data's node writes its copy to the repository, or in mode `live` the data itself. */
  upload: { stored: 'upload', work: 'read', isFinal: true, ...PATIENT },
  /** The node of the standby copy fetches the copy from the data's node. */
  replicate: { stored: 'upload', work: 'fetch', completesStaging: true, isFinal: true, ...USUAL },
  /** The node of the standby copy waits until the old tasks can no longer answer. */
  'outlast-lease': { stored: 'copy', work: 'take-over', ...USUAL },
  /** The node applies a database's log to its files, which no task uses yet. */
  replay: { stored: 'replay', work: 'replay', ...USUAL },
  /** The node fetches a backup while the tasks run. */
  download: { stored: 'copy', work: 'fetch', completesStaging: true, ...PATIENT },
  /** The same for a restore with a database's log, which then changes the files. */
  'download-base': { stored: 'copy', work: 'fetch', ...PATIENT },
  /** The node fetches the archived log, and applies it to the backups. */
  'roll-forward': { stored: 'replay', work: 'fetch', completesStaging: true, ...PATIENT },
  /** The node runs the restore command in the first task of the restored data. */
  load: { stored: 'load', work: 'load', ...PATIENT },
  /** The node deletes all its folders of the name. */
  delete: { stored: 'finish', work: 'delete', holdsTasks: true, isFinal: true, ...BRIEF },
  /** The same, except for the folder that has the data. */
  'delete-copies': { stored: 'finish', work: 'delete', isFinal: true, ...BRIEF },
} as const satisfies Record<string, PhaseRule>;

export type OperationPhase = keyof typeof RULES;
export const PHASES: Readonly<Record<OperationPhase, PhaseRule>> = RULES;

/** The phases in their order. A backup in mode `live` and the removal of an unused volume begin at the last. */
export const COURSES = {
  move: ['receive', 'stop', 'receive-rest'],
  backup: ['prepare', 'stop', 'copy-rest', 'upload'],
  pausedBackup: ['prepare', 'pause', 'upload'],
  standby: ['copy', 'pause', 'replicate'],
  failover: ['outlast-lease', 'stop'],
  replayedFailover: ['outlast-lease', 'replay', 'stop'],
  restore: ['download', 'stop'],
  replayedRestore: ['download-base', 'roll-forward', 'stop'],
  /** Follows the commit of a restore. After an interruption, the restore begins again. */
  loadDump: ['load'],
  reset: ['stop'],
  remove: ['stop', 'delete'],
  removeCopies: ['delete-copies'],
} as const satisfies Record<string, readonly OperationPhase[]>;

export type Course = keyof typeof COURSES;

interface Chooser {
  readonly kind: Course;
  readonly pausesWith?: readonly string[];
  readonly sparesData?: boolean;
  readonly load?: object;
  readonly replay?: object;
  readonly logTarget?: object;
}

export function phasesOf({
  kind,
  pausesWith,
  sparesData,
  load,
  replay,
  logTarget,
}: Chooser): readonly OperationPhase[] {
  if (load) return COURSES.loadDump;
  if (kind === 'failover' && replay) return COURSES.replayedFailover;
  if (kind === 'restore' && logTarget) return COURSES.replayedRestore;
  if (kind === 'backup' && pausesWith) return COURSES.pausedBackup;
  return kind === 'remove' && sparesData ? COURSES.removeCopies : COURSES[kind];
}

/** Returns undefined in the last phase. */
export function nextPhaseOf(
  operation: Chooser & { readonly step: OperationPhase },
): OperationPhase | undefined {
  const phases = phasesOf(operation);
  return phases[phases.indexOf(operation.step) + 1];
}

/** Returns an operation with the name under which its phase is stored. */
export function withStoredPhase<Operation extends { readonly step: OperationPhase }>(
  operation: Operation,
): Omit<Operation, 'step'> & { readonly step: StoredPhase } {
  return { ...operation, step: PHASES[operation.step].stored };
}
