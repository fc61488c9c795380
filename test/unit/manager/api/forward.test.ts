import test from 'ava';
import { controlService } from '#manager/api/forward.ts';
import type { Leadership } from '#manager/consensus/consensus.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { caller as callerConverter } from '#proto/convert/access/caller.ts';
import type { HttpCall } from '#proto/gen/shoal.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import { decode, encode } from '#proto/rpc/codec.ts';
import { NotLeaderError } from '#proto/rpc/status.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { callerOf, callRoutes, recordingCheck } from '#test/support/routes.ts';
import { placeTask, taskStatusIs } from '#test/support/store-changes.ts';
import { ApiLab, node, SELF, web } from './lab.ts';

const LEADER = {
  raftId: 2,
  nodeId: 'leader' as NodeId,
  raftAddr: 'leader:1',
  controlAddr: 'leader:2377',
  learner: false,
};
const LATER = { ...LEADER, raftId: 3, nodeId: 'later' as NodeId, controlAddr: 'later:2377' };

type Dialer = Pick<RpcDialer, 'client'>;
type Calls = { readonly addr: string; readonly target: string }[];

/** Connects managers by address and records the calls. Unknown addresses are unreachable. */
function dialerTo(managers: Readonly<Record<string, ApiLab>>, calls: Calls = []): Dialer {
  const client = (_service: string, addr: string, expect: string): unknown => ({
    call: async (call: HttpCall) => {
      calls.push({ addr, target: call.target });
      const lab = managers[addr];
      if (lab === undefined || expect !== 'manager')
        throw new ShoalError('UNAVAILABLE', `${addr} does not respond`);
      const info = { peerAddr: 'x', signal: new AbortController().signal };
      return controlService(lab.manager, lab.api).call(call, info);
    },
  });
  return { client } as Dialer;
}

/** A follower of the given leader. */
async function follower(dialer: Dialer, leader = LEADER): Promise<ApiLab> {
  const lab = await ApiLab.open({ dialer });
  lab.opened.log.loseLeadership(leader);
  return lab;
}

test('follower: forwards a change to the leader and returns its reply', async (t) => {
  const calls: Calls = [];
  await using leader = await ApiLab.open();
  await using lab = await follower(dialerTo({ 'leader:2377': leader }, calls));
  const auth = Buffer.from('{"username":"me"}').toString('base64url');
  const made = await lab.call('POST', '/v1.44/services/create', web(), { 'x-registry-auth': auth });
  t.is(made.status, 201);
  t.is(leader.view.services.byName('web')?.id, (made.body as { ID: string }).ID as never);
  t.deepEqual(leader.images.asked, [{ reference: 'nginx:1', auth: { username: 'me' } }]);
  t.is(lab.view.services.byName('web'), undefined, 'it comes to the follower by the log');
  t.deepEqual(await lab.call('POST', '/services/create', web()), {
    status: 409,
    body: { message: 'name conflicts with an existing object: service web already exists' },
  });
  t.deepEqual(await lab.call('DELETE', '/services/web?x=1'), { status: 200, body: undefined });
  t.deepEqual(calls.at(-1), { addr: 'leader:2377', target: '/services/web?x=1' });
});

test('follower: gets what the leader notes for the audit record, also of a failed request', async (t) => {
  await using leader = await ApiLab.open();
  await using lab = await follower(dialerTo({ 'leader:2377': leader }));
  await leader.create(web());
  const noted: unknown[] = [];
  const call = {
    method: 'POST',
    target: '/services/create',
    headers: { 'content-type': 'application/json' },
  };
  const body = Buffer.from(JSON.stringify(web()));
  t.is((await callRoutes(lab.api.routes, { ...call, body, note: (facts) => noted.push(facts) })).status, 409);
  t.like(noted, [{ object: 'web' }]);
});

test('follower: tells the leader that an update comes from docker’s client', async (t) => {
  await using leader = await ApiLab.open();
  await using lab = await follower(dialerTo({ 'leader:2377': leader }));
  await leader.create(web({ TaskTemplate: { ContainerSpec: { Image: 'nginx:1', ShmSize: 1024 } } }));
  const target = `/services/web/update?version=${leader.view.services.byName('web')?.version}`;
  t.is((await lab.call('POST', target, web(), { 'user-agent': 'Docker-Client/28.5.1 (linux)' })).status, 200);
  t.is(leader.view.services.byName('web')?.spec.task.container.shmSize, 1024);
});

