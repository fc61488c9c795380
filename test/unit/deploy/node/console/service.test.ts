import test from 'ava';
import { commandLine } from '#deploy/console/model/format.ts';
import { loadCharts, marksOf } from '#deploy/console/model/service/charts.ts';
import {
  canaryLines,
  changing,
  environmentHint,
  forcing,
  formLacks,
  formOf,
  rollingBack,
  scaling,
} from '#deploy/console/model/service/edits.ts';
import { changesBetween, outcomeState, revisionRows } from '#deploy/console/model/service/revisions.ts';
import { runRange, runsOf } from '#deploy/console/model/service/runs.ts';
import { canRollBack, imageText } from '#deploy/console/model/service/summary.ts';
import { lastFailed, type TaskRow, taskRows } from '#deploy/console/model/service/tasks.ts';
import { requestPaths, sideOf } from '#deploy/console/model/service/traffic.ts';
import type { ServiceJson, ServiceSpecJson, TaskJson } from '#proto/api/docker.ts';
import type { RequestJson } from '#proto/api/ingress.ts';
import type { UpdateState } from '#proto/types/states.ts';
import { commandOf } from '#test/support/shoal-command.ts';

const DIGEST = `sha256:${'ab'.repeat(32)}`;
const CONTAINER = { Image: `web:1@${DIGEST}`, Env: ['A=1', 'B=2', 'KEY=two\nlines'] };
const SPEC: ServiceSpecJson = {
  Name: 'web',
  Mode: { Replicated: { Replicas: 2 } },
  TaskTemplate: { ContainerSpec: CONTAINER },
};
const SERVICE: ServiceJson = {
  ID: 's',
  Version: { Index: 1 },
  CreatedAt: at(0),
  UpdatedAt: at(0),
  Spec: SPEC,
  Endpoint: {},
};

function at(minute: number): string {
  return new Date(Date.UTC(2026, 0, 31, 13, minute)).toISOString();
}

function task(ID: string, State: string, minute: number, more: Partial<TaskJson> = {}): TaskJson {
  const Status = {
    State,
    Timestamp: at(minute),
    Message: State,
    ...(State === 'failed' && { Err: 'exit 1' }),
  };
  const DesiredState = State === 'failed' ? 'shutdown' : 'running';
  return {
    ID,
    CreatedAt: at(minute - 1),
    NodeID: 'n1',
    DesiredState,
    Spec: { ContainerSpec: CONTAINER },
    Status: Status as TaskJson['Status'],
    ...more,
  } as TaskJson;
}

function rowsOf(tasks: readonly TaskJson[]): TaskRow[] {
  const Tasks = [{ ID: 'ten', Name: 'web.10', State: 'running', Reason: 'fits' }];
  const explanation = { ID: 's', Name: 'web', Tasks, FittingNodes: [], Refusals: [], Canaries: ['ten'] };
  return taskRows(tasks, { service: 'web', nodes: new Map([['n1', 'w1']]), explanation });
}

test('tasks: the current ones come first by slot, then the others by time, each with its reason', (t) => {
  const rows = rowsOf([
    task('old', 'failed', 1, { Slot: 2 }),
    task('ten', 'running', 5, { Slot: 10 }),
    task('leaving', 'running', 2, { DesiredState: 'shutdown' }),
    task('new', 'failed', 3, { Slot: 2 }),
    task('two', 'ready', 4, { Slot: 2, DesiredState: 'ready' }),
  ]);
  t.deepEqual(
    rows.map(({ name, state, reason, isCurrent, isRunning, isCanary }) =>
      [name, state.text, reason, isCurrent, isRunning, isCanary].join(),
    ),
    [
      'web.2,waiting,,true,false,false',
      'web.10,running,fits,true,true,true',
      'web.2,failed,exit 1,false,false,false',
      'web.w1,stopping,,false,false,false',
      'web.2,failed,exit 1,false,false,false',
    ],
  );
  t.is(lastFailed(rows)?.id, 'new');
});

test('runs: a failed task counts unless another has completed its slot', (t) => {
  const run = (Index: number): Partial<TaskJson> => ({ JobIteration: { Index } });
  const tasks = [
    task('b', 'complete', 3, run(0)),
    task('a', 'failed', 2, run(0)),
    task('c', 'failed', 5, run(1)),
    task('d', 'running', 7, run(2)),
  ];
  t.deepEqual(runsOf(tasks, false), [
    { Started: at(6), Result: 'running' },
    { Started: at(4), Ended: at(5), Result: 'failed', Error: 'exit 1' },
    { Started: at(1), Ended: at(3), Result: 'completed' },
  ]);
  t.is(
    runsOf([task('a', 'failed', 2), task('b', 'complete', 3, { NodeID: 'n2' })], true)[0]?.Result,
    'failed',
  );
  t.deepEqual(runRange({ Started: at(1), Ended: at(3), Result: 'completed' }), {
    since: '2026-01-31T13:00:58.000Z',
    until: '2026-01-31T13:03:02.000Z',
  });
});

