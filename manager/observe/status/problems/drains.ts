import type { Node } from '#proto/types/objects.ts';
import type { Problem } from '#proto/types/problem.ts';
import { drainStateOf, remaindersOf } from '../../../orchestrator/nodes/drain.ts';
import { isGone, nodeNameOf } from '../../../orchestrator/slots.ts';
import type { CountedContext } from './context.ts';

const REASONS_NAMED_MAX = 3;

/** A node that is down has a problem of its own, which names its data. */
export function drainProblemOf({ view, nowMs, usage }: CountedContext, node: Node): Problem | undefined {
  if (usage === undefined || isGone(node) || drainStateOf(view, node) !== 'draining') return undefined;
  const stuck = remaindersOf(view, node, { nowMs, usage }).filter(({ Blocked }) => Blocked);
  const [first] = stuck;
  if (first === undefined) return undefined;
  const name = nodeNameOf(view.nodes, node.id);
  const reasons = [...new Set(stuck.map(({ Reason }) => Reason))];
  const more = reasons.length > REASONS_NAMED_MAX ? `; and ${reasons.length - REASONS_NAMED_MAX} more` : '';
  return {
    ...{ key: `drain/${node.id}`, kind: 'drain-blocked', level: 'warning', subject: { type: 'node', name } },
    summary: `the drain of node ${name} cannot finish: keep its server running`,
    cause: `${reasons.slice(0, REASONS_NAMED_MAX).join('; ')}${more}`,
    next:
      first.Kind === 'volume' ? `shoal volume inspect ${first.Name}` : `shoal service explain ${first.Name}`,
  };
}