test('follower: forwards network changes to the leader', async (t) => {
  await using leader = await ApiLab.open();
  await using lab = await follower(dialerTo({ 'leader:2377': leader }));
  const networks = lab.networks;
  const { Id } = await networks.create({ Name: 'front', Driver: 'overlay' });
  t.is(leader.view.networks.byName('front')?.id, Id as never);
  const error = await t.throwsAsync(networks.create({ Name: 'front', Driver: 'overlay' }));
  t.like(error, { code: 'CONFLICT', message: 'network with name front already exists' });
  t.deepEqual(await networks.prune(new URLSearchParams()), ['front']);
  await networks.create({ Name: 'other' });
  await networks.remove('other');
  t.is(leader.view.networks.byName('other'), undefined);
  t.like(await t.throwsAsync(networks.remove('other')), {
    code: 'NOT_FOUND',
    message: 'network other not found',
  });
});

test('follower: calls the new leader if the former one no longer leads', async (t) => {
  const calls: Calls = [];
  await using old = await ApiLab.open();
  await using later = await ApiLab.open();
  old.opened.log.loseLeadership();
  await using lab = await follower(dialerTo({ 'leader:2377': old, 'later:2377': later }, calls));
  const made = lab.call('POST', '/services/create', web());
  await lab.opened.clock.advance(1000);
  t.is(later.view.services.byName('web'), undefined);
  lab.opened.log.loseLeadership(LATER);
  t.is((await made).status, 201);
  t.truthy(later.view.services.byName('web'));
  t.is(calls.at(-1)?.addr, 'later:2377');
});

test('follower: handles a waiting request itself after it becomes the leader', async (t) => {
  await using lab = await ApiLab.open();
  lab.opened.log.loseLeadership();
  const made = lab.call('POST', '/services/create', web());
  await lab.opened.clock.advance(500);
  lab.opened.log.lead();
  t.is((await made).status, 201);
});

test('lost leadership: the request is repeated once on the new leader', async (t) => {
  const calls: Calls = [];
  await using later = await ApiLab.open();
  await using lab = await ApiLab.open({ dialer: dialerTo({ 'later:2377': later }, calls) });
  lab.opened.log.hold();
  const made = lab.call('POST', '/services/create', web());
  await lab.opened.clock.advance(10);
  lab.opened.log.loseLeadership(LATER);
  t.is((await made).status, 201);
  t.truthy(later.view.services.byName('web'));
  t.is(lab.view.services.byName('web'), undefined);
  t.is(calls.length, 1);
});

test('lost leadership: a forwarded request fails as not leader and has changed nothing', async (t) => {
  const calls: Calls = [];
  await using old = await ApiLab.open();
  await using later = await ApiLab.open();
  await using lab = await follower(dialerTo({ 'leader:2377': old, 'later:2377': later }, calls));
  old.opened.log.hold();
  const made = lab.call('POST', '/services/create', web());
  await lab.opened.clock.advance(10);
  old.opened.log.loseLeadership(LATER);
  lab.opened.log.loseLeadership(LATER);
  await lab.opened.clock.advance(300);
  t.is((await made).status, 201);
  t.is(old.view.services.byName('web'), undefined);
  t.truthy(later.view.services.byName('web'));
});

test('no leader: a request waits for the length of an election and then fails', async (t) => {
  await using lab = await ApiLab.open();
  lab.opened.log.loseLeadership();
  const made = lab.call('POST', '/services/create', web());
  await lab.opened.clock.advance(10_000);
  t.like(await made, { status: 503 });
  t.regex(JSON.stringify((await made).body), /The swarm does not have a leader/);
});

test('silent leader: a request waits, and goes to the next leader', async (t) => {
  const calls: Calls = [];
  await using later = await ApiLab.open();
  await using lab = await follower(dialerTo({ 'later:2377': later }, calls));
  const { log, clock } = lab.opened;
  let leadership: Leadership = { term: 1, leading: false, leader: LEADER, isOutOfContact: true };
  Object.assign(log, { leadership: () => leadership });
  const made = lab.call('POST', '/services/create', web());
  await clock.advance(1_000);
  leadership = { term: 2, leading: false, leader: LATER };
  await clock.advance(1_000);
  t.like(await made, { status: 201 });
  t.deepEqual(
    calls.map(({ addr }) => addr),
    ['later:2377'],
  );
});

test('unreachable leader: the error says so, and the request is not sent twice', async (t) => {
  const calls: Calls = [];
  await using lab = await follower(dialerTo({}, calls));
  t.deepEqual(await lab.call('POST', '/services/create', web()), {
    status: 503,
    body: {
      message:
        'the leader has not responded, so the request may or may not have taken effect: check that, and try again (leader:2377 does not respond)',
    },
  });
  t.is(calls.length, 1);
});

test('forwarded request: is not forwarded again', async (t) => {
  const calls: Calls = [];
  await using lab = await follower(dialerTo({}, calls));
  const call = { method: 'DELETE', target: '/services/web', headers: {}, body: new Uint8Array() };
  const answer = await callRoutes(lab.api.routes, { ...call, forwardedBy: 'other' });
  t.is(answer.status, 503);
  t.deepEqual(calls, []);
});

