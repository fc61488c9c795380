import { implement } from '#proto/api/routes.ts';
import { codeOf } from '#proto/base/errors.ts';
import { mayTake } from '#proto/http/access.ts';
import { pruneFilter } from '#proto/http/filters.ts';
import { type Route, route } from '#proto/http/router.ts';
import { emptyReply, json } from '#proto/http/types.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { projectOf } from '#proto/types/access/owners.ts';
import type { NetworkId } from '#proto/types/ids.ts';
import type { Network } from '#proto/types/objects.ts';
import { isPredefined } from '#proto/types/specs.ts';
import { findNetwork } from '../control/lookup.ts';
import { scopedView } from '../projects/scoped-view.ts';
import { wholeOf } from '../store/view.ts';
import { type ClusterNetworkView, networkRequest, networkView } from './convert/network.ts';
import { type NetworkUsersView, networkUsersView } from './convert/network-users.ts';
import { freshView, type Handlers, handlersOf } from './handlers.ts';
import { changeOnLeader } from './leader-change.ts';
import { type ClusterApiModules, requireManager } from './manager.ts';

/** The cluster's networks, for the network routes of the node, which also serve its local networks. */
export interface ClusterNetworkProvider {
  /** Lists the networks without the predefined ones, which represent local networks of each node. */
  list(): Promise<readonly ClusterNetworkView[]>;
  find(ref: string): Promise<ClusterNetworkView | undefined>;
  usersOf(id: string, verbose: boolean): Promise<NetworkUsersView>;
  /** `body` is the JSON body of POST /networks/create. */
  create(body: unknown, caller: Caller): Promise<{ readonly Id: string; readonly Warning: string }>;
  remove(ref: string, caller: Caller): Promise<void>;
  /** Removes unused networks and returns their names. `query` is the query of POST /networks/prune. */
  prune(query: URLSearchParams, caller: Caller): Promise<readonly string[]>;
}

/**
 * Returns the cluster's networks for the node's network routes. The methods throw NOT_MANAGER on a worker; changes are
 * forwarded to the leader.
 */
export function clusterNetworkProvider(modules: ClusterApiModules, viewer: Caller): ClusterNetworkProvider {
  const view = async (): ReturnType<typeof freshView> =>
    scopedView(await freshView(requireManager(modules), modules.clock), viewer, 'view');
  const api = { routes: networkCallRoutes(handlersOf(modules), modules), permits: modules.permits };
  return {
    async list() {
      const { networks } = await view();
      return [...networks.all()].filter(isShown).map(networkView);
    },
    async find(ref) {
      try {
        return networkView(findNetwork(await view(), ref));
      } catch (error) {
        if (codeOf(error) === 'NOT_FOUND') return undefined;
        throw error;
      }
    },
    usersOf: async (id, verbose) => networkUsersView(await view(), id as NetworkId, verbose),
    create: (body, caller) =>
      changeOnLeader(api, { caller, method: 'POST', target: '/networks/create', body }),
    remove: (ref, caller) =>
      changeOnLeader(api, { caller, method: 'DELETE', target: `/networks/${encodeURIComponent(ref)}` }),
    async prune(query, caller) {
      const change = { caller, method: 'POST', target: `/networks/prune?${query}` };
      return (await changeOnLeader<{ NetworksDeleted: string[] | null }>(api, change)).NetworksDeleted ?? [];
    },
  };
}

function isShown({ spec, pendingDelete }: Network): boolean {
  return !pendingDelete && !isPredefined(spec);
}

/**
 * Returns the routes for network changes that other managers forward to the leader. The public network routes cannot serve
 * these requests, because they would also change the leader's local networks.
 */
export function networkCallRoutes({ writes }: Handlers, { clock }: ClusterApiModules): Route[] {
  const create = writes(async ({ control }, request) => {
    const spec = networkRequest(await request.json<unknown>());
    return json({ Id: await control.networks.create(spec), Warning: '' }, 201);
  });
  const prune = writes(async ({ control, store }, { query, caller }) => {
    const isPruned = pruneFilter(query, clock.wallMs());
    // The caller also sees the networks that others share with it.
    const view = wholeOf(store.view());
    const isOwn = (network: Network): boolean =>
      mayTake(caller, 'deploy', projectOf(view, 'network', network));
    const names = await control.networks.prune(
      (each) => isPruned(each.spec.labels, each.createdAtMs) && isOwn(each),
    );
    return json({ NetworksDeleted: names.length === 0 ? null : names });
  });
  const remove = writes(({ control }, { ref }) => control.networks.remove(ref).then(() => emptyReply()));
  return [
    route('POST /networks/create', 'deploy', create),
    route('POST /networks/prune', 'deploy', prune),
    route('DELETE /networks/{id}', 'deploy', remove),
  ];
}

/** Returns the routes for networks that Docker's API does not have. */
export function networkKeyRoutes({ writes }: Handlers): Route[] {
  const rotate = writes(async ({ control }, request) =>
    json({ Id: await control.networks.rotateKeys(request.ref) }),
  );
  return [implement('POST /networks/{id}/rotate-keys', rotate)];
}
