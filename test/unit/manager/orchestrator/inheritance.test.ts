import test from 'ava';
import { lostWrites, whyNotAdopted } from '#manager/control/preparation/container-data.ts';
import { inheritedFilesOf } from '#manager/dispatcher/plan/predecessor.ts';
import { writtenFileWarnings } from '#manager/orchestrator/inherited-pins.ts';
import { derivedVolumeName } from '#manager/orchestrator/volumes/derived.ts';
import { rowOf } from '#manager/orchestrator/volumes/records.ts';
import type { Predecessor } from '#proto/types/assignments.ts';
import type { ServiceId, TaskId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import type { ContainerSpec, ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { SimulatedCluster } from '../leader/simulated-cluster.ts';

const FILE = {
  ...{ id: 'users', name: 'users', target: { name: '/users.json', uid: '0', gid: '0', mode: 0o644 } },
  origin: { uid: 0, gid: 0, mode: 0o644, writable: true },
} as NonNullable<ContainerSpec['configs']>[number];

/** One replica on node `b`. The scheduler would choose `a`, which has joined later. */
class Replica {
  readonly sim = new SimulatedCluster();
  readonly id: ServiceId;
  readonly #predecessors = new Map<TaskId, Predecessor | undefined>();

  constructor(lifecycle: 'compose' | 'swarm', container: Partial<ContainerSpec> = {}) {
    const { sim } = this;
    sim.outcome = (task, { container: { image } }, step) => {
      if (step === 'start') this.#predecessors.set(task.id, inheritedFilesOf(sim.view, task).predecessor);
      return image === `fails:${step}` ? 'fails' : 'works';
    };
    sim.node('b');
    sim.service('neighbour');
    const task = { container: { image: 'app:1', ...container }, restart: { condition: 'any' } } as const;
    this.id = sim.service('app', { labels: { 'shoal.lifecycle': lifecycle }, task });
    sim.settle();
    sim.node('a');
  }

  get task(): Task {
    return this.sim.running(this.id)[0] as Task;
  }

  get spec(): ServiceSpec {
    return this.sim.get(this.id).spec;
  }

  /** Returns the node of the running task after a change, and what it was told of the task that ran before. */
  after(change: (task: Task) => void): object {
    const before = this.task;
    change(before);
    this.sim.advance(60_000);
    const { taskId, ...told } = this.#predecessors.get(this.task.id) ?? {};
    return { node: this.task.nodeId, ...(taskId === before.id && told) };
  }

  readonly crash = (task: Task): void => this.sim.report(task, { state: TaskState.Failed });

  write(): void {
    this.sim.report(this.task, { state: TaskState.Running, hasWrittenFiles: true });
  }

  force(isRestart: boolean): void {
    const { id, spec } = this;
    const task = { ...spec.task, forceUpdate: (spec.task.forceUpdate ?? 0) + 1 };
    this.sim.commit([
      { kind: 'putService', service: { id, spec: { ...spec, task } } },
      { kind: 'annotateSpec', serviceId: id, isRestart },
    ]);
  }
}

const KEPT = { node: 'b', isRestart: true };

test('a crash and a restart keep the node and the layer; --force and an update do not', (t) => {
  const app = new Replica('compose');
  t.deepEqual(app.after(app.crash), KEPT);
  t.deepEqual(
    app.after(() => app.force(true)),
    KEPT,
  );
  t.deepEqual(app.after(app.crash), KEPT);
  t.deepEqual(
    app.after(() => app.force(false)),
    { node: 'a' },
  );
  t.deepEqual(
    app.after(() => app.sim.image(app.id, 'app:2')),
    { node: 'a' },
  );
});

test("a service of Docker's own commands gets a fresh container on the best node", (t) => {
  const app = new Replica('swarm');
  t.deepEqual(app.after(app.crash), { node: 'a' });
});

test('the task with the files outlives a stop and a history of 0, until its successor runs', (t) => {
  const app = new Replica('compose');
  const { sim, id: serviceId } = app;
  const { cluster } = sim.view;
  if (cluster)
    sim.commit([
      { kind: 'putCluster', cluster: { ...cluster, spec: { ...cluster.spec, taskHistoryPerSlot: 0 } } },
    ]);
  t.deepEqual(app.after(app.crash), KEPT);
  const stopAndStart = (): void => {
    sim.commit([{ kind: 'setStopped', serviceId, on: true }]);
    sim.advance(60_000);
    sim.commit([{ kind: 'setStopped', serviceId, on: false }]);
  };
  t.deepEqual(app.after(stopAndStart), KEPT);
  t.is(sim.tasks(serviceId).length, 1);
});

test('a task that has outlived a failed update passes its layer on', (t) => {
  const app = new Replica('compose');
  const { sim, id, spec } = app;
  const update = { order: 'start-first', failureAction: 'rollback' } as const;
  sim.service('app', { update, rollback: update });
  sim.image(id, 'fails:start');
  sim.advance(60_000);
  t.deepEqual(app.spec.task, spec.task);
  t.deepEqual(app.after(app.crash), KEPT);
});

test('a replica with an unchanged bound file leaves a drained node', (t) => {
  const app = new Replica('compose', { configs: [FILE] });
  t.like(
    app.after(() => app.sim.node('b', { availability: 'drain' })),
    { node: 'a' },
  );
  t.deepEqual(lostWrites(app.sim.view, app.sim.get(app.id)), []);
});

test('a replica that has changed a bound file stays on its node, and waits for it', (t) => {
  const app = new Replica('compose', { configs: [FILE] });
  const { sim, id, task } = app;
  app.write();
  sim.node('b', { availability: 'drain' });
  t.regex(writtenFileWarnings(sim.view, sim.node('b')).join(), /service app cannot leave b/);
  sim.advance(60_000);
  t.is(app.task.id, task.id);
  sim.nodeState('b', 'down');
  sim.advance(25 * 3_600_000);
  t.regex(
    sim.tasks(id).find(({ nodeId }) => !nodeId)?.status.error ?? '',
    /bound files, which are on b, which is down/,
  );
  sim.nodeState('b', 'ready');
  sim.node('b', { availability: 'active' });
  sim.advance(60_000);
  app.write();
  t.deepEqual(
    app.after(() => sim.image(id, 'app:2')),
    { node: 'b', writtenFilesOn: 'b' },
  );
});

test('a change that would discard a written file is found', (t) => {
  const app = new Replica('compose', { configs: [FILE] });
  app.write();
  const { sim, spec } = app;
  const lost = (change: Partial<ServiceSpec>): string =>
    lostWrites(sim.view, sim.get(app.id), { ...spec, ...change }).join();
  t.is(lost({ task: { container: { ...spec.task.container, image: 'app:2' } } }), '');
  t.regex(lost({ task: { container: { image: 'app:1' } } }), /no longer a writable copy/);
  t.regex(lost({ mode: { kind: 'replicated', replicas: 0 } }), /replica is removed/);
  t.regex(lost({ task: { ...spec.task, placement: { constraints: ['node.hostname==a'] } } }), /excludes b/);
});

function withNamedVolume(spec: ServiceSpec, image = 'app:1'): ServiceSpec {
  const mounts = [{ type: 'volume', source: derivedVolumeName(spec, '/data'), target: '/data' }] as const;
  return { ...spec, task: { ...spec.task, container: { image, mounts } } };
}

test('the name of an anonymous volume keeps the replica with its data, also in a rollback', (t) => {
  const app = new Replica('swarm');
  const { sim, spec } = app;
  const named = withNamedVolume(spec);
  const elsewhere = { ...named, task: { ...named.task, placement: { constraints: ['node.hostname==a'] } } };
  t.is(whyNotAdopted(sim.view, sim.get(app.id), named, '/data'), undefined);
  t.is(whyNotAdopted(sim.view, sim.get(app.id), elsewhere, '/data'), 'the new placement excludes b');
  sim.invariant = (view) => t.falsy([...view.volumes.all()][0]?.firstStart?.wasEmpty);
  t.deepEqual(
    app.after(() => sim.service('app', named)),
    { node: 'b', volumePaths: ['/data'] },
  );
  t.deepEqual(
    app.after(() => sim.service('app', spec)),
    { node: 'b', volumePaths: ['/data'] },
  );
});

test('a rollback keeps an anonymous volume whose task was stopped for a successor that never started', (t) => {
  const app = new Replica('swarm');
  const { sim, spec } = app;
  const change = (task: Task): void => {
    sim.service('app', withNamedVolume(spec, 'fails:prepare'));
    sim.settle();
    sim.report(task, { state: TaskState.Shutdown });
    sim.service('app', spec);
  };
  t.deepEqual(app.after(change), { node: 'b', volumePaths: ['/data'] });
});

test('a task whose volume was reset gets a fresh container', (t) => {
  const app = new Replica('compose', { mounts: [{ type: 'volume', source: 'data', target: '/data' }] });
  const { sim } = app;
  const crashAfter =
    (kind: 'backup' | 'reset') =>
    (task: Task): void => {
      const times = { startedAtMs: sim.nowMs, endedAtMs: sim.nowMs };
      const outcomes = [{ id: 1, kind, failures: 0, nodeId: sim.node('b'), ...times }];
      for (const { data, ...row } of [...sim.view.volumes.all()].map(rowOf)) {
        const volume = { ...row, outcomes, ...(data && { data: { ...data, state: 'ready' as const } }) };
        sim.commit([{ kind: 'putVolume', volume }]);
      }
      app.crash(task);
    };
  t.deepEqual(app.after(crashAfter('backup')), KEPT);
  t.deepEqual(app.after(crashAfter('reset')), { node: 'b' });
});
