import type { Clock } from '#proto/base/clock.ts';
import { isIpv6 } from '#proto/base/ip.ts';
import { addressesIn } from '../dns/addresses.ts';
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
    const { name = '', records = [] } = addressesIn(response) ?? {};
    const addresses = this.#containers.getOrInsert(containerId, new Map());
    for (const record of records) {
      const [address = ''] = addressesOf(isIpv6(record.address) ? 'ip6' : 'ip', [record.address]);
      const names = addresses.get(address) ?? new Map<string, number>();
      putLast(names, name, this.#clock.monotonicMs() + record.ttlS * 1_000 + GRACE_MS, NAMES_PER_ADDRESS_MAX);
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
