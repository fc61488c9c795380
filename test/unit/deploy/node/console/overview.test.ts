import test from 'ava';
import type { LiveTask } from '#deploy/console/model/live.ts';
import { loginStep } from '#deploy/console/model/overview/login-step.ts';
import { capacityOf, problemHref, stacksOf, tasksText } from '#deploy/console/model/overview/summary.ts';
import {
  gridOf,
  markOf,
  mostTelling,
  newestVersions,
  tileAt,
} from '#deploy/console/model/overview/task-map.ts';
import type { ServiceHealth, ServiceStatusView } from '#proto/api/observing.ts';

function service(Name: string, Health: ServiceHealth, Stack?: string): ServiceStatusView {
  return {
    ID: Name,
    Name,
    Health,
    Project: 'default',
    RunningTasks: 0,
    DesiredTasks: 1,
    ...(Stack && { Stack }),
  };
}

function task(Version: number, State = 'running', DesiredState = 'running'): LiveTask {
  return { ID: '', ServiceID: 'web', NodeID: '', Slot: 1, State, DesiredState, Version };
}

test('stacks: those with a problem come first, and a completed migration is no problem', (t) => {
  const stacks = stacksOf([
    service('alone', 'running'),
    service('a_migrate', 'completed', 'a'),
    service('a_web', 'running', 'a'),
    service('b_db', 'running', 'b'),
    service('b_web', 'failing', 'b'),
  ]);
  t.deepEqual(
    stacks.map(({ name, state }) => `${name} ${state.text}`),
    ['b failing', 'a running', 'undefined running'],
  );
  t.deepEqual([service('a', 'completed'), service('b', 'failing')].map(tasksText), ['–', '0 of 1']);
});

test('problems: each links to the page of its subject', (t) => {
  t.is(problemHref({ Type: 'service', Name: 'web' }), '#/services/web');
  t.is(problemHref({ Type: 'host', Name: 'a.example' }), '#/routes?q=a.example');
});

test('capacity: sums the nodes that are up, and names the fullest disk', (t) => {
  const node = (Name: string, State: string, DiskBytes: number) => ({
    ...{ ID: Name, Name, State },
    ...{ CPUPercent: 50, Cores: 2, DiskBytes, DiskTotalBytes: 10 },
  });
  const Nodes = [node('a', 'ready', 1), node('b', 'ready', 7), node('c', 'down', 9)];
  t.deepEqual(capacityOf({ Nodes, Services: [] }), {
    cores: { used: 1, total: 4 },
    memory: undefined,
    disk: { node: 'b', used: 7, total: 10 },
    requestsPerSecond: 0,
    errorShare: 0,
  });
});

test('map: older tasks are outdated during an update, but not after scaling', (t) => {
  const tasks = [
    task(1),
    task(2),
    task(2, 'preparing'),
    task(1, 'running', 'shutdown'),
    task(2, 'running', 'complete'),
  ];
  const marks = (health: ServiceHealth): string[] =>
    tasks.map((each) => markOf(each, false, newestVersions([service('web', health)], tasks)));
  t.deepEqual(marks('updating'), ['outdated', 'running', 'starting', 'stopping', 'running']);
  t.is(marks('running')[0], 'running');
  t.is(markOf(task(1), true, new Map()), 'unknown');
});

test('map: a full tile keeps the tasks that change, in their order', (t) => {
  t.deepEqual(
    mostTelling([1, 2, 3, 4, 5], 3, (each) => each > 3),
    [1, 4, 5],
  );
});

test('map: each tile has room for its tasks, fits the width, and is found at its place', (t) => {
  const grid = gridOf(1_000, 11, 800);
  t.true(grid.side ** 2 >= 11 && grid.columns * grid.tileStep <= 800);
  t.is(tileAt(grid, grid.tileStep * 2 + 1, grid.tileStep + 1), grid.columns + 2);
  t.is(tileAt(grid, grid.columns * grid.tileStep, 0), -1);
});

test('first stack: each kind of user gets a command with a way to log in', (t) => {
  t.deepEqual(
    ['ann', 'sso:ann', 'token:ci', 'unix:root'].map((user) => loginStep(user, 'host:2443').command.join(' ')),
    [
      'shoal login host:2443 --user ann',
      'shoal login host:2443 --sso',
      'shoal login host:2443 --token-stdin',
      'shoal user create me --role administrator',
    ],
  );
});
