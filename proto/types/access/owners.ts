import type { LabelMap } from '../specs.ts';
import { STACK_LABEL } from '../stacks.ts';
import { type OwnedKind, type Owner, ownerKey } from './project.ts';
import { DEFAULT_PROJECT } from './rights.ts';

export interface Owners {
  readonly owners: { get(key: string): Owner | undefined };
}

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