test('edits: only what the user has changed is applied, also to a newer spec', (t) => {
  const before = formOf(CONTAINER);
  t.deepEqual(before, { image: 'web:1', env: 'A=1\nB=2' });
  t.regex(environmentHint(CONTAINER), /not shown, and stay: KEY\.$/);
  const edit = changing('web', before, { ...before, env: 'A=3\n\nC=x y' });
  const newer = {
    ...SPEC,
    TaskTemplate: { ContainerSpec: { ...CONTAINER, Env: [...CONTAINER.Env, 'D=4'] } },
  };
  t.deepEqual(edit.apply(newer).TaskTemplate.ContainerSpec, {
    ...CONTAINER,
    Env: ['KEY=two\nlines', 'D=4', 'A=3', 'C=x y'],
  });
  t.deepEqual(edit.command.slice(3), ['--env-add', 'A=3', '--env-add', 'C=x y', '--env-rm', 'B', 'web']);
  t.is(edit.query, undefined);
  const upgrade = changing('web', before, { ...before, image: ' web:2 ' });
  t.deepEqual(upgrade.apply(SPEC).TaskTemplate.ContainerSpec, { ...CONTAINER, Image: 'web:2' });
  t.deepEqual(upgrade.query, { resolveImage: '1' });
  t.is(forcing('web').apply(SPEC).TaskTemplate.ForceUpdate, 1);
  t.deepEqual(scaling('web', 0).apply(SPEC).Mode, { Replicated: { Replicas: 0 } });
});

test('edits: shoal accepts the command of each, and gets its service and values', (t) => {
  const change = changing('web', formOf(CONTAINER), { image: 'web:2', env: 'A=x y' });
  const commands = [scaling('web', 3), forcing('web'), rollingBack(SERVICE), change].map(({ command }) =>
    commandOf(commandLine(command)),
  );
  t.deepEqual(
    commands.map((command) => [command?.parent?.name(), command?.parent?.args]),
    [
      ['service', ['scale', 'web=3']],
      ['service', ['update', '--force', 'web']],
      ['service', ['rollback', 'web']],
      ['service', ['update', '--image', 'web:2', '--env-add', 'A=x y', '--env-rm', 'B', 'web']],
    ],
  );
  t.deepEqual(
    commands.map((command) => command?.args),
    [['web=3'], ['web'], ['web'], ['web']],
  );
});

test('edits: a form that is no valid change says why', (t) => {
  const before = formOf(CONTAINER);
  const changes = [{}, { image: ' ' }, { env: 'A' }, { env: 'A=1\nA=2' }, { env: '' }];
  t.deepEqual(
    changes.map((change) => formLacks(before, { ...before, ...change })),
    [
      'Change the image or an environment variable.',
      'Enter an image.',
      'Write “A” as NAME=VALUE.',
      'Keep only one line for A.',
      undefined,
    ],
  );
});

test('revisions: each has its differences from the one before, and a failure is no success', (t) => {
  const first = { Revision: 1, CreatedAt: at(0), Spec: SPEC };
  const [newest, oldest] = revisionRows([
    first,
    { Revision: 2, CreatedAt: at(1), Spec: scaling('web', 3).apply(SPEC) },
  ]);
  t.like(newest, {
    isCurrent: true,
    changes: [{ Field: 'Mode.Replicated.Replicas', Removed: ['2'], Added: ['3'] }],
  });
  t.like(oldest, { isCurrent: false, changes: undefined });
  const results = ['succeeded', 'failed', 'rolled-back', 'replaced'] as const;
  t.deepEqual(
    results.map((Result) => outcomeState({ ...first, Outcome: '', Result })?.text),
    ['completed', 'failed', 'failed', undefined],
  );
});

test('header: a digest is shown only without a tag, and a rollback is not rolled back', (t) => {
  t.deepEqual([`host:5000/web:1@${DIGEST}`, `host:5000/web@${DIGEST}`].map(imageText), [
    'host:5000/web:1',
    'host:5000/web@sha256:abababababab',
  ]);
  const after = (State: string): ServiceJson => ({
    ...SERVICE,
    PreviousSpec: SPEC,
    UpdateStatus: { State: State as UpdateState, StartedAt: at(0), Message: '' },
  });
  t.deepEqual([SERVICE, after('paused'), after('rollback_completed')].map(canRollBack), [false, true, false]);
});

