import { ShoalError } from '#proto/base/errors.ts';
import { assignedNetwork } from '#proto/convert/assignments.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import { type Route, route } from '#proto/http/router.ts';
import { emptyReply, json } from '#proto/http/types.ts';
import type { CallInfo, Implementation } from '#proto/rpc/types.ts';
import type { AttachmentId, NodeId } from '#proto/types/ids.ts';
import type { AttachmentRequest } from '../control/attachments.ts';
import { findNetwork } from '../control/lookup.ts';
import { networkInfo } from '../dispatcher/plan/rows.ts';
import { freshView, type Handlers, handlersOf } from './handlers.ts';
import { changeOnLeader } from './leader-change.ts';
import { type ClusterApiModules, requireManager } from './manager.ts';

/*
 * Nodes attach containers outside services to the cluster's networks through any manager, which forwards the request
 * to the leader.
 */

interface Detachment {
  readonly nodeId: NodeId;
  readonly ids: readonly AttachmentId[];
}

/** Returns the RPC service for nodes. A node changes only its own attachments. */
export function attachmentService(modules: ClusterApiModules): Implementation<'Attachments'> {
  const api = { routes: attachmentCallRoutes(handlersOf(modules)), permits: modules.permits };
  // This manager has authenticated the node, and makes the change with its own rights.
  const change = { caller: ADMINISTRATOR, method: 'POST' };
  return {
    async attach({ network, containerId, names, address, followedVolume }, call) {
      const body: AttachmentRequest = {
        network,
        containerId,
        names,
        address,
        followedVolume,
        nodeId: nodeOf(call),
      };
      return await changeOnLeader(api, { ...change, target: '/attachments', body });
    },
    async detach({ ids }, call) {
      const body: Detachment = { ids: ids as AttachmentId[], nodeId: nodeOf(call) };
      await changeOnLeader(api, { ...change, target: '/attachments/delete', body });
      return {};
    },
    async find({ network: ref }, { signal }) {
      const view = await freshView(requireManager(modules), modules.clock, signal);
      const found = findNetwork(view, ref);
      if (!found.spec.attachable) throw new ShoalError('NOT_FOUND', `network ${ref} not found`);
      // Only nodes with a container on the network get its keys.
      const { encryption: _keys, ...info } = networkInfo(found);
      return { network: assignedNetwork.toWire(info) };
    },
  };
}

/** Returns the routes for attachment requests that other managers forward. Each request names the node that sent it. */
export function attachmentCallRoutes({ writes }: Handlers): Route[] {
  const attach = writes(async ({ control }, request) =>
    json(await control.attachments.attach(await request.json<AttachmentRequest>())),
  );
  const detach = writes(async ({ control }, request) => {
    const { nodeId, ids } = await request.json<Detachment>();
    await control.attachments.detach(nodeId, ids);
    return emptyReply();
  });
  return [
    route('POST /attachments', 'administer', attach),
    route('POST /attachments/delete', 'administer', detach),
  ];
}

function nodeOf({ peer }: CallInfo): NodeId {
  if (peer === undefined) throw new ShoalError('UNAUTHENTICATED', 'an attachment needs a certificate');
  return peer.nodeId;
}
