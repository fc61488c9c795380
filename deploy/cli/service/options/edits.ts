import type { Transport } from '#proto/api/client.ts';
import type { Json } from '#proto/api/docker.ts';
import { RESTART_DEFAULTS, UPDATE_DEFAULTS } from '#proto/types/defaults.ts';
import { parseKeyValues } from '../../context.ts';
import type { CommandName, Flag, GivenFlags } from './flags.ts';

/* Options edit the JSON of a spec, so that fields which this client does not know stay as they are. */

export interface EditContext {
  readonly command: CommandName;
  readonly given: GivenFlags;
  readonly client: Transport;
}

/** Options that change one part of a spec. `apply` is called if one of them was given. */
export interface Edit {
  readonly flags: readonly Flag<unknown>[];
  apply(spec: Json, context: EditContext): Json | Promise<Json>;
}

export const TASK = 'TaskTemplate';
export const CONTAINER = `${TASK}.ContainerSpec`;

const UPDATE_CONFIG = { Parallelism: UPDATE_DEFAULTS.parallelism, Monitor: UPDATE_DEFAULTS.monitorNs };

/** The first values of objects in which an absent field does not mean the default. */
const NEW_OBJECTS: Readonly<Record<string, Json>> = {
  UpdateConfig: UPDATE_CONFIG,
  RollbackConfig: UPDATE_CONFIG,
  RestartPolicy: { Delay: RESTART_DEFAULTS.delayNs },
};

/** Returns the value at a path such as `TaskTemplate.Placement`; undefined if there is none. */
export function valueAt(spec: Json, path: string): unknown {
  return path.split('.').reduce<unknown>((json, key) => (json as Json | undefined)?.[key] ?? undefined, spec);
}

/** Returns the spec with this value at the path. Missing objects on the way are created. */
export function withValue(spec: Json, path: string, value: unknown): Json {
  const [key = '', ...rest] = path.split('.');
  if (rest.length === 0) return { ...spec, [key]: value };
  const inner = (spec[key] as Json | undefined) ?? NEW_OBJECTS[key] ?? {};
  return { ...spec, [key]: withValue(inner, rest.join('.'), value) };
}

/** An option that sets the value at a path. */
export function field(path: string, flag: Flag<unknown>): Edit {
  return { flags: [flag], apply: (spec, { given }) => withValue(spec, path, given.last(flag)) };
}

/** The options of a list: `--NAME` for a new service, `--NAME-add` and `--NAME-rm` for an update. */
export interface ListSyntax<Added, Removed> {
  readonly name: string;
  /** The option of `create`, if it is not `--NAME`. */
  readonly create?: string;
  /** What an item is, for the help: `a label`. */
  readonly what: string;
  readonly add: readonly [valueName: string, parse: Flag<Added>['parse']];
  readonly remove: readonly [valueName: string, parse: Flag<Removed>['parse']];
}

export interface ListChange<Added, Removed> {
  readonly added: readonly Added[];
  readonly removed: readonly Removed[];
}

/** Options that change the list or map at a path. `change` gets undefined if the spec has none. */
export function collection<Added, Removed>(
  path: string,
  { name, create = `--${name}`, what, add, remove }: ListSyntax<Added, Removed>,
  change: (before: unknown, change: ListChange<Added, Removed>, context: EditContext) => unknown,
): Edit {
  const adding = {
    create: `${create} <${add[0]}>`,
    update: `--${name}-add <${add[0]}>`,
    help: `add ${what}`,
    parse: add[1],
  };
  const removing = { update: `--${name}-rm <${remove[0]}>`, help: `remove ${what}`, parse: remove[1] };
  return {
    flags: [adding, removing],
    async apply(spec, context) {
      const given = { added: context.given.all(adding), removed: context.given.all(removing) };
      return withValue(spec, path, await change(valueAt(spec, path), given, context));
    },
  };
}

/** How the items of a list are told apart and ordered. */
interface ListRules<Item> {
  /** The value by which an item is removed, and replaced by a new one. Default: the item itself. */
  readonly keyOf?: (item: Item) => string;
  /** An update sorts the list by this value, as docker's client does, so that equal lists replace no tasks. */
  readonly sortBy?: (item: Item) => string;
}

/** Options that change a list. Removals come first, so an item can be removed and added again in one command. */
export function list<Item>(
  path: string,
  syntax: ListSyntax<Item, string>,
  { keyOf = String, sortBy }: ListRules<Item> = {},
): Edit {
  return collection(path, syntax, (before, { added, removed }, { command }) => {
    const kept = itemsOf<Item>(before).filter((item) => !removed.includes(keyOf(item)));
    const items = [...new Map([...kept, ...added].map((item) => [keyOf(item), item])).values()];
    return sortBy && command === 'update' ? sorted(items, sortBy) : items;
  });
}

/** Options that change a map, with items such as `key=value`. */
export function map(
  path: string,
  syntax: Pick<ListSyntax<string, string>, 'name' | 'create' | 'what'>,
): Edit {
  const items = { add: ['key=value', String], remove: ['key', String] } as const;
  return collection(path, { ...syntax, ...items }, (before, { added, removed }) => {
    const kept = Object.entries(before ?? {}).filter(([key]) => !removed.map(keyOfPair).includes(key));
    return { ...Object.fromEntries(kept), ...parseKeyValues(added) };
  });
}

export function keyOfPair(text: string): string {
  return text.split('=', 1)[0] ?? '';
}

export function itemsOf<Item>(json: unknown): readonly Item[] {
  return (json ?? []) as readonly Item[];
}

export function sorted<Item>(items: readonly Item[], keyOf: (item: Item) => string): Item[] {
  return items.toSorted((a, b) => Number(keyOf(a) > keyOf(b)) - Number(keyOf(a) < keyOf(b)));
}
