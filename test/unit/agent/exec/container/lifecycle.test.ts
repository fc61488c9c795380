import { EventEmitter } from 'node:events';
import test from 'ava';
import { ContainerController } from '#agent/exec/container/container-controller.ts';
import { OpenPorts } from '#agent/exec/container/open-ports.ts';
import type { TaskLifecycle } from '#proto/types/lifecycle.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const MINUTE_MS = 60_000;
const WRITER = { unhealthyMsMax: 5 * MINUTE_MS };

/** The running container of a task that publishes port 80. */
class Lab implements Disposable {
  readonly clock = new VirtualClock();
  readonly state = { Status: 'running', Running: true, ExitCode: 0, Health: { Status: 'healthy', Log: [] } };
  readonly exit = Promise.withResolvers<object>();
  readonly controller: ContainerController;
  readonly sidecars: EventEmitter;
  readonly #ended = new AbortController();
  listens = true;
  imagePorts = [80];
  isInEntrypoint = true;
  isBusy = false;
  outcome: unknown;

  constructor(lifecycle: TaskLifecycle | undefined, host?: Lab) {
    this.sidecars = host?.sidecars ?? new EventEmitter();
    const summary = () => ({ id: 'c1', ports: [], state: this.state });
    const revision = { task: { container: {} }, ports: [{ protocol: 'tcp', targetPort: 80 }] };
    const containers = {
      summary,
      withLabel: () => [summary()],
      counters: () => ({ cpuNs: this.isBusy ? this.clock.monotonicMs() * 1e5 : 0 }),
      imagePorts: async () => this.imagePorts,
      hasListener: async () => this.listens,
      isInEntrypoint: () => this.isInEntrypoint,
      wait: () => this.exit.promise,
      markNotReplaced: () => undefined,
      waitUntilHealthy: async () => undefined,
      waitUntilUnhealthy: async () => undefined,
      stop: async () => Object.assign(this.state, { Running: false }),
    };
    const network = {
      listens: () => this.listens,
      reachListeners: async () => true,
      forgetFlows: async () => undefined,
    };
    const modules = {
      clock: this.clock,
      containers,
      network,
      portWaits: { listening: async () => undefined },
      sidecars: this.sidecars,
    };
    const task = { id: 't', ...(host && { joinedTaskId: 'host' }) };
    this.controller = new ContainerController({ task, revision } as never, modules as never);
    this.controller.setLifecycle(lifecycle);
  }

  begin(step: 'start' | 'wait'): void {
    this.controller[step](this.#ended.signal).then(
      (result) => Object.assign(this, { outcome: result ?? 'ready' }),
      (error: Error) => Object.assign(this, { outcome: error.message }),
    );
  }

  async stay(health: string, minutes: number): Promise<void> {
    this.state.Health.Status = health;
    await this.clock.advance(minutes * MINUTE_MS);
  }

  [Symbol.dispose](): void {
    this.#ended.abort();
  }
}

test('lifecycle: a first start outlasts its health check and its ports, and is ready afterwards', async (t) => {
  using lab = new Lab({ unhealthyMsMax: 0, isFirstStart: true, requiredPorts: ['80/tcp'] });
  lab.listens = false;
  lab.begin('start');
  await lab.stay('unhealthy', 6);
  t.is(lab.controller.info().fault, 'unhealthy');
  await lab.stay('healthy', 3);
  t.is(lab.outcome, undefined);
  lab.listens = true;
  await lab.stay('healthy', 1);
  t.like(lab, { outcome: 'ready', state: { Running: true } });
  t.like(lab.controller.info(), { fault: undefined, openPorts: ['80/tcp'] });
});

for (const lifecycle of [{ isFirstStart: true }, { isNewVersion: true }])
  for (const end of [{ listens: true }, { isInEntrypoint: false }])
    test(`lifecycle: under ${Object.keys(lifecycle)}, a healthy database imports until ${JSON.stringify(end)}`, async (t) => {
      using lab = Object.assign(new Lab(lifecycle), { imagePorts: [5432], listens: false });
      lab.begin('start');
      await lab.stay('healthy', 0.5);
      t.is(lab.outcome, undefined);
      Object.assign(lab, end);
      await lab.stay('healthy', 0.05);
      t.is(lab.outcome, 'ready');
    });

test('lifecycle: the entrypoint script of a worker does not delay its first start', async (t) => {
  using lab = Object.assign(new Lab({ isFirstStart: true }), { listens: false });
  lab.begin('start');
  await lab.stay('healthy', 0.001);
  t.is(lab.outcome, 'ready');
});

