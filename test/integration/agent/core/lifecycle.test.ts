import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import type { EngineEvent } from '#agent/core/events.ts';
import { EngineLab, leftoversOf } from '#test/support/engine/engine-lab.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

let lab: EngineLab;

test.before(async () => {
  lab = await EngineLab.open('lifecycle');
});

test.after.always(async (t) => {
  await lab[Symbol.asyncDispose]();
  t.deepEqual(leftoversOf(lab.instance), [], 'nothing is left on the machine');
});

const TRAP = ['sh', '-c', 'trap "echo got; exit 3" TERM; echo up; while :; do sleep 0.05; done'];

/** Returns a list to which all later event actions of a container are added. */
function watched(id: string): string[] {
  const actions: string[] = [];
  lab.engine.modules.events.on((event: EngineEvent) => {
    if (event.id === id) actions.push(event.action);
  });
  return actions;
}

test("stop: sends the stop signal, keeps the process's exit code and emits events in order", async (t) => {
  const { containers } = lab.engine;
  const id = await lab.create({ Cmd: TRAP });
  const actions = watched(id);
  await containers.start(id);
  await lab.untilSaid(id, 'up');
  await containers.stop(id);
  t.is(containers.summary(id).state.ExitCode, 3);
  t.deepEqual(actions, ['start', 'kill', 'die', 'stop']);
  await t.throwsAsync(containers.stop(id), { code: 'NOT_MODIFIED' } as object);
});

test('stop: kills a process that ignores the signal after the grace period', async (t) => {
  const { containers } = lab.engine;
  const id = await lab.run({ Cmd: ['sh', '-c', 'trap "" TERM; echo up; sleep 1000'] });
  await lab.untilSaid(id, 'up');
  await containers.stop(id, { graceMs: 100 });
  t.is(containers.summary(id).state.ExitCode, 137);
});

test('kill: a signal other than the stop signal leaves the container running', async (t) => {
  const { containers } = lab.engine;
  const id = await lab.run({
    Cmd: ['sh', '-c', 'trap "echo usr" USR1; echo up; while :; do sleep 0.05; done'],
  });
  await lab.untilSaid(id, 'up');
  await containers.kill(id, 'USR1');
  await lab.untilSaid(id, 'usr');
  t.true(containers.summary(id).state.Running);
  await t.throwsAsync(containers.kill(id, 'NOSIG'), { message: 'invalid signal: NOSIG' });
});

test('kill: a signal for a reload leaves the restart policy in force, and SIGTERM does not', async (t) => {
  const { containers } = lab.engine;
  const script = 'trap "exit 1" HUP TERM; echo up; while :; do sleep 0.05; done';
  const [reloaded, stopped] = await Promise.all(
    ['HUP', 'TERM'].map(async (signal) => {
      const id = await lab.run({ Cmd: ['sh', '-c', script] }, { RestartPolicy: { Name: 'always' } });
      await lab.untilSaid(id, 'up');
      await containers.kill(id, signal);
      const container = containers.find(id);
      await container.waitUntil(
        () => container.run.restartCount > 0 || container.run.status === 'exited',
        timeLimit(),
      );
      return container.run.restartCount;
    }),
  );
  t.deepEqual({ reloaded, stopped }, { reloaded: 1, stopped: 0 });
});

test('restart: starts a new process in the same container', async (t) => {
  const { containers } = lab.engine;
  const id = await lab.run({ Cmd: TRAP });
  await lab.untilSaid(id, 'up');
  const before = containers.summary(id).state;
  await containers.restart(id, { graceMs: 5_000 });
  const after = containers.summary(id).state;
  t.true(after.Running);
  t.not(after.Pid, before.Pid);
  t.not(after.StartedAt, before.StartedAt);
});

