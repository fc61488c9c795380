import type { Caller } from '#proto/types/access/caller.ts';
import { type ExceptionName, exceptionOf } from '#proto/types/access/exceptions.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import type { StoreView } from '../../store/view.ts';

/* Building blocks for the lists of allowed fields. The compiler reports a field of a spec that has no rule. */

/** For whom a spec is judged. */
export interface Subject {
  /** The whole store, with the rows of all projects. */
  readonly view: StoreView;
  /** The project that owns the object. */
  readonly project: string;
  readonly caller: Caller;
}

/** A value that a project may not use. */
export interface Violation {
  /** The path in the spec, such as `task.container.mounts`. */
  readonly field: string;
  /** The value in words. It contains nothing secret. */
  readonly found: string;
  /** The exception that would allow the value. Absent if there is none. */
  readonly exception?: string;
  /** What the caller can do instead. */
  readonly advice?: string;
}

export interface Rule<Value> {
  readonly check: (value: Value, field: string, subject: Subject) => Violation[];
  /** The values that are allowed, for the manual. Absent if all are. */
  readonly limit?: string;
  /** The rules of an object's fields, or of the settings among labels. */
  readonly fields?: Readonly<Record<string, Rule<never>>>;
}

type KeysOf<Union> = Union extends unknown ? keyof Union : never;
type ValueAt<Union, Key> = Union extends unknown ? (Key extends keyof Union ? Union[Key] : never) : never;
type FieldRules<Value> = { readonly [Key in KeysOf<Value>]: Rule<NonNullable<ValueAt<Value, Key>>> };

/** Values without fields of their own. */
type Plain = string | number | boolean | Uint8Array | LabelMap | readonly string[];

/** Every value is allowed: it affects only the project's own tasks. */
export const allowed: Rule<Plain> = { check: () => [] };

/** The value names something that has an owner. The guard of writes checks that (manager/projects). */
export function owned(what: string): Rule<Plain> {
  return { ...allowed, limit: `${what} of the project` };
}

/** Returns the rule of an object. `whole` judges what depends on several fields. */
export function object<Value extends object>(fields: FieldRules<Value>, whole?: Rule<Value>): Rule<Value> {
  const rules = new Map(Object.entries(fields as Record<string, Rule<unknown>>));
  return {
    ...whole,
    fields: Object.fromEntries(rules),
    check: (value, field, subject) => [
      ...Object.entries(value).flatMap(([key, each]) => {
        const path = field === '' ? key : `${field}.${key}`;
        return each === undefined ? [] : (rules.get(key) ?? UNKNOWN).check(each, path, subject);
      }),
      ...(whole?.check(value, field, subject) ?? []),
    ],
  };
}

const UNKNOWN = rule<unknown>('', () => [{ found: 'an unknown field' }]);

export function list<Value>(item: Rule<Value>): Rule<readonly Value[]> {
  return {
    ...item,
    check: (values, field, subject) => values.flatMap((value) => item.check(value, field, subject)),
  };
}

export type Finding = Omit<Violation, 'field'>;

/** Returns a rule that refuses what `find` returns, unless the project has the exception for it. */
export function rule<Value>(limit: string, find: (value: Value, subject: Subject) => Finding[]): Rule<Value> {
  return {
    limit,
    check: (value, field, subject) =>
      find(value, subject)
        .filter(({ exception }) => exception === undefined || !exceptionsOf(subject).includes(exception))
        .map((finding) => ({ field, ...finding })),
  };
}

/** Returns the finding for a value that needs an exception. */
export function needs(found: string, name: ExceptionName, value?: string): Finding {
  const exception = exceptionOf(name, value);
  return exception === undefined ? { found } : { found, exception };
}

/** Returns a rule for a field whose other values need the exception `privileged`. */
export function unprivileged<Value>(limit: string, isAllowed: (value: Value) => boolean): Rule<Value> {
  return rule(`${limit}; else \`privileged\``, (value) =>
    isAllowed(value) ? [] : [needs(JSON.stringify(value), 'privileged')],
  );
}

/** Returns a rule for a map of options, of which only these are allowed. */
export function onlyOptions(...names: readonly string[]): Rule<LabelMap> {
  return rule(names.length === 0 ? 'none' : quoted(names), (options) =>
    Object.keys(options)
      .filter((name) => !names.includes(name))
      .map((name) => ({ found: `the option ${name}` })),
  );
}

export function exceptionsOf({ view, project }: Pick<Subject, 'view' | 'project'>): readonly string[] {
  return view.projects.get(project)?.exceptions ?? [];
}

export function quoted(words: readonly string[]): string {
  return words.map((word) => `\`${word}\``).join(', ');
}
