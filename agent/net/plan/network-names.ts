import type { ServiceInfo } from '#proto/types/assignments.ts';
import type { PortConfig } from '#proto/types/specs.ts';
import type { PortServer } from './ports.ts';

/** The SRV data of a name: its named ports and its targets, which are the tasks of a service or one container. */
export interface NamedServers {
  /** The ports that a query can select by name. Any other port must be given by number. */
  readonly ports: readonly PortConfig[];
  readonly servers: readonly Omit<PortServer, 'port'>[];
}

/** Returns a task's answer for a name of its own service, given that for all other containers. */
export type OwnAnswer = (common: readonly string[]) => readonly string[];

/** A service's names come before those of containers, because tasks often use the service's name as hostname. */
const RANKS = { service: 0, alias: 1, container: 2 } as const;

/** The use of a name by one service or container. */
export interface Claim {
  readonly kind: keyof typeof RANKS;
  /** Undefined for a container outside services. */
  readonly service: ServiceInfo | undefined;
  readonly addresses: readonly string[];
  readonly servers?: NamedServers;
  /** Only the service's own stack sees the claim. */
  readonly isPrivate?: boolean;
  /** By the address of the task that asks. */
  readonly ownAnswers?: ReadonlyMap<string, OwnAnswer> | undefined;
}

export interface Meaning {
  readonly kind: Claim['kind'];
  readonly addresses: readonly string[];
  readonly servers: NamedServers | undefined;
}

/** The names on one network. A name may lead to several services or containers, but only to those of one stack. */
export class NetworkNames {
  /** By the name in lower case. */
  readonly #claims = new Map<string, Claim[]>();
  /** By address. */
  readonly reverse = new Map<string, string>();

  add(name: string, claim: Claim): void {
    if (name !== '') this.#claims.getOrInsert(name.toLowerCase(), []).push(claim);
  }

  /** Sets the name for reverse lookups of an address. The first call wins. */
  call(address: string, name: string | undefined): void {
    if (name !== undefined) this.reverse.getOrInsert(address, name);
  }

  /**
   * Returns what a name in lower case means in `stack`, or without that, for all containers. `asker` is the address of the
   * container that asks.
   */
  meaningOf(name: string, asker: string, stack?: string): Meaning | undefined {
    const all = this.#claims.get(name) ?? [];
    const ofStack =
      stack === undefined ? publicClaims(all) : all.filter(({ service }) => service?.stack === stack);
    const [first] = ofStack.toSorted(byPrecedence);
    if (first === undefined) return undefined;
    const claims = ofStack.filter(({ kind }) => (kind === 'container') === (first.kind === 'container'));
    const common = [...new Set(claims.flatMap(({ addresses }) => addresses))];
    const ownAnswer = claims.map(({ ownAnswers }) => ownAnswers?.get(asker)).find(Boolean);
    return {
      kind: first.kind,
      addresses: ownAnswer?.(common) ?? common,
      servers: claims.find(({ servers }) => servers)?.servers,
    };
  }
}

/** Returns the claims of the one stack that answers for all others. Whatever belongs to no stack counts as one stack. */
function publicClaims(all: readonly Claim[]): Claim[] {
  const claims = all.filter(({ isPrivate }) => !isPrivate);
  const [first] = claims.toSorted(byPrecedence);
  return claims.filter(({ service }) => service?.stack === first?.service?.stack);
}

/** The older service keeps a name, so that a new stack takes no requests from it. */
function byPrecedence(a: Claim, b: Claim): number {
  const createdAtMs = ({ service }: Claim): number => service?.createdAtMs ?? Number.MAX_SAFE_INTEGER;
  const [nameA = '', nameB = ''] = [a.service?.name, b.service?.name];
  return (
    RANKS[a.kind] - RANKS[b.kind] ||
    createdAtMs(a) - createdAtMs(b) ||
    Number(nameA > nameB) - Number(nameA < nameB)
  );
}