for (const step of ['start', 'wait'] as const)
  test(`lifecycle: in ${step}, an unhealthy writer is stopped at its limit`, async (t) => {
    using lab = new Lab(WRITER);
    lab.begin(step);
    await lab.stay('unhealthy', 4.9);
    t.true(lab.state.Running);
    await lab.stay('unhealthy', 0.2);
    t.false(lab.state.Running);
    t.regex(JSON.stringify(lab.outcome), /unhealthy container/);
  });

test('lifecycle: a recovery resets the limit, and a new limit applies at once', async (t) => {
  using lab = new Lab(WRITER);
  lab.begin('wait');
  await lab.stay('unhealthy', 4);
  await lab.stay('healthy', 0.1);
  t.is(lab.controller.info().fault, undefined);
  await lab.stay('unhealthy', 4);
  t.true(lab.state.Running);
  lab.controller.setLifecycle(undefined);
  await lab.stay('unhealthy', 0.1);
  t.false(lab.state.Running);
});

test('lifecycle: a task without a required port fails after an idle minute, and not while it is busy', async (t) => {
  using lab = Object.assign(new Lab({ requiredPorts: ['80/tcp'] }), { listens: false, isBusy: true });
  lab.begin('start');
  await lab.stay('healthy', 3);
  t.is(lab.outcome, undefined);
  lab.isBusy = false;
  await lab.stay('healthy', 1.1);
  t.regex(
    String(lab.outcome),
    /^nothing listens on port 80\/tcp, although the version before accepted connections/,
  );
  t.false(lab.state.Running);
});

test("lifecycle: a sidecar waits for its host's port while another sidecar of that host is busy", async (t) => {
  const outcomeBeside = async (joinedNetwork: string) => {
    const clock = new VirtualClock();
    const own = { id: 'own', joinedNetwork: 'container:host', state: { Running: true } };
    const containers = {
      summary: () => own,
      withLabel: () => [own, { id: 'busy', joinedNetwork }],
      counters: (id: string) => ({ cpuNs: id === 'busy' ? clock.monotonicMs() * 1e5 : 0 }),
    };
    const network = { listens: () => clock.monotonicMs() > startMs + 3 * MINUTE_MS };
    const startMs = clock.monotonicMs();
    const ports = new OpenPorts({} as never, { clock, containers, network } as never);
    const outcome = ports.require('own', ['81/tcp'], () => undefined, new AbortController().signal);
    await clock.advance(4 * MINUTE_MS);
    return await outcome;
  };
  t.is(await outcomeBeside('container:host'), undefined);
  t.regex(String(await outcomeBeside('container:other')), /^nothing listens on port 81\/tcp/);
});

test('lifecycle: a running task that gets its rules late reports a port that it opens late', async (t) => {
  using lab = Object.assign(new Lab(undefined), { listens: false });
  lab.begin('wait');
  lab.controller.setLifecycle(WRITER);
  await lab.stay('healthy', 1);
  t.deepEqual(lab.controller.info().openPorts, []);
  lab.listens = true;
  await lab.stay('healthy', 1);
  t.deepEqual(lab.controller.info().openPorts, ['80/tcp']);
});

for (const step of ['start', 'wait'] as const)
  test(`lifecycle: a port that closes with a sidecar in ${step} is no longer reported, until it opens again`, async (t) => {
    using host = new Lab(WRITER);
    using sidecar = new Lab(WRITER, host);
    host.begin('wait');
    sidecar.begin(step);
    await host.stay('healthy', 60);
    t.deepEqual(host.controller.info().openPorts, ['80/tcp']);
    host.listens = false;
    sidecar.exit.resolve({ exitCode: 0 });
    await host.stay('healthy', 0.01);
    t.deepEqual(host.controller.info().openPorts, []);
    host.listens = true;
    await host.stay('healthy', 0.1);
    t.deepEqual(host.controller.info().openPorts, ['80/tcp']);
  });

test('lifecycle: a task that runs once is not done if its container was stopped', async (t) => {
  using lab = new Lab({ runsOnce: true });
  lab.begin('wait');
  lab.exit.resolve({ exitCode: 0, wasStopped: true });
  await lab.stay('healthy', 0.1);
  t.deepEqual(lab.outcome, { code: 0, error: 'its container was stopped' });
});
