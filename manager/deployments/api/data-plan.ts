import type { StackPlanView } from '#proto/api/stacks.ts';
import { asNote, asWarning, type StackWarning } from '#proto/text/deployment-problems.ts';
import type { Service } from '#proto/types/objects.ts';
import { lostRunOf, lostRunText } from '../../orchestrator/due-jobs/due.ts';
import { stateOf } from '../../orchestrator/in-scope.ts';
import { leavingServices } from '../../orchestrator/stacks.ts';
import {
  directoriesToWrite,
  directoryNameOf,
  usersOfVolume,
} from '../../orchestrator/volumes/directories.ts';
import { changesTasks } from '../../orchestrator/wanted-spec.ts';
import type { StoreView } from '../../store/view.ts';
import type { PreparedStack } from '../control/prepare.ts';
import { volumesToBackUp } from '../plan/backups.ts';
import type { Outline } from './outline.ts';

/* What a plan says about backups, and about jobs that run because their data has gone back. */

export function backupsOf(
  view: StoreView,
  { deployment }: Outline,
  isIdle: boolean,
): Pick<StackPlanView, 'Backups'> {
  if (!deployment.spec.backsUp) return {};
  return { Backups: isIdle ? [] : volumesToBackUp(view, deployment).map(({ id }) => id) };
}

export function dataNotices(
  view: StoreView,
  { writes, deployment }: Outline,
  isIdle: boolean,
): StackWarning[] {
  if (isIdle && deployment.spec.backsUp)
    return [asWarning('nothing is deployed, so no backup is made: "shoal volume backup" makes one')];
  return writes.flatMap(({ before, spec, runsJob }): StackWarning[] => {
    const lost = runsJob && before && !changesTasks(before, spec) && lostRunOf(stateOf(view, before));
    return lost ? [asNote(`job ${spec.name} is due again: ${lostRunText(lost)}`)] : [];
  });
}

/** Returns a note for each directory that changes without a change of all services that mount it. */
export function fileWriteNotes(view: StoreView, prepared: PreparedStack): string[] {
  const leaving = leavingServices(view, prepared);
  const isReplaced = (user: Service): boolean =>
    leaving.includes(user) ||
    prepared.spec.services.some((spec) => spec.name === user.spec.name && changesTasks(user, spec));
  return directoriesToWrite(view, prepared).flatMap((volume) => {
    const users = usersOfVolume(view, volume).filter((user) => !user.pendingDelete && !isReplaced(user));
    const names = users.map(({ spec }) => spec.name).sort();
    const note = `the files of ${directoryNameOf(volume)} also change for ${names.join(', ')}, without a restart`;
    return names.length > 0 ? note : [];
  });
}
