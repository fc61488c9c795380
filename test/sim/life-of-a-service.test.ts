import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import type { ContainerState } from '#agent/core/containers/container-types.ts';
import type { ContainerSummary } from '#agent/core/engine.ts';
import {
  ContainerExecutor,
  type ContainerExecutorModules,
} from '#agent/exec/container/container-executor.ts';
import { Worker } from '#agent/worker/worker.ts';
import { handlersOf } from '#manager/api/handlers.ts';
import type { ManagerApiModules } from '#manager/api/manager.ts';
import { serviceRoutes } from '#manager/api/services.ts';
import { RECONCILE_OPTS } from '#manager/deployments/controllers.ts';
import { openControl } from '#manager/features/control.ts';
import { LeaderLoop } from '#manager/leader/loop.ts';
import type { Controller } from '#manager/orchestrator/controller.ts';
import type { Store } from '#manager/store/view.ts';
import { systemClock } from '#proto/base/clock.ts';
import { nullLog } from '#proto/base/log.ts';
import { nullMetrics } from '#proto/base/metrics.ts';
import { systemRandom } from '#proto/base/random.ts';
import { rootsOnlyIdentity } from '#proto/rpc/identity.ts';
import type { NodeAssignments } from '#proto/types/assignments.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { DESCRIPTION } from '#test/support/agent-tasks.ts';
import { openTestStore } from '#test/support/local-log.ts';
import { openTestCluster, type TestAgent, type TestCluster, until } from '#test/support/managers.ts';
import { callRoutes } from '#test/support/routes.ts';
import { callingFile, calls, REPO, record, watched, withMembers } from '#test/support/sim/record-calls.ts';

/*
 * Creates a service in one process, with a fake container core. Where one part of Shoal calls another, the test records
 * which source file makes the call, and compares the list with the one in ARCHITECTURE.md.
 */

const FILES_MAX = 12;
const LINES_MAX = 2_500;

const shared = { clock: systemClock, random: systemRandom, log: nullLog };

/** Returns the store with updates recorded, and reads of single tasks. */
function watchedStore<T extends Store>(store: T): T {
  const view: Store['view'] = () => {
    const current = store.view();
    return withMembers(current, { tasks: watched('store.tasks', current.tasks, ['get']) });
  };
  return withMembers(watched<Store>('store', store, ['update']), { view }) as T;
}

/** Returns the controller in a form that records its planned changes of tasks, and the file that compares nodes. */
function watchedController(controller: Controller): Controller {
  const plan: Controller['plan'] = (draft, { nowMs, scope, usage, ...context }) => {
    const readers = { context: '', nodes: '' };
    const read = <T>(name: keyof typeof readers, value: T): T => {
      readers[name] ||= callingFile();
      return value;
    };
    const nodes = withMembers(usage.nodes, { of: (id: NodeId) => read('nodes', usage.nodes.of(id)) });
    const result = controller.plan(draft, {
      ...context,
      get nowMs() {
        return read('context', nowMs);
      },
      get scope() {
        return read('context', scope);
      },
      usage: withMembers(usage, { nodes }),
    });
    for (const change of result.changes) {
      if (change.kind !== 'createTask' && !('taskId' in change)) continue;
      record(readers.context, `plan ${change.kind}`);
      if (readers.nodes !== '') record(readers.nodes, 'compare nodes');
    }
    return result;
  };
  return { ...controller, plan };
}

/** Runs the leader's controllers until the result is disposed of. */
function startLeader(store: Store): AsyncDisposable {
  const controllers = RECONCILE_OPTS.controllers.map(watchedController);
  const stop = new AbortController();
  const modules = { ...shared, store, inputs: [], metrics: nullMetrics };
  const running = new LeaderLoop({ ...RECONCILE_OPTS, controllers }, modules).run(stop.signal);
  return {
    async [Symbol.asyncDispose]() {
      stop.abort();
      await running;
    },
  };
}

