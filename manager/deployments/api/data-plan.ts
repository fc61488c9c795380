import type { StackPlanView } from '#proto/api/stacks.ts';
import { asNote, asWarning, type StackWarning } from '#proto/text/deployment-problems.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { Mount } from '#proto/types/specs.ts';
import { lostRunOf, lostRunText } from '../../orchestrator/due-jobs/due.ts';
import { stateOf } from '../../orchestrator/in-scope.ts';
import { changesTasks } from '../../orchestrator/wanted-spec.ts';
import type { StoreView } from '../../store/view.ts';
import type { PreparedStack } from '../control/prepare.ts';
import { volumesToBackUp } from '../plan/backups.ts';
import { overwrittenMountsOf, unwrittenMountsOf } from '../plan/stale-files.ts';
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

/** Returns the writes to directories of the project that no change of a service shows. */
export function fileWriteNotes(view: StoreView, prepared: PreparedStack): string[] {
  const note = (mounts: readonly Mount[], reason: string): string[] =>
    mounts.map(
      ({ volume }) => `the files of ${volumeSettingsOf(volume).folder} are written again, because ${reason}`,
    );
  return [
    ...note(unwrittenMountsOf(view, prepared), 'an earlier deployment could not restore them'),
    ...note(overwrittenMountsOf(view, prepared), 'a later service has brought others'),
  ];
}
