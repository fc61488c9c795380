import test from 'ava';
import type { MemberStatus } from '#manager/consensus/consensus.ts';
import { demotedLastManager, membershipChanges } from '#manager/leader/roles.ts';
import type { Change } from '#manager/store/changes.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { ManagerStatus } from '#proto/types/objects.ts';
import type { NodeRole } from '#proto/types/states.ts';
import { openTestStoreWith } from '#test/support/local-log.ts';

function node(id: string, role: NodeRole, manager?: ManagerStatus): Change {
  return {
    kind: 'putNode',
    node: {
      id: id as NodeId,
      spec: { role, availability: 'active' },
      role,
      status: { state: 'ready' },
      ...(manager === undefined ? {} : { manager }),
    },
  };
}

function member(raftId: number, id: string, reachable = true): MemberStatus {
  const addr = `10.0.0.${raftId}`;
  return {
    member: {
      raftId,
      nodeId: id as NodeId,
      raftAddr: `${addr}:2378`,
      controlAddr: `${addr}:2377`,
      learner: false,
    },
    reachable,
  };
}

function status(raftId: number, leader: boolean): ManagerStatus {
  const addr = `10.0.0.${raftId}`;
  return {
    raftId,
    addr: `${addr}:2377`,
    raftAddr: `${addr}:2378`,
    ...(leader ? { leader } : {}),
    reachability: 'reachable',
  };
}

async function duties(changes: Change[], members: MemberStatus[], selfRaftId = 1) {
  const { store } = await openTestStoreWith(changes);
  return membershipChanges(store.view(), members, selfRaftId);
}

test('roles: when the leader is new, it writes the manager status of every member', async (t) => {
  const nodes = [node('a', 'manager'), node('b', 'manager', status(2, true))];
  const { changes, departure } = await duties(nodes, [member(1, 'a'), member(2, 'b')]);
  t.deepEqual(changes, [
    { kind: 'setManagerStatus', nodeId: 'a', manager: status(1, true) },
    { kind: 'setManagerStatus', nodeId: 'b', manager: status(2, false) },
  ] as unknown as Change[]);
  t.is(departure, undefined);
});

test('roles: when members, roles and status match, the leader changes nothing', async (t) => {
  const nodes = [node('a', 'manager', status(1, true)), node('w', 'worker')];
  t.deepEqual(await duties(nodes, [member(1, 'a')]), { changes: [] });
});

test('roles: when a member does not answer, its status becomes unreachable', async (t) => {
  const nodes = [node('a', 'manager', status(1, true)), node('b', 'manager', status(2, false))];
  const { changes } = await duties(nodes, [member(1, 'a'), member(2, 'b', false)]);
  t.like(changes[0], { nodeId: 'b', manager: { reachability: 'unreachable' } });
});

test('roles: when a manager is demoted, it leaves the Raft group before it becomes a worker', async (t) => {
  const nodes = [node('a', 'manager', status(1, true)), node('b', 'worker', status(2, false))];
  const before = await duties(nodes, [member(1, 'a'), member(2, 'b')]);
  t.deepEqual(before.departure, { raftId: 2, nodeId: 'b' as NodeId, handOver: false });
  const after = await duties(nodes, [member(1, 'a')]);
  t.deepEqual(after.changes, [{ kind: 'setManagerStatus', nodeId: 'b' as NodeId }]);
});

test('roles: when the leader is demoted, it transfers the leadership first', async (t) => {
  const nodes = [node('a', 'worker', status(1, true)), node('b', 'manager', status(2, false))];
  const { departure } = await duties(nodes, [member(1, 'a'), member(2, 'b')]);
  t.true(departure?.handOver);
});

test('roles: when the node of a member was removed, the member leaves the Raft group', async (t) => {
  const { departure } = await duties(
    [node('a', 'manager', status(1, true))],
    [member(1, 'a'), member(9, 'gone')],
  );
  t.is(departure?.raftId, 9);
});

test('roles: when a member has a worker certificate but is promoted again, it leaves the Raft group first', async (t) => {
  const wiped: Change = {
    kind: 'putNode',
    node: {
      id: 'b' as NodeId,
      spec: { role: 'manager', availability: 'active' },
      role: 'worker',
      status: { state: 'ready' },
    },
  };
  const { departure } = await duties(
    [node('a', 'manager', status(1, true)), wiped],
    [member(1, 'a'), member(2, 'b')],
  );
  t.is(departure?.raftId, 2);
});

test('roles: when several members leave, the leader removes unreachable ones first and the leader last', async (t) => {
  const nodes = [node('a', 'worker'), node('b', 'worker'), node('c', 'worker'), node('d', 'manager')];
  const order: number[] = [];
  let members = [member(1, 'a'), member(2, 'b'), member(3, 'c', false), member(4, 'd')];
  while (order.length < 3) {
    const { departure } = await duties(nodes, members);
    order.push(departure?.raftId ?? 0);
    members = members.filter(({ member: one }) => one.raftId !== departure?.raftId);
  }
  t.deepEqual(order, [3, 2, 1]);
});

test('roles: when the last manager is demoted, it keeps its role unless another one can take over', async (t) => {
  const last = async (others: Change[], members = [member(1, 'a')]): Promise<string | undefined> => {
    const { store } = await openTestStoreWith([node('a', 'worker'), ...others]);
    return demotedLastManager(store.view(), members)?.id;
  };
  const down = node('b', 'manager') as Extract<Change, { kind: 'putNode' }>;
  const left: Change = { ...down, node: { ...down.node, status: { state: 'down' } } };
  t.is(await last([left]), 'a');
  t.is(await last([node('w', 'worker')]), 'a');
  t.is(await last([node('b', 'manager')]), undefined, 'one that is on its way into the group');
  t.is(await last([left], [member(1, 'a'), member(2, 'b')]), undefined);
});