test('pause: suspends the container until unpause; a paused container can be stopped', async (t) => {
  const { containers } = lab.engine;
  const id = await lab.run({ Cmd: TRAP });
  await lab.untilSaid(id, 'up');
  await containers.pause(id);
  t.is(containers.summary(id).state.Status, 'paused');
  await t.throwsAsync(containers.pause(id), { code: 'CONFLICT' } as object);
  await containers.unpause(id);
  await t.throwsAsync(containers.unpause(id), { message: /is not paused/ });
  await containers.pause(id);
  await containers.stop(id);
  t.is(containers.summary(id).state.ExitCode, 3);
});

test('restart policy on-failure: restarts up to MaximumRetryCount times', async (t) => {
  const { containers } = lab.engine;
  const policy = { Name: 'on-failure', MaximumRetryCount: 2 };
  const id = await lab.run({ Cmd: ['false'] }, { RestartPolicy: policy });
  const container = containers.find(id);
  await container.waitUntil(() => container.run.status === 'exited', timeLimit());
  t.is(container.run.restartCount, 2);
});

test('restart policy always: restarts an ended container, but not one that a user stopped', async (t) => {
  const { containers } = lab.engine;
  const id = await lab.run({ Cmd: ['sleep', '1000'] }, { RestartPolicy: { Name: 'always' } });
  const container = containers.find(id);
  process.kill(container.run.init?.pid as number, 'SIGKILL');
  await container.waitUntil(
    () => container.run.restartCount === 1 && container.run.status === 'running',
    timeLimit(),
  );
  await containers.stop(id, { graceMs: 0 });
  t.is(container.run.status, 'exited');
});

test('remove: refuses a running container; with force, removes it and its anonymous volumes', async (t) => {
  const { containers, modules } = lab.engine;
  const id = await lab.run({ Cmd: ['sleep', '1000'], Volumes: { '/own': {} } }, { Binds: ['named:/named'] });
  const own = containers.find(id).spec.mounts.find(({ anonymous }) => anonymous)?.name as string;
  await t.throwsAsync(containers.remove(id), {
    message: /container is running: stop the container before removing/,
  });
  await containers.remove(id, { force: true, volumes: true });
  t.throws(() => containers.find(id), { message: `No such container: ${id}` });
  t.throws(() => modules.volumes.find(own));
  t.notThrows(() => modules.volumes.find('named'));
});

test('auto-remove: waiting for the removal returns the exit code, and all files are deleted', async (t) => {
  const { containers, modules } = lab.engine;
  const id = await lab.create({ Cmd: ['sh', '-c', 'exit 7'] }, { AutoRemove: true });
  const removal = containers.wait(id, 'removed');
  await containers.start(id);
  t.is((await removal).exitCode, 7);
  t.throws(() => containers.find(id));
  t.false(existsSync(modules.runtime.bundle(id)));
  t.false(readdirSync(modules.runtime.exitFolder).includes(id));
});

test('auto-remove: a forced removal succeeds even if the container is removed automatically meanwhile', async (t) => {
  const { containers } = lab.engine;
  const id = await lab.run({ Cmd: ['sleep', '1000'] }, { AutoRemove: true });
  await t.notThrowsAsync(containers.remove(id, { force: true }));
  t.throws(() => containers.find(id));
});

test('memory: an out-of-memory kill emits an event at once, and the container continues', async (t) => {
  const { containers, modules } = lab.engine;
  const oomEvent = new Promise<string>((resolve) => {
    const stop = modules.events.on(({ action, id }) => {
      if (action !== 'oom') return;
      stop();
      resolve(id);
    });
  });
  const id = await lab.run({ Cmd: ['sh', '-c', 'tail /dev/zero; sleep 1000'] }, { Memory: 16 * 2 ** 20 });
  t.is(await oomEvent, id);
  t.like(containers.summary(id).state, { OOMKilled: true, Running: true });
  await containers.remove(id, { force: true });
});

