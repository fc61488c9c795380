import type { NodeRefusals } from '#proto/api/network.ts';
import { messageOf } from '#proto/base/errors.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import type { Node } from '#proto/types/objects.ts';
import { callNode, type NodeCallModules, nameOf, wholeBody } from '../../api/node-call.ts';

const RESPONSE_MS_MAX = 10_000;

export type NodeAnswer = { readonly Node: string } & (NodeRefusals | { readonly Error: string });

/** Returns the refusals of all projects on a node, or why it did not respond. */
export async function askNode(
  node: Node,
  signal: AbortSignal,
  modules: NodeCallModules,
): Promise<NodeAnswer> {
  const Node = nameOf(node);
  const late = new AbortController();
  const cancel = modules.clock.timer(RESPONSE_MS_MAX, () => late.abort());
  try {
    const request = { caller: ADMINISTRATOR, method: 'GET', target: '/shoal/refusals' };
    const { head } = await callNode(
      node,
      { ...request, signal: AbortSignal.any([signal, late.signal]) },
      modules,
    );
    const body = (await wholeBody(node, head)).toString();
    // A node of 0.6.0 lacks the route, and has no rules.
    if (head.statusCode === 404) return { Node, Refusals: [], DroppedAt: {} };
    const {
      Refusals,
      DroppedAt = {},
      message,
    } = JSON.parse(body) as Partial<NodeRefusals> & { message?: string };
    return Refusals ? { Node, Refusals, DroppedAt } : { Node, Error: message ?? 'its response has no list' };
  } catch (error) {
    const slow = `node ${Node} has not responded within ${RESPONSE_MS_MAX / 1_000} seconds: see "shoal status"`;
    return { Node, Error: late.signal.aborted ? slow : messageOf(error) };
  } finally {
    cancel();
  }
}
