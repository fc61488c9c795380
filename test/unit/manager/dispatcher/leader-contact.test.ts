import test from 'ava';
import type { Leadership, Member } from '#manager/consensus/consensus.ts';
import { LeaderContact } from '#manager/dispatcher/leader-contact.ts';
import type { StoreView } from '#manager/store/view.ts';

const FOLLOWING: Leadership = { term: 1, leading: false, leader: { raftId: 2 } as Member };

function scene(nodes = 5) {
  const state = { nowMs: 0, version: 7, leadership: FOLLOWING };
  const contact = new LeaderContact({
    store: { view: () => ({ version: state.version, nodes: { size: nodes } }) as StoreView },
    consensus: { leadership: () => state.leadership },
    livenessClock: { nowMs: () => state.nowMs },
    reportMs: () => 1_000,
  });
  const replyFor = (seconds: number, version: number): void => {
    for (let count = 0; count < seconds; count += 1) {
      state.nowMs += 1_000;
      contact.replied(version);
    }
  };
  return { state, contact, replyFor };
}

test('contact: no agent should come before the first reply of a leader', (t) => {
  const { contact, replyFor } = scene();
  t.not(contact.reasonToAvoid(), undefined);
  replyFor(1, 7);
  t.deepEqual([contact.reasonToAvoid(), contact.reasonToLeave()], [undefined, undefined]);
});

test('contact: without replies, agents are kept away first and let go later; in a large cluster much later', (t) => {
  for (const [nodes, leaveMs] of [
    [5, 3_000],
    [200, 10_000],
  ] as const) {
    const { state, contact, replyFor } = scene(nodes);
    replyFor(1, 7);
    state.nowMs += leaveMs - 1;
    t.deepEqual([contact.reasonToAvoid() !== undefined, contact.reasonToLeave()], [true, undefined]);
    state.nowMs += 1;
    t.is(contact.reasonToLeave(), "the leader does not respond to the manager's reports");
  }
});

test('contact: a manager whose store does not follow the replies lets its agents go until it does', (t) => {
  const { state, contact, replyFor } = scene();
  replyFor(4, 9);
  t.is(contact.reasonToLeave(), "the manager's state is behind the leader's");
  state.version = 9;
  replyFor(1, 9);
  t.is(contact.reasonToLeave(), undefined);
});

test('contact: the replies of a leader that does not hear its quorum do not count', (t) => {
  const { state, contact, replyFor } = scene();
  state.leadership = { ...FOLLOWING, leading: true, isOutOfContact: true };
  replyFor(4, 7);
  t.is(contact.reasonToLeave(), 'the manager does not hear its quorum');
});
