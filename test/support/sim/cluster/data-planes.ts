import { NODE_NAMESPACE } from '#agent/net/plan/fragment.ts';
import { makePlan } from '#agent/net/plan/plan.ts';
import { hasDuplicateKey } from '#agent/net/plan/table.ts';
import { planInputOf } from '#test/support/net/plan-input.ts';
import type { SimNode } from './node.ts';

/**
 * Plans the kernel's objects from a node's assignments, and returns what is wrong with them: a table that no kernel would
 * take, or a running node whose packets go to another address or nowhere.
 */
export function dataPlaneDifference(node: SimNode, nodes: readonly SimNode[]): string | undefined {
  if (node.daemon === undefined) return undefined;
  const input = planInputOf(node.dataPlane);
  const facts = { ...input.facts, dataPathAddr: node.address, addresses: [node.address] };
  const { context, fragments } = makePlan({ ...input, facts });
  const elements = [...fragments.values()].flatMap((one) => one.get(NODE_NAMESPACE)?.elements ?? []);
  if (hasDuplicateKey({ chains: [], elements })) return `the table of ${node.name} has a key twice`;
  if (context.displacedBy !== undefined) return `${node.name} leaves its address to ${context.displacedBy}`;
  const isReached = ({ id, address }: SimNode): boolean =>
    context.peers[id] !== undefined && node.dataPlane?.peers.get(id)?.dataPathAddr === address;
  const lost = nodes.find((other) => other !== node && other.daemon !== undefined && !isReached(other));
  return lost && `${node.name} has no path to ${lost.name} at ${lost.address}`;
}
