import { join, normalize } from 'node:path';
import type { Change } from '#manager/store/changes.ts';

export const REPO = normalize(join(import.meta.dirname, '../../../'));

/** Names of recorded calls, by the file that made them. */
export const calls = new Map<string, Set<string>>();

export function record(file: string, call: string): void {
  calls.set(file, (calls.get(file) ?? new Set()).add(call));
}

/** Returns the innermost file of the call stack that is not a test. */
export function callingFile(): string {
  const files = (new Error().stack ?? '').split('\n').map((frame) => frame.split(REPO)[1]?.split(':')[0]);
  return files.find((file) => file !== undefined && !/^(test|node_modules)\//.test(file)) ?? 'unknown';
}

/** Returns the object with some members replaced; its other methods still work on the original. */
export function withMembers<T extends object>(object: T, members: Partial<T>): T {
  return new Proxy(object, {
    get(target, key) {
      if (Object.hasOwn(members, key)) return members[key as keyof T];
      const value: unknown = Reflect.get(target, key, target);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
}

/** Returns the object with calls of these methods recorded, and the kinds of changes passed to them. */
export function watched<T extends object>(
  name: string,
  object: T,
  methods: readonly (keyof T & string)[],
): T {
  const members = methods.map((method) => {
    const call = (...args: readonly { readonly changes?: readonly Change[] }[]): unknown => {
      const kinds = new Set(args[0]?.changes?.map(({ kind }) => kind));
      record(callingFile(), [`${name}.${method}`, ...kinds].join(' '));
      return (object[method] as (...args: readonly unknown[]) => unknown)(...args);
    };
    return [method, call];
  });
  return withMembers(object, Object.fromEntries(members));
}
