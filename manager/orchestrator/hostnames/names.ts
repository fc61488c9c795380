import type { Task } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { shortName, stackOf } from '#proto/types/stacks.ts';

/* The names of slots. Applications store them in their data, so the same arguments must give the same name in every release. */

type Named = Pick<ServiceSpec, 'name' | 'labels'>;
interface Place {
  readonly slot: number;
  readonly nodeId?: Task['nodeId'];
}

/** One label of RFC 1123. Erlang's short names must have no dot, and MongoDB compares names in lower case. */
const VALID = /^[a-z0-9][a-z0-9-]{0,62}$/;
const HASH_CHARS = 10;
const READABLE_CHARS_MAX = 52;

/** Returns the id of the slot's `KeptHostname`. */
export function slotIdOf({ name }: Named, { slot, nodeId }: Place): string {
  return `${name}.${slot === 0 ? nodeId : slot}`;
}

/** Returns the name that Compose gives the container, `PROJECT-SERVICE-N`; undefined outside stacks. */
export function composeNameOf({ name, labels }: Named, { slot }: Place): string | undefined {
  const stack = stackOf(labels);
  return stack === undefined ? undefined : `${stack}-${shortName(stack, name)}-${Math.max(slot, 1)}`;
}

/** Returns Compose's name if that is a valid host name of one slot; otherwise a similar one that a hash makes unique. */
export function defaultHostnameOf(spec: Named, place: Place): string {
  const plain = place.slot === 0 ? undefined : composeNameOf(spec, place);
  if (plain !== undefined && VALID.test(plain)) return plain;
  const words = (plain ?? spec.name).toLowerCase().match(/[a-z0-9]+/g) ?? [];
  return `${words.join('-').slice(0, READABLE_CHARS_MAX)}-${hashOf(slotIdOf(spec, place))}`;
}

/** Returns the last digits of the 64-bit FNV-1a hash. */
function hashOf(text: string): string {
  let hash = 0xcbf29ce484222325n;
  for (const char of text) hash = BigInt.asUintN(64, (hash ^ BigInt(char.charCodeAt(0))) * 0x100000001b3n);
  return hash.toString(36).slice(-HASH_CHARS);
}
