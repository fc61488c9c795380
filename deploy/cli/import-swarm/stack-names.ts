import type { LabelMap } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';

export const IMAGE_LABEL = 'com.docker.stack.image';

/** Maps the name of an object in the swarm to its key in the stack file. */
export type Keys = ReadonlyMap<string, string>;

/** The keys by which services refer to the other objects of their stack file. */
export interface StackKeys {
  readonly stack: string;
  /** By network id. */
  readonly networks: Keys;
  readonly volumes: Keys;
  readonly secrets: Keys;
  readonly configs: Keys;
}

/** Returns a key for each name. The prefix `STACK_` is removed, because `docker stack deploy` adds it again. */
export function keysOf(stack: string, names: Iterable<string>): Keys {
  const keys = new Map<string, string>();
  const taken = new Set<string>();
  const isOwn = (name: string): boolean => name.startsWith(`${stack}_`);
  const sorted = [...new Set(names)].sort();
  for (const name of [...sorted.filter(isOwn), ...sorted.filter((each) => !isOwn(each))]) {
    const short = shortName(stack, name).replace(/[^\w.-]+/g, '-');
    let key = short;
    for (let count = 2; taken.has(key); count += 1) key = `${short}-${count}`;
    taken.add(key);
    keys.set(name, key);
  }
  return keys;
}

/** Returns the name without the stack's name before it. */
export function shortName(stack: string, name: string): string {
  const short = name.startsWith(`${stack}_`) ? name.slice(stack.length + 1) : name;
  return short === '' ? name : short;
}

/** Whether `name` is `STACK_KEY`, the name that `docker stack deploy` derives from the key. */
export function isScoped(stack: string, name: string, key: string): boolean {
  return name === `${stack}_${key}`;
}

/** Returns the stack to which an object belongs. */
export function stackOf(labels: LabelMap | null | undefined): string | undefined {
  return labels?.[STACK_LABEL] || undefined;
}

/** Returns the labels that a user gave; undefined if there are none. */
export function ownLabels(labels: LabelMap | null | undefined): LabelMap | undefined {
  const own = Object.entries(labels ?? {}).filter(([key]) => key !== STACK_LABEL && key !== IMAGE_LABEL);
  return own.length === 0 ? undefined : Object.fromEntries(own);
}

/** Returns a file name that stays inside the output folder. `name` may come from a label, which can contain `../`. */
export function fileNameOf(name: string): string {
  return name.replace(/[^\w.-]/g, '_').replace(/^\./, '_');
}
