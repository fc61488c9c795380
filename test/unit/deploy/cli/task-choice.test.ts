import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import test from 'ava';
import type { EngineClient } from '#deploy/cli/engine-client.ts';
import { CheckedConnections } from '#deploy/cli/task/checked-connections.ts';
import { chooseServer, chooseTask } from '#deploy/cli/task/choose.ts';

/** Returns the choice among tasks with these desired and current states, in slots from 1. */
function choice(name: string, ...states: (readonly [string, string])[]): Promise<string> {
  const tasks = states.map(([DesiredState, State], at) => ({
    ID: `task${at + 1}`,
    Slot: at + 1,
    DesiredState,
    Status: { State },
  }));
  return chooseTask({ call: () => Promise.resolve(tasks) } as unknown as EngineClient, name, {});
}

test('task choice: a task that is not healthy yet can be reached, after those that run', async (t) => {
  t.is(await choice('web', ['running', 'starting'], ['running', 'running']), 'task2');
  t.is(await choice('web.1', ['running', 'starting'], ['running', 'running']), 'task1');
  t.is(await choice('web', ['shutdown', 'running'], ['running', 'starting']), 'task2');
  await t.throwsAsync(choice('web', ['ready', 'ready'], ['shutdown', 'failed']), {
    message: /no running task/,
  });
});

test('task choice: for a stopped service, the error names the command that starts it', async (t) => {
  const responses = [[], { Stopped: true }];
  const client = { call: () => Promise.resolve(responses.shift()) } as unknown as EngineClient;
  await t.throwsAsync(chooseTask(client, 'shop_web.2', {}), {
    message: 'service shop_web is stopped: run "shoal start shop_web"',
  });
});

/** Returns a client whose service has running tasks with these results of the traffic check, in slots from 1. */
function withResults(results: readonly (boolean | undefined)[]): EngineClient {
  const task = (GetsTraffic: boolean | undefined, at: number) => ({
    ...{ ID: `task${at + 1}`, Slot: at + 1, GetsTraffic },
    ...{ DesiredState: 'running', Status: { State: 'running' } },
  });
  return { call: () => Promise.resolve(results.map(task)) } as unknown as EngineClient;
}

test('port-forward: only a task that passes the traffic check is chosen, unless one is named', async (t) => {
  const choose = (name: string, ...results: (boolean | undefined)[]) =>
    chooseServer(withResults(results), name, {});
  t.deepEqual(await choose('db', false, true), { taskId: 'task2', followsCheck: true });
  t.deepEqual(await choose('db.1', false, true), { taskId: 'task1', followsCheck: false });
  t.deepEqual(await choose('db', undefined, undefined), { taskId: 'task1', followsCheck: false });
  await t.throwsAsync(choose('db', false, false), { message: /no task of db passes .* with db\.1$/ });
});

test('port-forward: a connection is reset when its task begins to fail the traffic check', async (t) => {
  const results = [true, true];
  const reports: unknown[] = [];
  const checked = new CheckedConnections(withResults(results), 'db', (error) => reports.push(error));
  await using server = createServer();
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const open = async (taskId: string) => {
    const client = connect((server.address() as AddressInfo).port, '127.0.0.1');
    const [accepted] = (await once(server, 'connection')) as [Socket];
    checked.add(accepted, taskId);
    return { client, accepted };
  };
  const [first, second] = [await open('task1'), await open('task2')];
  await checked.resetFailing();
  t.deepEqual(reports, []);
  results[0] = false;
  const [[error]] = await Promise.all([once(first.client, 'error'), checked.resetFailing()]);
  t.like(error, { code: 'ECONNRESET' });
  t.false(second.accepted.destroyed);
  t.is(reports.length, 1);
  second.accepted.destroy();
  second.client.destroy();
});
