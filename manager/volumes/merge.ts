import type { IncomingMessage } from 'node:http';
import type { MergeReply } from '#proto/api/node.ts';
import type { MergedView } from '#proto/api/volumes.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import type { ApiRequest } from '#proto/http/types.ts';
import type { Node } from '#proto/types/objects.ts';
import { callNode, type NodeCallModules, nameOf, wholeBody } from '../api/node-call.ts';
import { mergeOf } from '../orchestrator/volumes/merge.ts';
import type { StoreView } from '../store/view.ts';

/**
 * Adds the files of a volume's other folders to one, and sets those aside. No file is replaced or deleted, so the request can
 * be repeated after any failure, and needs no record in the store.
 */
export async function mergeFolders(
  view: StoreView,
  request: ApiRequest,
  modules: NodeCallModules,
): Promise<MergedView> {
  const { ref, caller, signal } = request;
  const { target, sources } = mergeOf(view, ref);
  const call = async (
    node: Node,
    method: string,
    path: string,
    body?: IncomingMessage,
  ): Promise<IncomingMessage> => {
    const asked = { caller, signal, method, target: `/shoal/folders/${ref}${path}`, ...(body && { body }) };
    const { head } = await callNode(node, asked, modules);
    if ((head.statusCode ?? 500) < 300) return head;
    const reply = maybeParseJson((await wholeBody(node, head)).toString());
    const reason = isJsonObject(reply) ? reply['message'] : head.statusMessage;
    throw new ShoalError('FAILED_PRECONDITION', `node ${nameOf(node)}: ${reason}`);
  };
  const Merged: MergedView['Merged'][number][] = [];
  for (const source of sources) {
    const archive = await call(source, 'GET', '');
    const merged = await call(target, 'PUT', '', archive).finally(() => archive.destroy());
    const { Conflicts, Examples } = JSON.parse((await wholeBody(target, merged)).toString()) as MergeReply;
    await wholeBody(source, await call(source, 'POST', '/set-aside'));
    Merged.push({ Node: nameOf(source), Conflicts, Examples });
  }
  return { Node: nameOf(target), Merged };
}
