import type { RevisionView } from '#proto/api/services.ts';
import type { FieldChange } from '#proto/api/stacks.ts';
import { IMAGE_LABEL_FIELD } from '#proto/text/plans/stack-plan-lines.ts';
import { changesBetween } from '../service/revisions.ts';

/** Returns how a revision differs from the one before it; undefined unless both are kept. */
export function revisionChanges(
  revisions: readonly RevisionView[],
  number: number,
): FieldChange[] | undefined {
  const [before, after] = [number - 1, number].map((each) =>
    revisions.find(({ Revision }) => Revision === each),
  );
  if (before === undefined || after === undefined) return undefined;
  return changesBetween(before.Spec, after.Spec).filter(({ Field }) => Field !== IMAGE_LABEL_FIELD);
}
