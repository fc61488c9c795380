import test from 'ava';
import type { ContainerSummary } from '#agent/core/engine.ts';
import { ContainerRoutes } from '#agent/exec/container/container-routes.ts';
import type { TaskContext, TaskController } from '#agent/exec/executor.ts';
import { TaskManager } from '#agent/worker/task-manager.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { nullLog } from '#proto/base/log.ts';
import type { AssignedTask } from '#proto/types/assignments.ts';
import type { TaskStatus } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const CONTAINER = { id: 'c1', state: { Running: true, Pid: 7 } } as ContainerSummary;
const NEVER = new AbortController().signal;
const port = (number: number) => [{ route: '', port: number }];

/** A running container whose image exposes these ports. */
class Lab {
  readonly clock = new VirtualClock();
  readonly routes: ContainerRoutes;
  readonly explained = new Set<string>();
  listening: readonly number[] = [];
  /** The ports with a connection of HAProxy. */
  connected: readonly number[] = [];
  admitFailure: Error | undefined;

  constructor(imagePorts: readonly number[], driver = 'overlay') {
    const context = { task: { serviceId: 's1' }, networks: [{ driver }] } as unknown as TaskContext;
    this.routes = new ContainerRoutes(context, {
      clock: this.clock,
      container: () => CONTAINER,
      containers: {
        imagePorts: () => Promise.resolve(imagePorts),
        admitRoutes: () => (this.admitFailure ? Promise.reject(this.admitFailure) : Promise.resolve()),
      },
      network: {
        reachListeners: async () => true,
        whyUnreachable: (_id, _pid, ports) =>
          ports.find((each) => !this.listening.includes(each))?.toString(),
        routeConnections: (_id, _pid, ports) => ({
          open: ports.filter((each) => this.connected.includes(each)).length,
          unread: 0,
        }),
      },
    });
    this.routes.set(port(0));
  }

  /** Returns the whole seconds that the work takes on the virtual clock, and its result. */
  async timed<T>(work: Promise<T>): Promise<[number, T]> {
    const startMs = this.clock.monotonicMs();
    const result = work.then((value): [number, T] => [
      Math.floor((this.clock.monotonicMs() - startMs) / 1_000),
      value,
    ]);
    await this.clock.advance(LIMITS.routeListenWaitMsMax + 1_000);
    return await result;
  }

  start() {
    return this.timed(this.routes.listening((reason) => this.explained.add(reason), NEVER));
  }

  drain(drainMs?: number) {
    return this.timed(this.routes.drained(CONTAINER, () => drainMs, NEVER));
  }
}

test("start: waits until the program listens on the image's port, also if it is idle for long", async (t) => {
  const lab = new Lab([3000]);
  lab.clock.timer(90_000, () => (lab.listening = [3000]));
  t.deepEqual(await lab.start(), [90, undefined]);
  t.deepEqual([[...lab.explained], lab.routes.info()], [['3000'], { imagePorts: [3000] }]);
});

test('start: a corrected label ends the wait; otherwise it ends with the reason', async (t) => {
  const lab = new Lab([80]);
  lab.listening = [8080];
  t.deepEqual(await lab.start(), [300, '80']);
  lab.clock.timer(5_000, () => lab.routes.set(port(8080)));
  t.deepEqual(await lab.start(), [5, undefined]);
});

test('prepare: a task without a port or without a network is refused', async (t) => {
  await t.throwsAsync(new Lab([3000, 9090]).routes.check('c1'), {
    message: /several TCP ports .* shoal\.http\.port/,
  });
  await t.throwsAsync(new Lab([80], 'null').routes.check('c1'), { message: /network 'none'/ });
  await t.notThrowsAsync(new Lab([80, 443]).routes.check('c1'));
});

test("drain: ends with HAProxy's last connection, and at the latest after the drain time", async (t) => {
  const lab = new Lab([80]);
  t.deepEqual(await lab.drain(), [0, undefined]);
  lab.connected = [80];
  t.deepEqual(await lab.drain(), [30, undefined]);
  t.deepEqual(await lab.drain(2_000), [2, undefined]);
  lab.routes.set(undefined);
  lab.clock.timer(12_000, () => (lab.connected = []));
  t.deepEqual(await lab.drain(), [12, undefined], 'also after the route was removed');
});

test('a running task reports its first route, and why that cannot reach it, and keeps running', async (t) => {
  const lab = new Lab([]);
  const controller = {
    routes: lab.routes,
    wait: () => new Promise(() => undefined),
    phase: () => 'running',
    info: () => lab.routes.info(),
  } as unknown as TaskController;
  const task = { id: 't1', desired: TaskState.Running } as AssignedTask;
  const running = { state: TaskState.Running, atMs: 1, message: 'started' };
  const saved: TaskStatus[] = [];
  const modules = {
    clock: lab.clock,
    log: nullLog,
    controller,
    saved: (one: TaskStatus) => void saved.push(one),
    committed: async () => undefined,
  };
  const manager = new TaskManager(task, running, modules);
  manager.start();
  lab.admitFailure = new Error('no addresses');
  manager.update({ ...task, routePorts: port(0) });
  await lab.clock.advance(12_000);
  lab.admitFailure = undefined;
  await lab.clock.advance(12_000);
  manager.update({ ...task, routePorts: port(80) });
  await lab.clock.advance(12_000);
  t.regex(saved[0]?.error ?? '', /cannot reach the task: no addresses/);
  t.regex(saved[1]?.error ?? '', /exposes no TCP port/);
  t.deepEqual(saved.slice(2), [{ ...running, imagePorts: [] }]);
});