test('health: a stopped container is unhealthy; a new start keeps the earlier results', async (t) => {
  const { containers } = lab.engine;
  const Healthcheck = { Test: ['CMD', 'true'], Interval: 50_000_000 };
  const id = await lab.run({ Cmd: ['sleep', '1000'], Healthcheck });
  const container = containers.find(id);
  await container.waitUntil(() => container.run.health?.Status === 'healthy', timeLimit());
  await containers.stop(id, { graceMs: 0 });
  t.is(containers.summary(id).state.Health?.Status, 'unhealthy');
  await containers.start(id);
  t.true((containers.summary(id).state.Health?.Log.length ?? 0) > 0);
  await containers.remove(id, { force: true });
});

test('kill: cancels a scheduled restart', async (t) => {
  const { containers } = lab.engine;
  const policy = { RestartPolicy: { Name: 'always' } };
  const id = await lab.run({ Cmd: ['false'] }, policy);
  const container = containers.find(id);
  await container.waitUntil(() => container.run.status === 'restarting', timeLimit());
  await containers.kill(id, '');
  t.is(container.run.status, 'exited');
  await containers.remove(id);
});

test('wait: not-running resolves at once for a stopped container, next-exit waits for its next run', async (t) => {
  const { containers } = lab.engine;
  const id = await lab.create({ Cmd: ['sh', '-c', 'exit 5'] });
  t.is((await containers.wait(id, 'not-running')).exitCode, 0);
  const next = containers.wait(id, 'next-exit');
  await containers.start(id);
  t.is((await next).exitCode, 5);
  await t.throwsAsync(containers.wait(id, 'next-exit', AbortSignal.abort(new Error('enough'))), {
    message: 'enough',
  });
});

test('rename: the container has the new name, and the old one is free', async (t) => {
  const { containers } = lab.engine;
  const id = await lab.create({ Cmd: ['true'] }, {}, 'before');
  await containers.rename(id, 'after');
  t.is(containers.find('after').id, id);
  t.throws(() => containers.find('before'));
  await lab.create({ Cmd: ['true'] }, {}, 'before');
  await t.throwsAsync(containers.rename(id, 'before'), { code: 'CONFLICT' } as object);
});

test('health: the status follows the exit codes of the check', async (t) => {
  const { containers, execs } = lab.engine;
  const told = 'until test -f /bad -o -f /ok; do sleep 0.02; done';
  const Healthcheck = {
    Test: ['CMD-SHELL', `${told}; test -f /ok || (echo bad; exit 1)`],
    Interval: 50_000_000,
    Retries: 2,
  };
  const id = await lab.run({ Cmd: ['sleep', '1000'], Healthcheck });
  const container = containers.find(id);
  t.is(container.run.health?.Status, 'starting');
  const signal = timeLimit();
  await execs.runToEnd(container, ['touch', '/bad'], 0, signal);
  await containers.waitUntilUnhealthy(id, signal);
  t.is(container.run.health?.Log.at(-1)?.Output, 'bad\n');
  await t.throwsAsync(containers.waitUntilHealthy(id, signal), { message: /unhealthy/ });
  await execs.runToEnd(container, ['touch', '/ok'], 0, signal);
  await container.waitUntil(() => container.run.health?.Status === 'healthy', signal);
  await containers.waitUntilHealthy(id, signal);
  t.is(container.run.health?.FailingStreak, 0);
});

test('health: a check that exceeds its timeout is killed and counts as a failure', async (t) => {
  const { containers } = lab.engine;
  const Healthcheck = {
    Test: ['CMD', 'sleep', '77'],
    Interval: 20_000_000,
    Timeout: 100_000_000,
    Retries: 1,
  };
  const id = await lab.run({ Cmd: ['sleep', '1000'], Healthcheck });
  await containers.waitUntilUnhealthy(id, timeLimit());
  t.regex(containers.find(id).run.health?.Log.at(-1)?.Output ?? '', /exceeded timeout \(100ms\)/);
});

/** Returns the command lines of a container's processes, with those that have ended and were not reaped. */
async function commandsIn(id: string): Promise<string[]> {
  const { containers, execs } = lab.engine;
  const { output } = await execs.runToEnd(containers.find(id), ['ps', '-o', 'args'], 4096, timeLimit());
  return output
    .trim()
    .split('\n')
    .slice(1)
    .filter((line) => line !== 'ps -o args');
}

