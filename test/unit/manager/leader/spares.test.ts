import test from 'ava';
import type { MemberStatus } from '#manager/consensus/consensus.ts';
import { syncRaftMembership, UnreachableManagers } from '#manager/leader/role-keeper.ts';
import { membershipChanges } from '#manager/leader/roles.ts';
import { dueReplacement, type Replacement } from '#manager/leader/spares.ts';
import type { Change } from '#manager/store/changes.ts';
import { nullLog } from '#proto/base/log.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import type { NodeRole, NodeState } from '#proto/types/states.ts';
import { engineVersionOf, SHOAL_VERSION } from '#proto/types/version.ts';
import fc from '#test/support/fast-check.ts';
import { openTestStoreWith, type TestStore } from '#test/support/local-log.ts';
import { descriptionOf } from '#test/support/store-changes.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import { waitFor } from '#test/support/wait-for.ts';

const NOW_MS = 10_000_000;

interface Given {
  readonly role: NodeRole;
  readonly state?: NodeState;
  /** Value of the spare label; a node without it is not a spare. */
  readonly spare?: string;
  readonly sinceMs?: number;
  readonly release?: string;
}

function node(
  id: string,
  { role, state = 'ready', spare, sinceMs = 0, release = SHOAL_VERSION }: Given,
): Change {
  return {
    kind: 'putNode',
    node: {
      id: id as NodeId,
      spec: {
        role,
        availability: 'active',
        ...(spare !== undefined && { labels: { 'shoal.spare-manager': spare } }),
      },
      role,
      description: { ...descriptionOf(id), engine: { version: engineVersionOf(release) } },
      status: { state, sinceMs },
    },
  };
}

function member(raftId: number, id: string, reachable = true, learner = false): MemberStatus {
  const nodeId = id as NodeId;
  return { member: { raftId, nodeId, raftAddr: `${id}:2`, controlAddr: `${id}:1`, learner }, reachable };
}

const MANAGERS = [node('a', { role: 'manager' }), node('b', { role: 'manager' })];
const LOST = node('c', { role: 'manager', state: 'down' });
const SPARE = node('s', { role: 'worker', spare: 'true' });
const MEMBERS = [member(1, 'a'), member(2, 'b'), member(3, 'c', false)];

async function due(
  changes: readonly Change[],
  members: readonly MemberStatus[],
  nowMs = NOW_MS,
): Promise<Replacement | undefined> {
  await using at = await openTestStoreWith(changes);
  return dueReplacement(at.store.view(), members, nowMs);
}

test('spares: when a manager is down for long, the leader exchanges its role with a spare in one transaction', async (t) => {
  const found = await due([...MANAGERS, LOST, SPARE], MEMBERS);
  t.is(found?.lost.id as string, 'c');
  t.is(found?.spare.id as string, 's');
  t.deepEqual(
    found?.changes.map((change) => change.kind === 'putNode' && [change.node.id, change.node.spec.role]),
    [
      ['c' as NodeId, 'worker'],
      ['s' as NodeId, 'manager'],
    ],
  );
  t.is(found?.expects.length, 2);
});

test('spares: when the time in the label has not passed, the leader replaces no manager', async (t) => {
  const quick = node('s', { role: 'worker', spare: '60' });
  t.is(await due([...MANAGERS, LOST, quick], MEMBERS, 59_000), undefined);
  t.truthy(await due([...MANAGERS, LOST, quick], MEMBERS, 60_000));
  t.is(await due([...MANAGERS, LOST, SPARE], MEMBERS, 299_000), undefined);
  for (const spare of ['false', 'no', 'off', '0', 'soon'])
    t.is(await due([...MANAGERS, LOST, node('s', { role: 'worker', spare })], MEMBERS, 900_000), undefined);
});

test('spares: when a manager or its node is reachable, the leader does not replace it', async (t) => {
  t.is(await due([...MANAGERS, LOST, SPARE], [...MEMBERS.slice(0, 2), member(3, 'c')]), undefined);
  const up = node('c', { role: 'manager', state: 'ready' });
  t.is(await due([...MANAGERS, up, SPARE], MEMBERS), undefined);
});

