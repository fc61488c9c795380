import { codeOf, invalid } from '#proto/base/errors.ts';
import { type Filters, matchesFilter, matchesLabels, parseFilters } from '#proto/http/filters.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, boolQuery, emptyReply, json, type Reply } from '#proto/http/types.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import { findNode } from '../control/lookup.ts';
import type { StoreView } from '../store/view.ts';
import { type ManagerView, nodeRequest, nodeView, withConditionsInVersion } from './convert/node.ts';
import { NO_TLS, nodeTls, type TlsInfo } from './convert/tls-info.ts';
import { type Handlers, versionQuery } from './handlers.ts';
import type { ManagerApiModules } from './manager.ts';

export function nodeRoutes({ reads, writes }: Handlers): Route[] {
  return [
    route('GET /nodes', 'view', reads(list)),
    route('GET /nodes/{id}', 'view', reads(inspect)),
    route('POST /nodes/{id}/update', 'administer', writes(update)),
    route('DELETE /nodes/{id}', 'administer', writes(remove)),
  ];
}

const KEYS = ['id', 'label', 'membership', 'name', 'node.label', 'role'];

async function list(view: StoreView, { query }: ApiRequest, manager: ManagerApiModules): Promise<Reply> {
  const filters = parseFilters(query, KEYS);
  checkWords(filters, 'role', ['worker', 'manager']);
  checkWords(filters, 'membership', ['accepted', 'pending']);
  const managers = await managerViews(manager);
  const chosen = [...view.nodes.all()].filter((node) => isChosen(node, filters));
  return json(
    chosen.map((node) => nodeView(withConditionsInVersion(node), tlsOf(node, view), managers.get(node.id))),
  );
}

function checkWords(filters: Filters, key: string, words: readonly string[]): void {
  for (const value of filters.get(key) ?? [])
    if (value !== '' && !words.includes(value)) throw invalid(`Invalid ${key} filter: '${value}'`);
}

function isChosen({ id, role, spec, description }: Node, filters: Filters): boolean {
  return (
    matchesFilter(filters, 'id', (value) => id.startsWith(value)) &&
    matchesFilter(filters, 'name', (value) => description?.hostname.startsWith(value) ?? false) &&
    matchesFilter(filters, 'role', (value) => role === value) &&
    // Every node in the store is accepted.
    matchesFilter(filters, 'membership', (value) => value === 'accepted') &&
    matchesLabels(filters, description?.engine.labels) &&
    matchesLabels(filters, spec.labels, 'node.label')
  );
}

async function inspect(view: StoreView, request: ApiRequest, manager: ManagerApiModules): Promise<Reply> {
  const node = findNodeOrSelf(view, request.ref, manager.nodeId);
  const managers = await managerViews(manager);
  return json(nodeView(node, tlsOf(node, view), managers.get(node.id)));
}

function findNodeOrSelf(view: StoreView, ref: string, self: NodeId): Node {
  try {
    return findNode(view, ref);
  } catch (error) {
    if (ref === 'self' && codeOf(error) === 'NOT_FOUND') return findNode(view, self);
    throw error;
  }
}

async function update({ control }: ManagerApiModules, request: ApiRequest): Promise<Reply> {
  const version = versionQuery(request, 'node');
  await control.nodes.update(request.ref, version, nodeRequest(await request.json<unknown>()));
  return emptyReply(200);
}

async function remove({ control }: ManagerApiModules, request: ApiRequest): Promise<Reply> {
  await control.nodes.remove(request.ref, boolQuery(request.query, 'force'));
  return emptyReply(200);
}

function tlsOf(node: Node, { cluster }: StoreView): TlsInfo {
  return cluster === undefined ? NO_TLS : nodeTls(node, cluster);
}

/** Returns the managers and their state as this manager sees them. */
export async function managerViews({
  consensus,
  nodeId,
}: Pick<ManagerApiModules, 'consensus' | 'nodeId'>): Promise<ReadonlyMap<NodeId, ManagerView>> {
  const { leader } = consensus.leadership();
  const { members } = await consensus.status();
  return new Map(
    members.map(({ member, reachable }) => [
      member.nodeId,
      {
        leader: member.nodeId === leader?.nodeId,
        reachability: reachable || member.nodeId === nodeId ? 'reachable' : 'unreachable',
        addr: member.controlAddr,
      },
    ]),
  );
}
