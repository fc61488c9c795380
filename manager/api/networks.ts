import { codeOf } from '#proto/base/errors.ts';
import { lacksLabels, matchesLabels, parseFilters, parseMoment } from '#proto/http/filters.ts';
import { type ApiRequest, emptyReply, json, type Reply, type Route } from '#proto/http/types.ts';
import type { Network } from '#proto/types/objects.ts';
import { findNetwork } from '../control/lookup.ts';
import { PREDEFINED_LABEL } from '../leader/bootstrap.ts';
import { type ClusterNetworkView, networkRequest, networkView } from './convert/network.ts';
import { freshView, type Handlers, pathParam } from './handlers.ts';
import { changeOnLeader, withQuorumLoss } from './leader-change.ts';
import { type ClusterApiModules, type ManagerApiModules, requireManager } from './manager.ts';

/** The cluster's networks, for the network routes of the node, which also serve its local networks. */
export interface ClusterNetworkProvider {
  /** Lists the networks without the predefined ones, which represent local networks of each node. */
  list(): Promise<readonly ClusterNetworkView[]>;
  find(ref: string): Promise<ClusterNetworkView | undefined>;
  /** `body` is the JSON body of POST /networks/create. */
  create(body: unknown): Promise<{ readonly Id: string; readonly Warning: string }>;
  remove(ref: string): Promise<void>;
  /** Removes unused networks and returns their names. `query` is the query of POST /networks/prune. */
  prune(query: URLSearchParams): Promise<readonly string[]>;
}

type Modules = Pick<ClusterApiModules, 'manager' | 'clock'>;

/** Returns the provider. Its methods throw NOT_MANAGER on a worker; changes are forwarded to the leader. */
export function clusterNetworks(modules: Modules): ClusterNetworkProvider {
  const view = (): ReturnType<typeof freshView> => {
    const manager = requireManager(modules);
    return withQuorumLoss(manager, freshView({ ...manager, clock: modules.clock }));
  };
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
    create: (body) =>
      changeOnLeader(modules, { method: 'POST', target: '/networks/create', body }, (manager) =>
        create(manager, body),
      ),
    async remove(ref) {
      const call = { method: 'DELETE', target: `/networks/${encodeURIComponent(ref)}`, body: undefined };
      await changeOnLeader(modules, call, (manager) => manager.control.networks.remove(ref));
    },
    async prune(query) {
      const call = { method: 'POST', target: `/networks/prune?${query}`, body: undefined };
      const { NetworksDeleted: names } = await changeOnLeader(modules, call, (manager) =>
        prune(modules, manager, query),
      );
      return names ?? [];
    },
  };
}

function isShown({ spec, pendingDelete }: Network): boolean {
  return !pendingDelete && !(PREDEFINED_LABEL in (spec.labels ?? {}));
}

/**
 * Routes for network changes that other managers forward to the leader. The leader's public network routes also change
 * its local networks and cannot be used.
 */
export function networkCallRoutes({ writes }: Handlers, modules: Modules): Route[] {
  const handle = {
    create: async (manager: ManagerApiModules, request: ApiRequest): Promise<Reply> =>
      json(await create(manager, await request.json<unknown>()), 201),
    remove: async ({ control }: ManagerApiModules, request: ApiRequest): Promise<Reply> => {
      await control.networks.remove(pathParam(request, 'id'));
      return emptyReply();
    },
    prune: async (manager: ManagerApiModules, { query }: ApiRequest): Promise<Reply> =>
      json(await prune(modules, manager, query)),
  };
  return [
    { method: 'POST', path: '/networks/create', handle: writes(handle.create) },
    { method: 'POST', path: '/networks/prune', handle: writes(handle.prune) },
    { method: 'DELETE', path: '/networks/{id}', handle: writes(handle.remove) },
  ];
}

/** Returns the routes for networks that Docker's API does not have. */
export function networkKeyRoutes({ writes }: Handlers): Route[] {
  const rotate = writes(async ({ control }, request) =>
    json({ Id: await control.networks.rotateKeys(pathParam(request, 'id')) }),
  );
  return [{ method: 'POST', path: '/networks/{id}/rotate-keys', handle: rotate }];
}

async function create(
  { control }: ManagerApiModules,
  body: unknown,
): Promise<{ readonly Id: string; readonly Warning: string }> {
  return { Id: await control.networks.create(networkRequest(body)), Warning: '' };
}

async function prune(
  { clock }: Modules,
  { control }: ManagerApiModules,
  query: URLSearchParams,
): Promise<{ readonly NetworksDeleted: readonly string[] | null }> {
  const filters = parseFilters(query, ['label', 'label!', 'until']);
  const [until] = filters.get('until') ?? [];
  const beforeMs = until === undefined ? Number.POSITIVE_INFINITY : parseMoment(until, clock.wallMs());
  const names = await control.networks.prune(
    ({ spec, createdAtMs }) =>
      createdAtMs < beforeMs && matchesLabels(filters, spec.labels) && lacksLabels(filters, spec.labels),
  );
  return { NetworksDeleted: names.length === 0 ? null : names };
}
