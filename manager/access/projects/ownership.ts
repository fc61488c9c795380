import { type OwnedKind, ownerKey } from '#proto/types/access/project.ts';
import { DEFAULT_PROJECT } from '#proto/types/access/rights.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import type { StoreView } from '../../store/view.ts';

type Owners = Pick<StoreView, 'owners'>;
type NamedKind = 'stack' | 'volume';

interface OwnedRow {
  readonly id: string;
  readonly spec: { readonly labels?: LabelMap };
}

/** Returns the project of a stack or a volume. */
export function projectOfName({ owners }: Owners, kind: NamedKind, name: string): string {
  return owners.get(ownerKey(kind, name))?.project ?? DEFAULT_PROJECT;
}

/** Returns the project of a service, network, secret or config: its own owner, else that of its stack. */
export function projectOf(view: Owners, kind: Exclude<OwnedKind, NamedKind>, { id, spec }: OwnedRow): string {
  const own = view.owners.get(ownerKey(kind, id));
  if (own !== undefined) return own.project;
  const stack = spec.labels?.[STACK_LABEL];
  return stack === undefined ? DEFAULT_PROJECT : projectOfName(view, 'stack', stack);
}
