import type { Revision, Service } from '#proto/types/objects.ts';
import type { RolloutResult, Verdict } from '#proto/types/verdict.ts';
import { isUpdating } from '../orchestrator/rollout/readiness.ts';
import { verdictChange } from '../orchestrator/rollout/verdicts.ts';
import { currentUpdateOf } from '../orchestrator/service-state.ts';
import { haveSameTasks } from '../orchestrator/task-difference.ts';
import type { Change } from '../store/changes.ts';
import type { Migration } from './migration.ts';

const RESULTS: readonly (readonly [RegExp, RolloutResult])[] = [
  [/^(update|rollback) completed(:|$)/, 'succeeded'],
  [/^(update|rollback) (paused|completed)/, 'failed'],
  [/^update rolled back/, 'rolled-back'],
];

/** Releases before 0.5.0 stored the result of an update only in its last message. The verdict controller judges all other specs. */
export const rolloutVerdicts: Migration<Service> = {
  name: '002-rollout-verdicts',
  rows: ({ services }) => services.all(),
  convert(service, view) {
    const changes = verdictChangesOf(service, view.revisionsOf(service.id));
    const { id, version } = service;
    return changes.length === 0 ? undefined : { expects: [{ table: 'service', id, version }], changes };
  },
};

function verdictChangesOf(service: Service, revisions: readonly Revision[]): Change[] {
  const changes: Change[] = [];
  let before: { readonly row: Revision; readonly result: RolloutResult | undefined } | undefined;
  let isRollingBack = false;
  for (const row of revisions) {
    isRollingBack =
      before !== undefined &&
      (before.result === 'rolled-back' || (isRollingBack && haveSameTasks(before.row, row)));
    const told = row.verdict ? undefined : verdictOf(lastMessageOf(service, row), isRollingBack);
    if (told !== undefined) changes.push(verdictChange(service, told, row.specVersion));
    before = { row, result: (row.verdict ?? told)?.result };
  }
  return changes;
}

function lastMessageOf(service: Service, { specVersion, outcome = '' }: Revision): string {
  if (specVersion !== service.specVersion) return outcome;
  return isUpdating(service) ? '' : (currentUpdateOf(service)?.message ?? '');
}

/** Returns undefined if the update had not ended. An unfinished rollback has the message of the update that it undoes. */
function verdictOf(message: string, isRollingBack: boolean): Verdict | undefined {
  const result = RESULTS.find(([pattern]) => pattern.test(message))?.[1];
  if (result === undefined || (isRollingBack && result === 'rolled-back')) return undefined;
  return { result, slots: 1, ...(result !== 'succeeded' && { cause: { kind: 'unknown', message } }) };
}