test('spares: when a manager does not answer for long although its node is up, the leader replaces it', async (t) => {
  const up = node('c', { role: 'manager', state: 'ready' });
  await using at = await openTestStoreWith([...MANAGERS, up, SPARE]);
  const absences = new UnreachableManagers();
  absences.saw(MEMBERS, 1_000);
  const dueAt = (nowMs: number): string | undefined =>
    dueReplacement(at.store.view(), MEMBERS, NOW_MS, (id) => absences.forMs(id, nowMs))?.lost.id;
  t.is(dueAt(300_999), undefined);
  t.is(dueAt(301_000), 'c');
  absences.saw(MEMBERS, 200_000);
  t.is(dueAt(301_000), 'c', 'it has been away since it was first missed');
  absences.saw([...MEMBERS.slice(0, 2), member(3, 'c')], 250_000);
  absences.saw(MEMBERS, 260_000);
  t.is(dueAt(301_000), undefined, 'it answered in between');
});

test('spares: when several nodes could be promoted, the leader takes only a ready worker with the label', async (t) => {
  for (const other of [
    node('s', { role: 'worker' }),
    node('s', { role: 'worker', spare: 'false' }),
    node('s', { role: 'worker', spare: 'true', state: 'down' }),
  ]) {
    t.is(await due([...MANAGERS, LOST, other], MEMBERS), undefined);
  }
});

test('spares: prefers a node of this release to an older one', async (t) => {
  const old = node('r', { role: 'worker', spare: 'true', release: '0.1.0' });
  t.is((await due([...MANAGERS, LOST, old, SPARE], MEMBERS))?.spare.id as string, 's');
  t.is((await due([...MANAGERS, LOST, old], MEMBERS))?.spare.id as string, 'r');
});

test('spares: when another manager joins or leaves, the leader waits with the replacement', async (t) => {
  const second = node('t', { role: 'manager' });
  t.is(await due([...MANAGERS, LOST, SPARE, second], MEMBERS), undefined, 'it has yet to join');
  const catchingUp = [...MEMBERS, member(4, 't', true, true)];
  t.is(await due([...MANAGERS, LOST, SPARE, second], catchingUp), undefined, 'it has no vote yet');
  const leaving = node('b', { role: 'worker' });
  t.is(await due([node('a', { role: 'manager' }), leaving, LOST, SPARE], MEMBERS), undefined);
});

test('spares: when the reachable managers have no majority without the lost one, the leader does not replace it', async (t) => {
  const four = [member(1, 'a'), member(2, 'b', false), member(3, 'c', false)];
  const lost = ['b', 'c'].map((id) => node(id, { role: 'manager', state: 'down' }));
  t.is(await due([node('a', { role: 'manager' }), ...lost, SPARE], four), undefined);
});

test('spares: when a promoted node is lost before it has a vote, the leader replaces it', async (t) => {
  const promoted = node('p', { role: 'manager', state: 'down' });
  const found = await due([...MANAGERS, promoted, SPARE], MEMBERS.slice(0, 2));
  t.is(found?.lost.id as string, 'p');
});

/** A simulated cluster: managers fail and return, and the Raft group follows the roles as `membershipChanges` says. */
class World {
  readonly #at: TestStore;
  #members: MemberStatus[];
  #nextRaftId: number;
  readonly #up = new Set<string>();
  replaced = 0;

  constructor(at: TestStore, managers: readonly string[], others: readonly string[]) {
    this.#at = at;
    this.#members = managers.map((id, index) => member(index + 1, id));
    this.#nextRaftId = managers.length + 1;
    for (const id of [...managers, ...others]) this.#up.add(id);
  }

  get voters(): MemberStatus[] {
    return this.#members.map(({ member: one }) => ({ member: one, reachable: this.#up.has(one.nodeId) }));
  }

  get hasQuorum(): boolean {
    const { voters } = this;
    return voters.filter(({ reachable }) => reachable).length > voters.length / 2;
  }

