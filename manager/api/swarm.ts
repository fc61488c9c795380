import { decodeBody, objectField, textField } from '#proto/api/specs/fields.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, boolQuery, emptyReply, json, type Reply } from '#proto/http/types.ts';
import type { NodeRole } from '#proto/types/states.ts';
import { formatUnlockKey, parseUnlockKey } from '../ca/unlock-key.ts';
import type { StoreView } from '../store/view.ts';
import { initRequest, joinRequest } from './convert/swarm-requests.ts';
import { swarmUpdateRequest, swarmView } from './convert/swarm-spec.ts';
import { type Handlers, versionQuery } from './handlers.ts';
import { type ClusterApiModules, type ManagerApiModules, requireManager } from './manager.ts';

export function swarmRoutes({ reads, writes }: Handlers, modules: ClusterApiModules): Route[] {
  return [
    route('GET /swarm', 'administer', reads(inspect)),
    route('POST /swarm/init', 'administer', (request) => init(modules, request)),
    route('POST /swarm/join', 'administer', (request) => join(modules, request)),
    route('POST /swarm/leave', 'administer', (request) => leave(modules, request)),
    route('POST /swarm/update', 'administer', writes(update)),
    route('GET /swarm/unlockkey', 'administer', reads(unlockKey)),
    route('POST /swarm/unlock', 'administer', (request) => unlock(modules, request)),
  ];
}

function inspect({ cluster }: StoreView): Reply {
  if (cluster === undefined)
    throw new ShoalError('UNAVAILABLE', 'the swarm is still being created: try again');
  return json(swarmView(cluster));
}

async function init({ lifecycle }: ClusterApiModules, request: ApiRequest): Promise<Reply> {
  return json(await lifecycle.init(initRequest(await request.json<unknown>())));
}

async function join({ lifecycle }: ClusterApiModules, request: ApiRequest): Promise<Reply> {
  await lifecycle.join(joinRequest(await request.json<unknown>()));
  return emptyReply(200);
}

async function leave({ lifecycle }: ClusterApiModules, { query }: ApiRequest): Promise<Reply> {
  await lifecycle.leave(boolQuery(query, 'force'));
  return emptyReply(200);
}

async function update({ control }: ManagerApiModules, request: ApiRequest): Promise<Reply> {
  const { query } = request;
  const version = versionQuery(request, 'swarm');
  const tokens: NodeRole[] = [
    ...(boolQuery(query, 'rotateWorkerToken') ? (['worker'] as const) : []),
    ...(boolQuery(query, 'rotateManagerToken') ? (['manager'] as const) : []),
  ];
  const rotate = { tokens, unlockKey: boolQuery(query, 'rotateManagerUnlockKey') };
  const { spec, root } = swarmUpdateRequest(await request.json<unknown>());
  await control.cluster.update(version, spec, rotate, root);
  return emptyReply(200);
}

/** Returns the key that unlocks a manager after a restart; empty if autolock is off. */
function unlockKey({ cluster }: StoreView): Reply {
  return json({ UnlockKey: cluster?.unlockKey === undefined ? '' : formatUnlockKey(cluster.unlockKey) });
}

/** Unlocks this manager. Throws CONFLICT if it is not locked, and Docker's error if the node is not a manager. */
async function unlock(modules: ClusterApiModules, request: ApiRequest): Promise<Reply> {
  const { manager, lifecycle } = modules;
  if (manager() !== 'locked') {
    requireManager(modules);
    throw new ShoalError('CONFLICT', 'swarm is not locked');
  }
  const { key = '' } = decodeBody(unlockRequest, await request.json<unknown>());
  await lifecycle.unlock(parseUnlockKey(key));
  return emptyReply(200);
}

const unlockRequest = objectField<{ readonly key?: string }>({ key: ['UnlockKey', textField] });
