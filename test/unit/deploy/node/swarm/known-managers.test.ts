import test from 'ava';
import { knownManagers } from '#deploy/node/swarm/swarm-services.ts';
import type { Member } from '#manager/consensus/consensus.ts';
import type { NodeId } from '#proto/types/ids.ts';

const SELF = { nodeId: 'm3' as NodeId, addr: '10.0.0.3:2377' };
const FIRST = { nodeId: 'm1' as NodeId, addr: '10.0.0.1:2377' };

function managerWith(...group: (typeof SELF)[]) {
  const members = group.map(({ nodeId, addr }) => ({ nodeId, controlAddr: addr }) as Member);
  return { ...SELF, consensus: { members: () => members } };
}

test('a worker knows the addresses that it joined by', (t) => {
  t.deepEqual(knownManagers(undefined, [FIRST.addr]), [{ addr: FIRST.addr }]);
});

test('a manager whose log is still empty knows the addresses that it joined by', (t) => {
  t.deepEqual(knownManagers(managerWith(), [FIRST.addr]), [SELF, { addr: FIRST.addr }]);
});

test('a manager knows each member of its group once, with its id', (t) => {
  t.deepEqual(knownManagers(managerWith(FIRST, SELF), [FIRST.addr]), [SELF, FIRST]);
});
