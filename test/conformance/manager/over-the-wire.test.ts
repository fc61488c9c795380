import test from 'ava';
import { controlService } from '#manager/api/forward.ts';
import { LogBroker } from '#manager/observe/logs/broker.ts';
import { systemClock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { nullLog } from '#proto/base/log.ts';
import { seededRandom } from '#proto/base/random.ts';
import { openDialer } from '#proto/rpc/client.ts';
import { listenRpc } from '#proto/rpc/server.ts';
import type { Implementation, RpcDialer, RpcServer } from '#proto/rpc/types.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { testCa } from '#test/support/certificates.ts';
import { openTestStore } from '#test/support/local-log.ts';
import { callerOf, recordingCheck } from '#test/support/routes.ts';
import { descriptionOf, placeTask, service, taskStatusIs } from '#test/support/store-changes.ts';
import { ApiLab, web } from '../../unit/manager/api/lab.ts';

/* Calls between managers and nodes over real loopback connections. */

interface Wire extends AsyncDisposable {
  readonly server: RpcServer;
  readonly addr: string;
  readonly dialer: RpcDialer;
}

async function wire(): Promise<Wire> {
  const node = await (await testCa()).node('manager');
  await using stack = new AsyncDisposableStack();
  const modules = { identity: node.identity, clock: systemClock, log: nullLog };
  const server = stack.use(await listenRpc({ host: '127.0.0.1', port: 0, stopGraceMs: 100 }, modules));
  const dialer = stack.use(openDialer({}, modules));
  const stop = stack.move();
  return {
    server,
    addr: `127.0.0.1:${server.port}`,
    dialer,
    [Symbol.asyncDispose]: () => stop.disposeAsync(),
  };
}

test('a request that is handed to the leader over the wire comes back whole', async (t) => {
  await using net = await wire();
  await using leader = await ApiLab.open();
  net.server.add('Control', 'manager', controlService(leader.manager, leader.api));
  await using lab = await ApiLab.open({ dialer: net.dialer });
  lab.opened.log.loseLeadership({
    raftId: 2,
    nodeId: 'leader' as NodeId,
    raftAddr: net.addr,
    controlAddr: net.addr,
    learner: false,
  });
  const auth = Buffer.from('{"username":"me"}').toString('base64url');
  const made = await lab.call('POST', '/services/create', web({ Labels: { ü: '🐟' } }), {
    'x-registry-auth': auth,
  });
  t.is(made.status, 201);
  t.deepEqual(leader.view.services.byName('web')?.spec.labels, { ü: '🐟' });
  t.deepEqual(leader.images.asked[0]?.auth, { username: 'me' });
  t.deepEqual(await lab.call('POST', '/services/create', web()), {
    status: 409,
    body: { message: 'name conflicts with an existing object: service web already exists' },
  });
  t.deepEqual(await lab.call('DELETE', '/services/web'), { status: 200, body: undefined });
  leader.opened.log.loseLeadership();
  const late = lab.call('DELETE', '/services/other');
  await t.throwsAsync(net.dialer.client('Control', net.addr, 'manager').call({}));
  lab.opened.log.lead();
  t.deepEqual(await late, { status: 404, body: { message: 'service other not found' } });
});

test('forwarded request: the leader checks the caller that the other manager names', async (t) => {
  await using net = await wire();
  await using leader = await ApiLab.open();
  const { permits, asked } = recordingCheck();
  net.server.add('Control', 'manager', controlService(leader.manager, { ...leader.api, permits }));
  const client = net.dialer.client('Control', net.addr, 'manager');
  const request = { method: 'DELETE', target: '/services/web' };
  t.like(await client.call({ ...request, caller: callerOf('ann') }), { status: 403 });
  await t.throwsAsync(client.call(request), { code: 'INVALID_ARGUMENT', message: /must name its caller/ });
  t.deepEqual(asked, ['ann deploy']);
});

/** A node whose tasks log two lines and then nothing more. */
function talking(ended: (taskId: string) => void): Implementation<'NodeLogs'> {
  return {
    async *read({ taskId, follow, tail }, { signal }) {
      if (taskId === '') throw new ShoalError('NOT_FOUND', 'no task');
      const lines = ['one\n', 'two\n'].slice(tail < 0 ? 0 : -tail);
      yield {
        records: lines.map((text, at) => ({
          stderr: at === 1,
          at: `2026-01-01T00:00:0${at}Z`,
          data: Buffer.from(text),
        })),
      };
      if (follow) await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()));
      ended(taskId);
    },
    search: async function* () {},
  };
}

test('the output of tasks comes over the wire, and a reader that leaves ends what was begun for it', async (t) => {
  await using net = await wire();
  const ended = Promise.withResolvers<string>();
  net.server.add('NodeLogs', 'node', talking(ended.resolve));
  await using opened = openTestStore();
  const nodeId = 'n1' as NodeId;
  const spec = { role: 'worker', availability: 'active' } as const;
  const description = { ...descriptionOf('n1'), peerAddr: net.addr };
  const node = { id: nodeId, spec, role: 'worker', status: { state: 'ready' }, description } as const;
  await opened.store.update({ changes: [{ kind: 'putNode', node }, service('web')] });
  const task = await placeTask(opened, { service: 'web', slot: 1, node: 'n1' });
  await opened.store.update({ changes: [taskStatusIs(task, TaskState.Running)] });
  const modules = { store: opened.store, dialer: net.dialer, clock: systemClock, random: seededRandom(1) };
  const broker = new LogBroker(modules);
  const opts = { stdout: true, stderr: true, follow: false };

  const events: string[] = [];
  for await (const pieces of broker.read({ serviceId: 'web' as ServiceId }, { ...opts, tail: 1 }))
    for (const piece of pieces) if ('data' in piece) events.push(Buffer.from(piece.data).toString());
  t.deepEqual(events, ['two\n']);
  t.is(await ended.promise, task);

  const left = Promise.withResolvers<string>();
  net.server.remove('NodeLogs');
  net.server.add('NodeLogs', 'node', talking(left.resolve));
  for await (const pieces of broker.read({ serviceId: 'web' as ServiceId }, { ...opts, follow: true })) {
    t.true(pieces.some((piece) => 'data' in piece));
    break;
  }
  t.is(await left.promise, task);
});
