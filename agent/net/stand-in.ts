import { ShoalError } from '#proto/base/errors.ts';
import type { ContainerAddress } from '#proto/types/volumes/serving.ts';
import { runNftScript } from '../core/linux/net/net-program.ts';
import { changeNetwork } from '../core/linux/net/rtnetlink.ts';
import type { Resolver } from './dns/resolver.ts';
import { netlinkRequest } from './netlink/requests.ts';
import { netnsDir, recordsDir } from './places.ts';
import { planContextOf } from './plan/context.ts';
import { type Directory, directoryOf } from './plan/directory.ts';
import { instanceNames, routerNamespace } from './plan/names.ts';
import type { PlanInput } from './plan/plan.ts';
import { RESOLVER_ADDRESS } from './plan/sandbox.ts';
import { remoteRoutes } from './plan/services.ts';
import { NetworkRecords } from './records.ts';
import { type NodeResolverModules, openSpareResolver } from './resolve.ts';
import { DesiredNetworkState } from './wanted.ts';

interface Place {
  readonly instance: string;
  readonly execRoot: string;
}

type Modules = Omit<NodeResolverModules, 'directory' | 'socketStore'>;

/** Longer than a round of the lease keeper whose requests time out. */
const REDIRECT_MS = 10_000;
/** A daemon that has returned changes the records, and a client that keeps its port goes on asking this resolver. */
const RECORDS_AGE_MS_MAX = 5_000;

/**
 * Does what the clients of a task need from its node's network while the daemon is away. It works from the daemon's records, and
 * the next daemon corrects whatever differs from its plan.
 */
export class NetworkStandIn {
  readonly #place: Place;
  readonly #modules: Modules;
  #resolver: Resolver | undefined;
  #read: { readonly input: PlanInput; readonly directory: Directory; readonly atMs: number } | undefined;

  constructor(place: Place, modules: Modules) {
    this.#place = place;
    this.#modules = modules;
  }

  /** Takes the DNS queries of this node's containers for some seconds. Calls must not overlap. */
  async answerQueries(): Promise<void> {
    const directory = (): Directory => this.#records().directory;
    this.#resolver ??= await openSpareResolver({ ...this.#modules, directory });
    const table = tableOf(this.#place);
    const queries = `iifgroup ${instanceNames(this.#place.instance).insideGroup} ip daddr @resolver`;
    const to = `dnat to ${RESOLVER_ADDRESS}:${this.#resolver.port}`;
    // The element expires, so a process that hangs or has ended cannot keep the queries from the daemon.
    const rules = `table ${table} {
      set resolver { type ipv4_addr; flags timeout; elements = { ${RESOLVER_ADDRESS} timeout ${REDIRECT_MS}ms } }
      chain queries { type nat hook prerouting priority dstnat - 1; policy accept;
        ${queries} udp dport 53 ${to}
        ${queries} tcp dport 53 ${to}
      }
    }`;
    await replaceTable(table, rules, this.#modules);
  }

  /** Routes to containers of other nodes. Without that, a client that has started since the daemon's end gets no response. */
  async route(addresses: readonly ContainerAddress[]): Promise<void> {
    if (addresses.length === 0) return;
    const { facts, cluster, sandboxes } = this.#records().input;
    const context = planContextOf(facts, cluster, sandboxes.values());
    for (const router of Object.values(context.routers)) {
      const routes = addresses.flatMap(({ nodeId, networkId, address }) =>
        remoteRoutes(context, router, { nodeId, networks: [{ networkId, addresses: [address] }] }),
      );
      const requests = routes.flatMap(({ set }) => (set ? [netlinkRequest(set)] : []));
      await changeNetwork(`${facts.netnsDir}/${routerNamespace(router.id)}`, requests);
    }
  }

  #records(): { readonly input: PlanInput; readonly directory: Directory } {
    const atMs = this.#modules.clock.monotonicMs();
    if (this.#read !== undefined && atMs - this.#read.atMs < RECORDS_AGE_MS_MAX) return this.#read;
    const wanted = new DesiredNetworkState(new NetworkRecords(recordsDir(this.#place)));
    const { dataPathAddr } = wanted;
    const input = wanted.input({
      ...{ names: instanceNames(this.#place.instance), netnsDir: netnsDir(this.#place) },
      // Neither names nor routes depend on these.
      ...{ ownNetns: '', resolverPort: 0, addresses: [], lanMtu: 0 },
      ...(dataPathAddr && { dataPathAddr }),
    });
    this.#read = { input, directory: directoryOf(input), atMs };
    return this.#read;
  }
}

/** Gives the DNS queries of containers back to the daemon at once. */
export function removeStandIn(place: Place, modules: Pick<Modules, 'clock'>): Promise<void> {
  return replaceTable(tableOf(place), '', modules);
}

/** The name must not begin with `shoal`, or it would count as the table of another instance. */
function tableOf({ instance }: Place): string {
  return `ip stand-in-${instanceNames(instance).table}`;
}

async function replaceTable(table: string, rules: string, modules: Pick<Modules, 'clock'>): Promise<void> {
  const error = await runNftScript(
    undefined,
    `add table ${table}\ndelete table ${table}\n${rules}\n`,
    [],
    modules,
  );
  if (error !== undefined) throw new ShoalError('INTERNAL', `nft: ${error}`);
}
