import { formatSubnet, isIpv6 } from '#proto/base/ip.ts';
import { coversPeer, type RuleDirection } from '#proto/types/network-rules.ts';
import type { NetworkRules } from '#proto/types/reach.ts';
import type { RuleEntry } from '#proto/types/settings/rule-entries.ts';
import type { Family } from '../table.ts';

/* Turns the entries of a label into nftables rules. */

/** A container that the node knows on a network. */
export interface Member {
  /** Absent for a container outside services. */
  readonly service: string | undefined;
  readonly addresses: readonly string[];
}

/** The field of a packet that has the address of the other end. */
const PEER_FIELDS = { to: 'daddr', from: 'saddr' } as const;

/** Writes the rules of one direction and address family. */
export class RuleWriter {
  readonly #family: Family;
  readonly #direction: RuleDirection;
  /** Matches the address of the other end. */
  readonly peer: string;

  constructor(family: Family, direction: RuleDirection) {
    this.#family = family;
    this.#direction = direction;
    this.peer = `${family} ${PEER_FIELDS[direction]}`;
  }

  /** Allows the tasks of the own service, and the containers that the entries cover. */
  members(own: string | undefined, entries: readonly RuleEntry[], members: Members): string[] {
    return [
      ...this.addresses(own === undefined ? [] : members.ofService(own)),
      ...entries.flatMap((entry) => this.addresses(members.coveredBy(entry), entry)),
    ];
  }

  subnets(entries: readonly RuleEntry[]): string[] {
    return entries.flatMap((entry) =>
      entry.kind === 'subnet' ? this.addresses([formatSubnet(entry.subnet)], entry) : [],
    );
  }

  /** Allows those of the addresses that have the writer's family, at the ports of an entry. */
  addresses(addresses: readonly string[], { ports }: Pick<RuleEntry, 'ports'> = {}): string[] {
    const own = [...new Set(addresses.filter((each) => familyOf(each) === this.#family))].sort();
    if (own.length === 0) return [];
    const range = ports && (ports.first === ports.last ? ports.first : `${ports.first}-${ports.last}`);
    const atPorts = ports ? ` ${ports.protocol} dport ${range}` : '';
    return [`${this.peer} ${own.length === 1 ? own[0] : `{ ${own.join(', ')} }`}${atPorts} return`];
  }

  /** Returns the verdict for a packet that no entry covers. */
  uncovered({ onlyRecords }: NetworkRules = {}): string {
    return `goto ${onlyRecords ? 'note' : 'refuse'}_${this.#direction}`;
  }
}

export function familyOf(address: string): Family {
  return isIpv6(address) ? 'ip6' : 'ip';
}

/** The addresses of containers, by service. */
export class Members {
  readonly #byService: ReadonlyMap<string | undefined, readonly Member[]>;

  constructor(members: readonly Member[]) {
    this.#byService = Map.groupBy(members, ({ service }) => service);
  }

  ofService(service: string | undefined): string[] {
    return this.#byService.get(service)?.flatMap(({ addresses }) => addresses) ?? [];
  }

  coveredBy(entry: RuleEntry): string[] {
    if (entry.kind === 'service') return this.ofService(entry.name);
    return this.ofService(undefined).filter((address) => coversPeer(entry, { address }));
  }
}
