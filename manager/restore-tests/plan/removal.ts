import { ownerKey } from '#proto/types/access/project.ts';
import { removalChanges, removalOf } from '../../deployments/removal/objects.ts';
import { stackOf } from '../../orchestrator/stacks.ts';
import { put, withdrawn } from '../../orchestrator/volumes/operations/operation.ts';
import { isEmpty } from '../../orchestrator/volumes/records.ts';
import type { Change } from '../../store/changes.ts';
import type { Test } from './services.ts';

/* The stage `removing`. The controller of expired stacks deletes the volumes. */

/** Returns the changes that remove what the temporary stack has now; none while its volumes are being deleted. */
export function removalTransition({ view, run: { copy } }: Test, nowMs: number): Change[] {
  const restoring = view.volumes
    .byIdPrefix(`${copy}_`)
    .filter(({ operation }) => operation?.kind === 'restore');
  const removal = removalOf(view, copy, true);
  const isUnderWay = view.stacks.get(copy)?.removal !== undefined && removal.services.length === 0;
  return [
    ...restoring.map((volume) => put(withdrawn(volume, 'its restore test has ended', nowMs))),
    ...(isUnderWay ? [] : removalChanges(view, removal)),
  ];
}

export function isRemoved({ view, run: { copy } }: Test): boolean {
  return (
    view.stacks.get(copy) === undefined &&
    view.volumes.byIdPrefix(`${copy}_`).every(isEmpty) &&
    ![...view.services.all(), ...view.networks.all()].some((row) => stackOf(row) === copy)
  );
}

/** Deletes the rows that outlast other stacks. Without its owner, an object that is left would pass to the default project. */
export function lastChanges(test: Test): Change[] {
  const { hostnames, volumes, owners } = test.view;
  const { copy } = test.run;
  const owner = isRemoved(test) ? owners.get(ownerKey('stack', copy)) : undefined;
  const deleting = (table: 'hostname' | 'volume' | 'owner', rows: readonly { id: string }[]): Change[] =>
    rows.map(({ id }) => ({ kind: 'delete', table, id }));
  return [
    ...deleting('hostname', hostnames.byIdPrefix(`${copy}_`)),
    ...deleting('volume', volumes.byIdPrefix(`${copy}_`).filter(isEmpty)),
    ...deleting('owner', owner ? [owner] : []),
  ];
}
