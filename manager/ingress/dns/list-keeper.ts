import { ADDRESS_LIST_ID } from '#proto/types/dns.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import type { Duty, DutyModules } from '../../leader/duty.ts';
import {
  addressesIn,
  healthyNodes,
  isListed,
  isSuspended,
  needsList,
  nextList,
  whySuspect,
} from '../../orchestrator/dns/list.ts';
import type { StoreEvent } from '../../store/view.ts';

export interface ListModules extends DutyModules {
  readonly servesRoutes: (node: Node, httpPort: number) => Promise<boolean>;
}

const ITERATE_EVERY_MS = 1_000;

/** Keeps the list of the nodes to which visitors are sent. */
export class ListKeeper implements Duty {
  readonly name = 'ingress-addresses';
  readonly tables = ['cluster', 'addressList'] as const;
  readonly #modules: ListModules;
  readonly #healthy = new Streaks();
  readonly #failing = new Streaks();

  constructor(modules: ListModules) {
    this.#modules = modules;
  }

  /** A fault between two iterations also ends a node's healthy time. */
  concerns(event: StoreEvent): boolean {
    if (event.table === 'node' && event.row && whySuspect(event.row) !== undefined)
      this.#healthy.end(event.row.id);
    return false;
  }

  async iterate(): Promise<number | undefined> {
    const { store, clock, log } = this.#modules;
    const failing = await this.#probeSuspects();
    const [view, id] = [store.view(), ADDRESS_LIST_ID];
    const stored = view.addressLists.get(id);
    const expects = [{ table: 'addressList', id, version: stored?.version ?? 0 }] as const;
    if (stored && !needsList(view))
      await store.update({ expects, changes: [{ kind: 'delete', table: 'addressList', id }] });
    if (!needsList(view) || isSuspended(view)) return undefined;
    const nodes = nextList(view, {
      healthyMs: this.#healthy.extend(healthyNodes(view), clock.monotonicMs()),
      failingMs: this.#failing.extend(failing, clock.monotonicMs()),
    });
    if (sameValue(nodes, stored?.nodes)) return ITERATE_EVERY_MS;
    await store.update({ expects, changes: [{ kind: 'putAddressList', addressList: { id, nodes } }] });
    log.info('the addresses of the ingress nodes changed', { addresses: addressesIn(nodes).join() });
    return ITERATE_EVERY_MS;
  }

  /** Returns the listed nodes that fail. Healthy ones are not probed: their shutdown would wait for the leader as for a load balancer. */
  async #probeSuspects(): Promise<Node[]> {
    const { store, servesRoutes } = this.#modules;
    const view = store.view();
    if (!needsList(view)) return [];
    const { httpPort } = swarmSettingsOf(view.cluster?.spec);
    const suspects = [...view.nodes.all()].filter(
      (node) => whySuspect(node) !== undefined && isListed(view, node),
    );
    const results = await Promise.all(suspects.map((node) => servesRoutes(node, httpPort)));
    return suspects.filter((_, at) => !results[at]);
  }
}

class Streaks {
  #sinceMs = new Map<NodeId, number>();

  /** Returns for how long each of the nodes has been in every call. */
  extend(nodes: readonly Node[], nowMs: number): Map<NodeId, number> {
    this.#sinceMs = new Map(nodes.map(({ id }) => [id, this.#sinceMs.get(id) ?? nowMs]));
    return new Map([...this.#sinceMs].map(([id, sinceMs]) => [id, nowMs - sinceMs]));
  }

  end(id: NodeId): void {
    this.#sinceMs.delete(id);
  }
}
