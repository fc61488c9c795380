import test from 'ava';
import { harmful, nextRoundMs, shapeOf } from '#deploy/console/model/overview/any-node.ts';
import type { NodeStatusView, StatusView } from '#proto/api/observing.ts';
import { anyNodeAnswer, type NodeLoss } from '#proto/text/plans/node-loss.ts';

function loss(Node: string, fields: Partial<NodeLoss> = {}): NodeLoss {
  return {
    ...{ Node, HasQuorum: true, Complete: true, TasksWaiting: [], Overfull: [] },
    ...{ VolumesUnavailable: [], VolumesReplaced: [], RoutesDown: [], RoutesInterrupted: [] },
    ...fields,
  };
}

function statusWith(nodes: number): Pick<StatusView, 'Nodes' | 'Services' | 'Deployments'> {
  const node = (_: unknown, at: number): NodeStatusView => ({
    ...{ ID: `n${at}`, Name: `n${at}`, Role: 'worker', State: 'ready', Availability: 'active' },
  });
  return { Nodes: Array.from({ length: nodes }, node), Services: [], Deployments: [] };
}

test('any node: the answer names the nodes with the worst harm, which are listed first', (t) => {
  const mild = [loss('a'), loss('b', { RoutesInterrupted: ['web'] })];
  const all = [...mild, loss('c', { HasQuorum: false }), loss('d', { VolumesUnavailable: ['data'] })];
  t.regex(anyNodeAnswer([loss('a')]).text, /^Yes: /);
  t.regex(anyNodeAnswer(mild).text, /^Yes, but the failure of b /);
  t.regex(anyNodeAnswer([...mild, loss('c', { Complete: false })]).text, /^Unknown: .* c\.$/);
  t.regex(anyNodeAnswer(all).text, /^No: .* c or d\.$/);
  t.is(
    harmful(all)
      .map(({ Node }) => Node)
      .join(''),
    'cdb',
  );
});

test('any node: a small cluster is forecast at once, a minute later if it has changed, and else after ten', (t) => {
  const last = { atMs: 0, shape: shapeOf(statusWith(3)) };
  t.is(nextRoundMs(statusWith(3), undefined), 0);
  t.is(nextRoundMs(statusWith(4), last), 60_000);
  t.is(nextRoundMs(statusWith(3), last), 600_000);
});

test('any node: no forecast begins by itself with 100 nodes, or during a deployment', (t) => {
  const Deployments = [{ Stack: 'shop' }] as unknown as StatusView['Deployments'];
  t.is(nextRoundMs(statusWith(100), undefined), undefined);
  t.is(nextRoundMs({ ...statusWith(3), Deployments }, undefined), undefined);
});
