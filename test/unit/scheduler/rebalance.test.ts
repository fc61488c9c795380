import test from 'ava';
import type { NodeId } from '#proto/types/ids.ts';
import { crowdedNodes, type Share } from '#scheduler/rebalance.ts';

/** Parses nodes such as `a=3 b=0:full x/c=1`: tasks, whether there is room, and the zone. */
function shares(text: string): Share[] {
  return text.split(' ').map((word) => {
    const [, zone, node, tasks, full] = /^(?:(\w+)\/)?(\w+)=(\d+)(:full)?$/.exec(word) ?? [];
    return {
      nodeId: node as NodeId,
      places: zone === undefined ? [] : [zone],
      tasks: Number(tasks),
      room: full === undefined ? Number.POSITIVE_INFINITY : 0,
    };
  });
}

const cases: [condition: string, nodes: string, max: number, expected: string][] = [
  ['a difference of one', 'a=2 b=1', 9, ''],
  ['an empty node', 'a=3 b=3 c=0', 9, 'a b'],
  ['a limit of moves', 'a=3 b=3 c=0', 1, 'a'],
  ['several tasks on one node', 'a=6 b=0 c=0', 9, 'a a a a'],
  ['an empty node without room', 'a=3 b=3 c=0:full', 9, ''],
  ['a crowded node without room', 'a=3:full b=0', 9, 'a'],
  ['zones with equal numbers of tasks', 'x/a=2 x/b=2 y/c=4', 9, ''],
  ['an empty zone', 'x/a=2 x/b=2 y/c=0', 9, 'a b'],
  ['uneven nodes within a zone', 'x/a=4 x/b=0 y/c=4', 9, 'a a'],
  ['a full zone', 'x/a=3 x/b=1 y/c=0:full', 9, 'a'],
];

for (const [condition, nodes, max, expected] of cases)
  test(`rebalancing: with ${condition}, tasks leave ${expected || 'no node'}`, (t) => {
    t.is(crowdedNodes(shares(nodes), max).join(' '), expected);
  });
