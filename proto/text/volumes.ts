import type { OperationView, VolumeView } from '../api/volumes.ts';
import { humanSize } from '../base/bytes.ts';
import type { OperationKind, OperationStep } from '../types/volumes/volume.ts';

/* What commands and the console say about a volume. Pure. */

/** Whether no task can use the data until its node returns or the operator decides. */
export function isLost({ State }: VolumeView): boolean {
  return State === 'node down' || State === 'missing';
}

/** Managers keep the record of a removed volume for a minute, so that clients can read how its last operation has ended. */
export function isGone({ Followed, Users, Copies, Operation }: VolumeView): boolean {
  return !Followed && Users.length === 0 && Copies.length === 0 && Operation === undefined;
}

const ACTIVITIES: Readonly<Record<OperationKind, string>> = {
  move: 'moving to',
  backup: 'backing up on',
  restore: 'restoring on',
  reset: 'starting empty on',
  remove: 'removing from',
};

const STEPS: Readonly<Record<OperationStep, string>> = {
  copy: 'copying',
  stop: 'stopping its tasks',
  finish: 'copying the last changes',
  upload: 'writing to the repository',
};

/** For example `moving to w2: copying, 120MB of 1.07GB (11%)`. */
export function operationText(operation: OperationView): string {
  const { Kind, Node, Step } = operation;
  const step = Kind === 'remove' ? '' : `: ${STEPS[Step]}${amountText(operation)}`;
  return `${ACTIVITIES[Kind]} ${Node}${step}`;
}

function amountText({ CopiedBytes, TotalBytes }: OperationView): string {
  if (TotalBytes === 0) return CopiedBytes === 0 ? '' : `, ${humanSize(CopiedBytes)}`;
  const percent = Math.floor(100 * Math.min(1, CopiedBytes / TotalBytes));
  return `, ${humanSize(CopiedBytes)} of ${humanSize(TotalBytes)} (${percent}%)`;
}
