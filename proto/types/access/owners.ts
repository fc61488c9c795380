import type { LabelMap, ServiceSpec } from '../specs.ts';
import { type ByName, STACK_LABEL } from '../stacks.ts';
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

/** A node keeps the former data of a volume as a volume of its own, with this after the name. */
const ASIDE_SUFFIX = /\.aside-\d+$/;

/** Returns the project of a stack or a volume. A volume without an owner belongs to the stack with whose name it begins. */
export function projectOfName({ owners }: Owners, kind: NamedKind, given: string): string {
  const name = kind === 'volume' ? given.replace(ASIDE_SUFFIX, '') : given;
  const stacks = kind === 'volume' ? stacksAbove(name) : [];
  const keys = [ownerKey(kind, name), ...stacks.map((stack) => ownerKey('stack', stack))];
  return keys.map((key) => owners.get(key)).find(Boolean)?.project ?? DEFAULT_PROJECT;
}

/** The longest name of a stack that a project can own. */
const STACK_CHARS_MAX = 63;

/** Returns the stacks that could have given an object this name: `a` and `a_b` for `a_b_c`. */
export function stacksAbove(name: string): string[] {
  return Array.from(name.slice(0, STACK_CHARS_MAX + 1).matchAll(/_/g), ({ index }) => name.slice(0, index));
}

/** Whether two services, which need not exist yet, have one project. Only then may a message about one name the other. */
export function areOfOneProject(
  view: Owners & { readonly services: ByName<OwnedRow> },
  ...specs: readonly [ServiceSpec, ServiceSpec]
): boolean {
  const [one, other] = specs.map((spec) =>
    projectOf(view, 'service', view.services.byName(spec.name) ?? { id: '', spec }),
  );
  return one === other;
}

/** Returns the project of a service, network, secret or config: its own owner, else that of its stack. */
export function projectOf(view: Owners, kind: Exclude<OwnedKind, NamedKind>, { id, spec }: OwnedRow): string {
  const own = view.owners.get(ownerKey(kind, id));
  if (own !== undefined) return own.project;
  const stack = spec.labels?.[STACK_LABEL];
  return stack === undefined ? DEFAULT_PROJECT : projectOfName(view, 'stack', stack);
}