test('forwarded request: an empty body is refused as invalid JSON', async (t) => {
  await using lab = await ApiLab.open();
  const sent = { method: 'POST', target: '/services/create', caller: callerConverter.toWire(ADMINISTRATOR) };
  const call = decode('HttpCall', encode('HttpCall', sent));
  const info = { peerAddr: 'x', signal: new AbortController().signal };
  t.like(await controlService(lab.manager, lab.api).call(call, info), { status: 400 });
});

test('follower: refuses forwarded requests and names the leader', async (t) => {
  await using lab = await follower(dialerTo({}), LATER);
  const service = controlService(lab.manager, lab.api);
  const info = { peerAddr: 'x', signal: new AbortController().signal };
  const call = { method: 'GET', target: '/', headers: {}, body: new Uint8Array() };
  const error = await t.throwsAsync(service.call(call, info), { instanceOf: NotLeaderError });
  t.is((error as NotLeaderError).leaderAddr, 'later:2377');
});

test("forwarded request: the leader's check sees the caller, whatever the client's headers say", async (t) => {
  await using leader = await ApiLab.open();
  await using lab = await follower(dialerTo({ 'leader:2377': leader }));
  const { permits, asked } = recordingCheck();
  leader.permits = permits;
  lab.permits = () => true;
  lab.caller = callerOf('ann');
  const headers = { caller: 'administrator', 'shoal-forwarded': 'other' };
  t.like(await lab.call('POST', '/services/create', web(), headers), { status: 403 });
  await t.throwsAsync(lab.networks.create({ Name: 'front' }), { code: 'FORBIDDEN' });
  t.like(await lab.call('DELETE', '/nodes/w1'), { status: 403 });
  t.deepEqual(asked, ['ann deploy', 'ann deploy', 'ann administer']);
  t.is(leader.view.services.byName('web'), undefined);
});

test("plan: each of its requests is checked with the plan's caller", async (t) => {
  await using lab = await ApiLab.open();
  const { permits, asked } = recordingCheck(2);
  lab.permits = permits;
  lab.caller = callerOf('ann');
  const Requests = [
    { Method: 'GET', Path: '/nodes' },
    { Method: 'POST', Path: '/nodes/w1/update' },
  ];
  t.deepEqual(await lab.call('POST', '/shoal/plan', { Requests }), {
    status: 403,
    body: {
      message:
        'POST /nodes/w1/update needs the right "administer", which ann lacks. Only an administrator can do this',
    },
  });
  t.deepEqual(asked, ['ann deploy', 'ann view', 'ann administer']);
});

test('reads: every manager answers them itself', async (t) => {
  const calls: Calls = [];
  await using lab = await ApiLab.open({ dialer: dialerTo({}, calls) });
  await lab.create(web());
  t.is((await lab.get('/services/web')).status, 200);
  t.deepEqual(calls, []);
});

/** A manager whose service `web` has just started its task. */
async function withStartedTask(dialer = dialerTo({})): Promise<ApiLab> {
  const lab = await ApiLab.open({ dialer });
  const service = await lab.create(web());
  await lab.write(node(SELF, { role: 'manager' }));
  const id = await placeTask(lab.opened, { service, slot: 1, node: SELF });
  await lab.write(taskStatusIs(id, TaskState.Running, { atMs: lab.opened.clock.wallMs() }));
  return lab;
}

const ROLLOUT = '/shoal/services/web/rollout';
const WATCHED = { status: 200, body: { Ready: 1, Result: undefined } };
const SUCCEEDED = { status: 200, body: { Result: 'succeeded' } };

test('follower: its clock does not shorten the watch of a new task', async (t) => {
  await using leader = await withStartedTask();
  await using lab = await withStartedTask(dialerTo({ 'leader:2377': leader }));
  lab.opened.log.loseLeadership(LEADER);
  await lab.opened.clock.advance(30_000);
  t.like(await lab.get(ROLLOUT), WATCHED);
  await leader.opened.clock.advance(5_000);
  t.like(await lab.get(ROLLOUT), SUCCEEDED);
});

test('follower: judges a rollout itself for a stale read', async (t) => {
  await using lab = await withStartedTask();
  lab.opened.log.loseLeadership(LEADER);
  Object.assign(lab.opened.store, { readBarrier: async () => undefined });
  t.like(await lab.get(`${ROLLOUT}?stale=1`), WATCHED);
});

test('new leader: watches a task itself before it reports a success', async (t) => {
  await using lab = await withStartedTask();
  await lab.opened.clock.advance(30_000);
  for (const query of ['', '?since=2000-01-01T00:00:00Z']) {
    Object.assign(lab.manager, { leaderForMs: () => 4_999 });
    t.like(await lab.get(`${ROLLOUT}${query}`), WATCHED);
    Object.assign(lab.manager, { leaderForMs: () => 5_000 });
    t.like(await lab.get(`${ROLLOUT}${query}`), SUCCEEDED);
  }
});