test('health: a check that is aborted is killed with all its children, also those that left its session', async (t) => {
  const { containers, execs } = lab.engine;
  const id = await lab.run({ Cmd: ['sleep', '1000'] });
  const timeout = new AbortController();
  const script = 'echo waiting; (setsid sleep 71 >/dev/null 2>&1 &); sleep 72 | cat';
  const check = execs.runToEnd(containers.find(id), ['sh', '-c', script], 100, timeout.signal);
  await waitFor('the children of the check', async () => {
    const commands = await commandsIn(id);
    return ['sleep 71', 'sleep 72', 'cat'].every((command) => commands.includes(command));
  });
  timeout.abort();
  t.deepEqual(await check, { exitCode: 137, output: 'waiting\n' });
  t.deepEqual(
    (await commandsIn(id)).filter((line) => !line.startsWith('[')),
    ['sleep 1000'],
  );
});

test('health: a check ends before its children, they are killed unless they have a session of their own', async (t) => {
  const { containers, execs } = lab.engine;
  const id = await lab.run({ Cmd: ['sleep', '1000'] });
  await execs.start(execs.create(id, { cmd: ['sh', '-c', 'sleep 73 &'] }));
  const daemon = 'setsid sh -c "touch /up; exec sleep 74" >/dev/null 2>&1 &';
  const script = `${daemon} sleep 75 & sleep 76 >/dev/null 2>&1 & until test -f /up; do :; done`;
  t.is((await execs.runToEnd(containers.find(id), ['sh', '-c', script], 100, timeLimit())).exitCode, 0);
  const living = async () => (await commandsIn(id)).filter((line) => !line.startsWith('[')).sort();
  await waitFor(
    'the daemons',
    async () => (await living()).filter((line) => /^sleep 7[34]$/.test(line)).length === 2,
  );
  t.deepEqual(await living(), ['sleep 1000', 'sleep 73', 'sleep 74']);
});

test('named command: kills an earlier one that still runs, but no daemon that one has started', async (t) => {
  const { containers, execs } = lab.engine;
  const id = await lab.run({ Cmd: ['sleep', '1000'] });
  const run = (script: string) =>
    execs.runToEnd(containers.find(id), ['sh', '-c', script], 1000, timeLimit(), { name: 'dump' });
  const sleeps = async () => (await commandsIn(id)).filter((line) => /^sleep 7\d$/.test(line));
  const earlier = run('(setsid sleep 77 >/dev/null 2>&1 &); sleep 78 | cat');
  await waitFor('the children of the first command', async () => (await sleeps()).length === 2);
  t.notRegex((await run('ps -o args')).output, /sleep 78/);
  await earlier;
  t.deepEqual(await sleeps(), ['sleep 77']);
});

test('networks: a container joins the requested network and can be connected to others later', async (t) => {
  const { containers, membership, modules } = lab.engine;
  const request = { internal: false, attachable: false, options: {}, labels: {}, driver: 'bridge' };
  const first = await modules.networks.create({ ...request, name: 'first', subnet: '10.200.1.0/24' });
  const second = await modules.networks.create({ ...request, name: 'second' });
  const id = await lab.run({ Cmd: ['sleep', '1000'] }, { NetworkMode: 'first' });
  t.is(membership.members(first.id).length, 1);
  await membership.connect(second, id, { Aliases: ['more'] });
  t.is(membership.members(second.id)[0]?.container.id, id);
  await t.throwsAsync(
    modules.networks.remove('second', ({ id: network }) => membership.members(network).length > 0),
    { message: /has active endpoints/ },
  );
  await membership.disconnect(second, id);
  await t.throwsAsync(membership.disconnect(second, id), {
    message: /is not connected to network second/,
  });
  await containers.remove(id, { force: true });
  t.false(existsSync(join(lab.folder, 'ns', id)));
});