/** Returns a worker whose containers start at once and run for ever. */
function openWorker(report: TestAgent['session']['report']): Worker {
  const created: Pick<ContainerSummary, 'id' | 'ports' | 'state'>[] = [];
  const become = (state: Partial<ContainerState>): void =>
    void created.splice(0, 1, {
      id: 'container',
      ports: [],
      state: { ExitCode: 0, ...state } as ContainerState,
    });
  const untilAborted = (signal: AbortSignal): Promise<never> =>
    new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
  const containers = {
    withLabel: () => created,
    create: async () => become({ Status: 'created' }),
    markNotReplaced: () => undefined,
    setReach: async () => undefined,
    start: async () => become({ Status: 'running', Running: true, Pid: 1 }),
    summary: () => created[0],
    waitUntilHealthy: async () => undefined,
    waitUntilUnhealthy: (_id: string, signal: AbortSignal) => untilAborted(signal),
    wait: (_id: string, _condition: string, signal: AbortSignal) => untilAborted(signal),
  };
  const executor = new ContainerExecutor({
    clock: systemClock,
    containers: watched('containers', containers, ['create', 'start']),
    images: watched('images', { ensure: async () => undefined }, ['ensure']),
    instances: { removeUnused: async () => undefined },
    describe: async () => DESCRIPTION,
  } as unknown as ContainerExecutorModules);
  const controller: ContainerExecutor['controller'] = (context) =>
    watched('controller', executor.controller(context), ['prepare', 'start', 'wait']);
  const records = {
    all: () => [],
    put: () => undefined,
    delete: () => undefined,
    committed: async () => undefined,
  };
  return new Worker({
    ...shared,
    hostname: 'agent',
    executor: withMembers(executor, { controller }),
    records: watched('records', records, ['put']),
    report,
  });
}

/** Sends `POST /services/create` to the API of the leader. Returns the status of the reply. */
async function createService({ at }: TestCluster): Promise<number> {
  const { store } = at;
  const modules = {
    ...shared,
    store,
    identity: rootsOnlyIdentity(''),
    consensus: at.log,
    membership: at.log,
    images: { resolve: () => Promise.reject() },
  };
  const control = openControl({ pinImages: false }, modules);
  const watchedFor: typeof control.for = (requester) => {
    const own = control.for(requester);
    return withMembers(own, { services: watched('control.services', own.services, ['create']) });
  };
  const api = { store, consensus: at.log, control: { for: watchedFor } } as unknown as ManagerApiModules;
  const routes = serviceRoutes(handlersOf({ ...shared, manager: () => api }), shared);
  const template = { ContainerSpec: { Image: 'web:1' }, Placement: { Constraints: ['node.role==worker'] } };
  const body = Buffer.from(JSON.stringify({ Name: 'web', TaskTemplate: template }));
  const headers = { 'content-type': 'application/json', 'content-length': `${body.length}` };
  const call = { method: 'POST', target: '/services/create', headers, body };
  return (await callRoutes(routes, call, new AbortController().signal)).status;
}

/** Returns the block under the heading "The way of a service". */
function documentedSteps(): string {
  const page = readFileSync(join(REPO, 'ARCHITECTURE.md'), 'utf8');
  return /\n## The way of a service\n[^#]*?```\n(.*?)```/s.exec(page)?.[1] ?? '';
}

test('life of a service: ARCHITECTURE.md lists the calls that lead to a running task', async (t) => {
  const opened = openTestStore();
  const at = { ...opened, store: watchedStore(opened.store) };
  await using cluster = await openTestCluster({ managers: 1, periodMs: 1_000, at });
  await using worker = openWorker((...status) => agent.session.report(...status));
  const recorded = watched('worker', worker, ['assign']);
  const assign = (assigned: NodeAssignments): void =>
    (assigned.tasks.size > 0 ? recorded : worker).assign(assigned);
  const agent = await cluster.join({ worker: { assign, statuses: () => worker.statuses() } });
  const view = () => opened.store.view();
  await until('the node is ready', () => view().nodes.get(agent.nodeId)?.status.state === 'ready');
  await using _leader = startLeader(opened.store);
  calls.clear();
  t.is(await createService(cluster), 201);
  await until('the task runs', () => [...view().tasks.all()][0]?.status.state === TaskState.Running);

  const width = Math.max(...[...calls.keys()].map((file) => file.length));
  const steps = [...calls]
    .map(([file, names]) => `${file.padEnd(width)}  ${[...names].join(', ')}\n`)
    .join('');
  t.is(
    documentedSteps(),
    steps,
    `Replace the block under "The way of a service" in ARCHITECTURE.md with:\n${steps}`,
  );
  const text = [...calls.keys()].map((file) => readFileSync(join(REPO, file), 'utf8')).join('');
  const lines = text.split('\n').length - 1;
  t.true(calls.size <= FILES_MAX, `a reader needs ${calls.size} files, more than ${FILES_MAX}`);
  t.true(lines <= LINES_MAX, `a reader needs ${lines} lines, more than ${LINES_MAX}`);
});