test('charts: only measured values get one, gaps stay, and errors become a rate', (t) => {
  const Points = [{ At: at(0), Seconds: 60, RequestsPerSecond: 2, Errors: 30 }, { At: at(1) }];
  const charts = loadCharts({
    ID: 's',
    Name: 'web',
    Removed: false,
    Since: at(0),
    Until: at(2),
    StepSeconds: 60,
    Summary: {},
    Points,
  });
  t.deepEqual(
    charts.map(({ series }) => series.map(({ values }) => values)),
    [
      [
        [2, null],
        [0.5, null],
      ],
    ],
  );
  const Actor = { Attributes: { 'node.name': 'w1', oomKilled: 'true' } };
  const events = ['fail', 'complete'].map((Action) => ({ Action, Actor, time: 1 }));
  t.deepEqual(
    marksOf([{ Revision: 2, CreatedAt: at(0), Author: 'ann', Spec: {} }], events as never).map(
      ({ label }) => label,
    ),
    ['a task failed on w1: out of memory', 'revision 2 by ann'],
  );
});

test('traffic: a path ends at a bounded number of tasks, and a canary counts only its own requests', (t) => {
  const rows = rowsOf(
    Array.from({ length: 20 }, (_, slot) => task(`t${slot}`, 'running', 1, { Slot: slot + 1 })),
  );
  const published = {
    ...SERVICE,
    Endpoint: { Ports: [{ Protocol: 'tcp', PublishedPort: 8080, TargetPort: 80 }] },
  };
  const ends = (tasks: readonly TaskRow[]): unknown =>
    requestPaths(published, [], tasks)[0]?.stages.map(({ stops }) => stops.at(-1)?.title);
  t.deepEqual(ends(rows), ['8080/tcp', 'Routing mesh', 'and 12 more tasks']);
  t.deepEqual(ends([]), ['8080/tcp', 'Routing mesh', 'No task runs']);
  const answer = (id: string, status: number, latencyMs: number): RequestJson => ({
    time: at(1),
    node: 'w1',
    method: 'GET',
    host: 'a',
    path: '/',
    task: id,
    status,
    latencyMs,
  });
  const requests = [
    answer('t0', 200, 9),
    answer('t0', 503, 100),
    answer('t0', 404, 10),
    answer('t0', 200, 10),
    answer('t1', 500, 1),
  ];
  t.like(sideOf(rows.slice(0, 1), requests), {
    running: '1 of 1',
    requests: 4,
    errorPercent: 25,
    medianMs: 10,
    cpuPercent: undefined,
  });
});

test('edits: a rollback is refused after another one, which has made the bad spec the previous one', (t) => {
  const good = { ...SPEC, TaskTemplate: { ContainerSpec: { Image: 'web:0' } } };
  const seen = { ...SERVICE, PreviousSpec: good };
  const { conflict } = rollingBack(seen);
  t.is(conflict?.({ ...structuredClone(seen), Version: { Index: 9 } }), undefined);
  t.regex(
    conflict?.({ ...SERVICE, Spec: good, PreviousSpec: SPEC }) ?? '',
    /^web was changed or rolled back/,
  );
});

test('edits: a plan tells of canaries', (t) => {
  const linesOf = (label: string, apply: (spec: ServiceSpecJson) => ServiceSpecJson): string => {
    const spec = { ...SPEC, Labels: { [label]: '1' } };
    return canaryLines(spec, apply(spec)).join();
  };
  const change = changing('web', formOf(CONTAINER), { image: 'web:2', env: '' }).apply;
  t.regex(linesOf('shoal.update.canary', change), /^Canaries \(1\) come first/);
  t.is(linesOf('shoal.update.canary', scaling('web', 3).apply), '');
  t.is(linesOf('other', change), '');
});

test('revisions: a rotated secret is shown by its name, id and file', (t) => {
  const File = { Name: 'key', UID: '0', GID: '0', Mode: 0o444 };
  const using = (SecretID: string): unknown => ({
    TaskTemplate: { ContainerSpec: { Secrets: [{ File, SecretID, SecretName: 'db' }] } },
  });
  t.like(changesBetween(using('old'), using('new')), [
    { Removed: ['db (old) at key (0:0, mode 444)'], Added: ['db (new) at key (0:0, mode 444)'] },
  ]);
});
