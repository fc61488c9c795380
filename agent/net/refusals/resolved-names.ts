import packet from 'dns-packet';
import type { Clock } from '#proto/base/clock.ts';
import { hasRoomForCounts } from '../dns/message.ts';
import { addressesOf } from '../plan/reach/rules.ts';

/** Per container. The address that was resolved longest ago is forgotten first. */
const ADDRESSES_MAX = 1_000;
const NAMES_PER_ADDRESS_MAX = 8;
/** An entry with the name allows the address for this long after the TTL, and refusals are read within a second. */
const GRACE_MS = 6_000;

/** Remembers which names containers have resolved to an address, so that a refusal can show them. */
export class ResolvedNames {
  readonly #clock: Pick<Clock, 'monotonicMs'>;
  /** By container, address and name: the time until which the response is valid. */
  readonly #containers = new Map<string, Map<string, Map<string, number>>>();

  constructor({ clock }: { readonly clock: Pick<Clock, 'monotonicMs'> }) {
    this.#clock = clock;
  }

  /** Takes a nameserver's response to a container. The name of the question counts, not that of a CNAME record. */
  add(containerId: string, response: Buffer): void {
    const { questions: [question] = [], answers = [] } = decoded(response);
    if (question === undefined) return;
    const addresses = this.#containers.getOrInsert(containerId, new Map());
    for (const answer of answers) {
      if (answer.type !== 'A' && answer.type !== 'AAAA') continue;
      const [address = ''] = addressesOf(answer.type === 'A' ? 'ip' : 'ip6', [answer.data]);
      const names = addresses.get(address) ?? new Map<string, number>();
      const untilMs = this.#clock.monotonicMs() + (answer.ttl ?? 0) * 1_000 + GRACE_MS;
      putLast(names, question.name.toLowerCase(), untilMs, NAMES_PER_ADDRESS_MAX);
      putLast(addresses, address, names, ADDRESSES_MAX);
    }
  }

  /** Returns the sorted names whose responses are still valid. */
  namesOf(containerId: string, address: string): string[] {
    const nowMs = this.#clock.monotonicMs();
    const names = [...(this.#containers.get(containerId)?.get(address) ?? [])];
    return names.flatMap(([name, untilMs]) => (nowMs < untilMs ? name : [])).sort();
  }

  keepOnly(containers: Pick<ReadonlySet<string>, 'has'>): void {
    for (const id of this.#containers.keys()) if (!containers.has(id)) this.#containers.delete(id);
  }
}

function putLast<Value>(map: Map<string, Value>, key: string, value: Value, sizeMax: number): void {
  map.delete(key);
  map.set(key, value);
  if (map.size > sizeMax) map.delete(map.keys().next().value as string);
}

function decoded(response: Buffer): Pick<packet.Packet, 'questions' | 'answers'> {
  try {
    return hasRoomForCounts(response) ? packet.decode(response) : {};
  } catch {
    return {};
  }
}
