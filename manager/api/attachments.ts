import { ShoalError } from '#proto/base/errors.ts';
import { assignedNetwork } from '#proto/convert/assignments.ts';
import { emptyReply, json, type Route } from '#proto/http/types.ts';
import type { CallInfo, Implementation } from '#proto/rpc/types.ts';
import type { AttachmentId, NodeId } from '#proto/types/ids.ts';
import type { AttachmentRequest } from '../control/attachments.ts';
import { findNetwork } from '../control/lookup.ts';
import { networkInfo } from '../dispatcher/rows.ts';
import { freshView, type Handlers } from './handlers.ts';
import { changeOnLeader } from './leader-change.ts';
import { type ClusterApiModules, type ManagerApiModules, requireManager } from './manager.ts';

/*
 * Nodes attach containers outside services to the cluster's networks through any manager, which forwards the request
 * to the leader.
 */

interface Detachment {
  readonly nodeId: NodeId;
  readonly ids: readonly AttachmentId[];
}

/** Returns the RPC service for nodes. A node changes only its own attachments. */
export function attachmentService(
  modules: Pick<ClusterApiModules, 'manager' | 'clock'>,
): Implementation<'Attachments'> {
  return {
    async attach({ network, containerId, names, address }, call) {
      const body: AttachmentRequest = { network, containerId, names, address, nodeId: callerOf(call) };
      const change = { method: 'POST', target: '/attachments', body };
      return await changeOnLeader(modules, change, ({ control }) => control.attachments.attach(body));
    },
    async detach({ ids }, call) {
      const body: Detachment = { ids: ids as AttachmentId[], nodeId: callerOf(call) };
      const change = { method: 'POST', target: '/attachments/delete', body };
      await changeOnLeader(modules, change, (manager) => detach(manager, body));
      return {};
    },
    async find({ network: ref }, { signal }) {
      const view = await freshView({ ...requireManager(modules), clock: modules.clock }, signal);
      const found = findNetwork(view, ref);
      if (!found.spec.attachable) throw new ShoalError('NOT_FOUND', `network ${ref} not found`);
      // Only nodes with a container on the network get its keys.
      const { encryption: _keys, ...info } = networkInfo(found);
      return { network: assignedNetwork.toWire(info) };
    },
  };
}

/** Returns the routes for requests that other managers forward. They name the node that asked. */
export function attachmentCallRoutes({ writes }: Handlers): Route[] {
  return [
    {
      method: 'POST',
      path: '/attachments',
      handle: writes(async ({ control }, request) =>
        json(await control.attachments.attach(await request.json<AttachmentRequest>())),
      ),
    },
    {
      method: 'POST',
      path: '/attachments/delete',
      handle: writes(async (manager, request) => {
        await detach(manager, await request.json<Detachment>());
        return emptyReply();
      }),
    },
  ];
}

function detach({ control }: ManagerApiModules, { nodeId, ids }: Detachment): Promise<void> {
  return control.attachments.detach(nodeId, ids);
}

function callerOf({ peer }: CallInfo): NodeId {
  if (peer === undefined) throw new ShoalError('UNAUTHENTICATED', 'an attachment needs a certificate');
  return peer.nodeId;
}
