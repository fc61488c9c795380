import type { RevisionView } from '#proto/api/services.ts';
import type { FieldChange } from '#proto/api/stacks.ts';
import { withShortDigests } from '#proto/base/text.ts';
import { credentialHider } from '#proto/text/credentials.ts';
import { specDifference } from '#proto/text/spec-difference.ts';
import type { State } from '../tones.ts';

export interface RevisionRow extends RevisionView {
  readonly isCurrent: boolean;
  /** From the revision before; undefined for the oldest. */
  readonly changes: readonly FieldChange[] | undefined;
}

/** The counter that a restart raises. */
export const RESTART_FIELD = 'TaskTemplate.ForceUpdate';

/** It only repeats the image. */
const IMAGE_LABEL = 'Labels.com.docker.stack.image';

/** Returns the fields in which two specs differ, in order of name, with short digests and without passwords. */
export function changesBetween(before: unknown, after: unknown): FieldChange[] {
  const { removed, added } = specDifference(before, after);
  const hide = credentialHider([before, after]);
  const valuesOf = (values: typeof added, field: string): string[] =>
    values
      .filter(({ path }) => path.join('.') === field)
      .map(({ value }) => withShortDigests(hide(field, valueText(field, value))));
  return [...new Set([...removed, ...added].map(({ path }) => path.join('.')))]
    .filter((field) => field !== IMAGE_LABEL)
    .sort()
    .map((Field) => ({ Field, Removed: valuesOf(removed, Field), Added: valuesOf(added, Field) }));
}

/** A secret or config, as a spec refers to it. */
type ReferenceJson = Partial<Record<`${'Secret' | 'Config'}${'ID' | 'Name'}`, string>> & {
  readonly File?: {
    readonly Name: string;
    readonly UID: string;
    readonly GID: string;
    readonly Mode: number;
  };
};

/** The versions of a rotated secret or config differ only in their ids. */
function valueText(field: string, value: string): string {
  if (!/^TaskTemplate\.ContainerSpec\.(Secrets|Configs)$/.test(field)) return value;
  const { SecretName, SecretID, ConfigName, ConfigID, File } = JSON.parse(value) as ReferenceJson;
  const name = `${SecretName ?? ConfigName} (${(SecretID ?? ConfigID)?.slice(0, 12)})`;
  return File ? `${name} at ${File.Name} (${File.UID}:${File.GID}, mode ${File.Mode.toString(8)})` : name;
}

/** Returns the revisions, the newest first. */
export function revisionRows(revisions: readonly RevisionView[]): RevisionRow[] {
  return revisions
    .map((revision, at) => ({
      ...revision,
      isCurrent: at === revisions.length - 1,
      changes: at === 0 ? undefined : changesBetween(revisions[at - 1]?.Spec, revision.Spec),
    }))
    .reverse();
}

/** Returns how the rollout of a revision went. A success is shown only if it has replaced tasks. */
export function outcomeState({ Outcome, Result }: RevisionView): State | undefined {
  if (Result === 'failed' || Result === 'rolled-back') return { tone: 'error', text: 'failed' };
  return Result === 'succeeded' && Outcome !== undefined ? { tone: 'done', text: 'completed' } : undefined;
}