  get managers(): Node[] {
    return [...this.#at.store.view().nodes.all()].filter(({ spec }) => spec.role === 'manager');
  }

  async set(id: string, up: boolean, nowMs: number): Promise<void> {
    if (up) this.#up.add(id);
    else this.#up.delete(id);
    if (!this.hasQuorum) return;
    const status = { state: up ? 'ready' : 'down', sinceMs: nowMs } as const;
    await this.#at.store.update({ changes: [{ kind: 'setNodeStatus', nodeId: id as NodeId, status }] });
  }

  /** Runs the role duties and the replacement once. Returns whether anything changed. */
  async step(nowMs: number): Promise<boolean> {
    const leader = this.voters.find(({ reachable }) => reachable);
    if (leader === undefined || !this.hasQuorum) return false;
    const view = this.#at.store.view();
    const { departure } = membershipChanges(view, this.voters, leader.member.raftId);
    if (departure !== undefined) {
      this.#members = this.#members.filter(({ member: one }) => one.raftId !== departure.raftId);
      await this.#certify(departure.nodeId, 'worker');
      return true;
    }
    const newcomer = this.managers.find(
      ({ id }) => this.#up.has(id) && !this.#members.some((one) => one.member.nodeId === id),
    );
    if (newcomer !== undefined) {
      await this.#certify(newcomer.id, 'manager');
      this.#members.push(member(this.#nextRaftId++, newcomer.id));
      return true;
    }
    const found = dueReplacement(view, this.voters, nowMs);
    if (found === undefined) return false;
    this.replaced += 1;
    await this.#at.store.update(found);
    return true;
  }

  async #certify(nodeId: NodeId, role: NodeRole): Promise<void> {
    await this.#at.store.update({
      changes: [{ kind: 'setNodeRole', nodeId, role, certificateExpiresAtMs: 1 }],
    });
  }
}

test('spares: when managers fail one at a time, the leader keeps the quorum and the number of managers', async (t) => {
  const managers = ['a', 'b', 'c'];
  const others = ['s1', 's2', 's3'];
  let replaced = 0;
  const events = fc.array(
    fc.tuple(fc.integer({ min: 0, max: 5 }), fc.boolean(), fc.integer({ min: 0, max: 400_000 })),
    { maxLength: 25 },
  );
  await fc.assert(
    fc.property(events, async (history) => {
      await using at = await openTestStoreWith([
        ...managers.map((id) => node(id, { role: 'manager' })),
        ...others.map((id) => node(id, { role: 'worker', spare: '60' })),
      ]);
      const world = new World(at, managers, others);
      let nowMs = 1_000;
      for (const [which, up, waitMs] of history) {
        nowMs += waitMs;
        const before = world.hasQuorum;
        for (let steps = 0; (await world.step(nowMs)) && steps < 10; steps += 1) {
          t.is(world.hasQuorum, before, 'no step of ours loses a quorum');
          t.true(world.managers.length === 3, 'as many managers as ever');
        }
        await world.set([...managers, ...others][which] as string, up, nowMs);
      }
      replaced += world.replaced;
    }),
    { numRuns: 200, seed: 7 },
  );
  t.true(replaced > 50, `${replaced} managers were replaced`);
});

test('spares: the leader polls the members of Raft only while there is another manager, even one that has not joined', async (t) => {
  await using at = await openTestStoreWith([node('a', { role: 'manager' })]);
  const [clock, term, self] = [new VirtualClock(), new AbortController(), member(1, 'a')];
  await at.store.update({ changes: membershipChanges(at.store.view(), [self], 1).changes });
  let polls = 0;
  const status = {
    self: self.member,
    members: [self],
    term: 1,
    commitIndex: 1,
    snapshotIndex: 0,
    appliedIndex: 1,
  };
  const consensus = {
    status: async () => {
      polls++;
      return status;
    },
    members: () => [self.member],
    onMembers: () => () => undefined,
  };
  const membership = { removeMember: () => t.fail(), transferLeadership: () => t.fail() };
  const running = syncRaftMembership(
    { store: at.store, consensus, membership, clock, log: nullLog },
    term.signal,
  );
  await waitFor('the first poll', () => polls === 1);
  await clock.advance(10_000);
  t.is(polls, 1);
  await at.store.update({ changes: [LOST] });
  await clock.advance(10_000);
  t.is(polls, 12);
  term.abort();
  await running;
});
