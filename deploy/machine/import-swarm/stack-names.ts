import type { LabelMap } from '#proto/types/specs.ts';
import { IMAGE_LABEL, STACK_LABEL, shortName } from '#proto/types/stacks.ts';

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

/** Whether `name` is `STACK_KEY`, the name that `docker stack deploy` derives from the key. */
export function isScoped(stack: string, name: string, key: string): boolean {
  return name === `${stack}_${key}`;
}

/** Returns the labels that a user gave; undefined if there are none. */
export function ownLabels(labels: LabelMap | null | undefined): LabelMap | undefined {
  const own = Object.entries(labels ?? {}).filter(([key]) => key !== STACK_LABEL && key !== IMAGE_LABEL);
  return own.length === 0 ? undefined : Object.fromEntries(own);
}

/** Returns `--option KEY=VALUE` for each entry. */
export function entryOptions(option: string, entries: Readonly<Record<string, string>> = {}): string[] {
  return Object.entries(entries).flatMap(([key, value]) => [option, `${key}=${value}`]);
}
