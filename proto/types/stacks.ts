import { invalid } from '../base/errors.ts';
import type { LabelMap } from './specs.ts';

/** Finds objects by their exact names. */
export interface ByName<T> {
  byName(name: string): T | undefined;
}

/** The label that docker's client gives all objects of a stack. */
export const STACK_LABEL = 'com.docker.stack.namespace';

/** A service's name has at most 63 characters, and begins with the stack's and `_`. */
const STACK_NAME = /^[a-zA-Z0-9][a-zA-Z0-9_-]{0,60}$/;

/** Throws INVALID_ARGUMENT for a name that cannot begin the names of services. */
export function checkStackName(stack: string): void {
  if (STACK_NAME.test(stack)) return;
  throw invalid(
    `invalid stack name ${JSON.stringify(stack.slice(0, 100))}: expected up to 61 letters, digits, - and _, the first a letter or digit`,
  );
}

/**
 * Returns the full service names that `name` can refer to, in order of preference. A service called `db` in a stack file is
 * `shop_db` in the swarm.
 */
export function fullNamesOf(name: string, labels: LabelMap = {}): readonly string[] {
  const stack = labels[STACK_LABEL];
  return stack === undefined ? [name] : [`${stack}_${name}`, name];
}

/** Returns the first object that has one of the names; undefined if there is none. */
export function findByNames<T>(objects: ByName<T>, names: readonly string[]): T | undefined {
  for (const name of names) {
    const found = objects.byName(name);
    if (found !== undefined) return found;
  }
  return undefined;
}

export const IMAGE_LABEL = 'com.docker.stack.image';

/** Returns the name without the stack's name before it. */
export function shortName(stack: string, name: string): string {
  const short = name.startsWith(`${stack}_`) ? name.slice(stack.length + 1) : name;
  return short === '' ? name : short;
}

/** Returns the stack to which an object belongs. */
export function stackOf(labels: LabelMap | null | undefined): string | undefined {
  return labels?.[STACK_LABEL] || undefined;
}
