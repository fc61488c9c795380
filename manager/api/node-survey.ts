import type { SurveyReply, SurveyRequest } from '#proto/api/node.ts';
import { timerWithoutStalls } from '#proto/base/clock.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import type { Node } from '#proto/types/objects.ts';
import { callNode, type NodeCallModules, wholeBody } from './node-call.ts';

/** A node that is off, and not yet found down, delays a request by this time. */
const ANSWER_MS_MAX = 10_000;

/** Returns undefined if the node does not answer, or if `read` throws. */
export async function surveyNode<Result>(
  node: Node,
  questions: SurveyRequest,
  outer: AbortSignal,
  modules: NodeCallModules,
  read: (node: Node, reply: SurveyReply) => Result,
): Promise<Result | undefined> {
  const late = new AbortController();
  const cancel = timerWithoutStalls(modules.clock, ANSWER_MS_MAX, () => late.abort());
  const call = {
    ...{ caller: ADMINISTRATOR, method: 'POST', target: '/shoal/survey' },
    headers: { 'content-type': 'application/json' },
    body: Buffer.from(JSON.stringify(questions)),
    signal: AbortSignal.any([outer, late.signal]),
  };
  try {
    const { head } = await callNode(node, call, modules);
    const text = (await wholeBody(node, head)).toString();
    return head.statusCode === 200 ? read(node, JSON.parse(text)) : undefined;
  } catch {
    return undefined;
  } finally {
    cancel();
  }
}
