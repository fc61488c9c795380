import test from 'ava';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { statusView } from '#manager/observe/status/view.ts';
import { scopedView } from '#manager/projects/scoped-view.ts';
import type { OomKill, Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { callerOf } from '#test/support/routes.ts';
import { deployed, JOB, type SimulatedStack, spec } from '../../deployments/plan/simulated-stack.ts';

const HOUR_MS = 3_600_000;
const LIMIT = { limitBytes: 64 * 1024 ** 2 };
const LIMITED = { task: { resources: { limits: { memoryBytes: LIMIT.limitBytes } } } };
const KILLED = {
  state: TaskState.Failed,
  fault: 'out-of-memory',
  error: 'killed',
  container: { id: 'c', exitCode: 137 },
} as const;

function problems({ view, nowMs }: SimulatedStack) {
  return findProblems({ view, nowMs });
}

function summaries(sim: SimulatedStack): string[] {
  return problems(sim).map(({ summary }) => summary);
}

function taskOf(sim: SimulatedStack, name: string): Task {
  return sim.running(sim.idOf(name))[0] as Task;
}

/** Kills the task of `db`, and lets its successor start. Without `oomKill`, reports like release 0.5.0. */
function kill(sim: SimulatedStack, oomKill?: Partial<OomKill>): Task {
  const task = taskOf(sim, 'db');
  sim.report(task, { ...KILLED, ...(oomKill && { oomKill: { atMs: sim.nowMs, count: 1, ...oomKill } }) });
  sim.advance(60_000);
  return task;
}

test('out of memory: one kill at the limit is a warning for a day, while the service runs again', (t) => {
  const sim = deployed(spec('db:1', LIMITED));
  const { nodeId } = kill(sim, LIMIT);
  t.deepEqual(summaries(sim), [
    'service shop_db ran out of memory: it reached its own limit of 64MiB of memory',
  ]);
  t.regex(
    problems(sim)[0]?.cause ?? '',
    RegExp(`^the kernel killed task shop_db.1 on ${nodeId} at .*; raise`),
  );
  t.like(statusView(sim.view, problems(sim)), { Level: 'warning', Services: [{ Health: 'running' }] });
  sim.advance(23 * HOUR_MS);
  t.is(problems(sim).length, 1);
  sim.advance(HOUR_MS);
  t.deepEqual(problems(sim), []);
});

test('out of memory: a kill at the limit ends with the next change of the tasks', (t) => {
  const sim = deployed(spec('db:1', LIMITED));
  kill(sim, LIMIT);
  sim.deploy([spec('db:1')]);
  t.deepEqual(problems(sim), []);
});

test('out of memory: a full node is named although the task has a limit, for an hour and beyond a deployment', (t) => {
  const sim = deployed(spec('db:1', LIMITED));
  const { nodeId } = kill(sim, {});
  sim.deploy([spec('db:2', LIMITED)]);
  t.deepEqual(summaries(sim), [`service shop_db ran out of memory: node ${nodeId} was full`]);
  sim.advance(HOUR_MS);
  t.deepEqual(problems(sim), []);
});

test('out of memory: kills in a task that keeps running show, and a node clock that is ahead does not prolong that', (t) => {
  const sim = deployed(spec('db:1'));
  const task = taskOf(sim, 'db');
  sim.report(task, { state: TaskState.Running, oomKill: { atMs: sim.nowMs + 9 * HOUR_MS, count: 3 } });
  t.regex(problems(sim)[0]?.cause ?? '', /killed a process of task shop_db\.1 .*, the last of 3 kills;/);
  sim.advance(HOUR_MS);
  t.deepEqual(problems(sim), []);
  t.is(taskOf(sim, 'db').id, task.id);
});

test('out of memory: a job that completes although it lost a process shows', (t) => {
  const sim = deployed(spec('report:1', JOB));
  const [task] = sim.tasks(sim.idOf('report'));
  sim.report(task as Task, { state: TaskState.Complete, oomKill: { atMs: sim.nowMs, count: 1, ...LIMIT } });
  t.regex(summaries(sim).join(), /^job shop_report ran out of memory: it reached/);
});

test('out of memory: for a kill that release 0.5.0 reports, the node is blamed only if the task has no limit', (t) => {
  const [limited, unlimited] = [deployed(spec('db:1', LIMITED)), deployed(spec('db:1'))];
  kill(limited);
  t.regex(problems(limited)[0]?.cause ?? '', /does not report whether that limit or the node was full/);
  const { nodeId } = kill(unlimited);
  t.deepEqual(summaries(unlimited), [`service shop_db ran out of memory: node ${nodeId} was full`]);
});

test('out of memory: only the members of its project see a kill', (t) => {
  const sim = deployed(spec('db:1'));
  kill(sim, {});
  const seenIn = (project: string): number =>
    findProblems({
      view: scopedView(sim.view, callerOf('bob', { [project]: 'viewer' }), 'view'),
      nowMs: sim.nowMs,
    }).length;
  t.deepEqual([seenIn(problems(sim)[0]?.subject.project ?? ''), seenIn('blog')], [1, 0]);
});
