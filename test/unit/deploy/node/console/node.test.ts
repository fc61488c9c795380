import test from 'ava';
import { commandLine } from '#deploy/console/model/format.ts';
import {
  availabilityCommand,
  joinCommand,
  joinTokenCommand,
  whatIfCommand,
} from '#deploy/console/model/node/commands.ts';
import { lossOf } from '#deploy/console/model/node/loss.ts';
import { isNodeMatch, nodeRows, RESOURCES, summaryOf, usageOf } from '#deploy/console/model/node/node.ts';
import { taskRows } from '#deploy/console/model/node/tasks.ts';
import type { NodeJson, TaskJson } from '#proto/api/docker.ts';
import type { ServiceStatusView } from '#proto/api/observing.ts';
import type { ServicePlan } from '#proto/api/plans.ts';
import type { NodeState } from '#proto/types/states.ts';
import { commandOf } from '#test/support/shoal-command.ts';

function nodeOf(
  ID: string,
  Hostname: string,
  State = 'ready',
  Engine: NodeJson['Description']['Engine'] = {},
): NodeJson {
  const Spec = { Role: 'worker', Availability: 'active', Labels: { zone: 'east' } } as const;
  return {
    ID,
    Version: { Index: 1 },
    CreatedAt: '',
    UpdatedAt: '',
    Spec,
    Description: { Hostname, Platform: {}, Engine },
    Status: { State: State as NodeState },
  };
}

const FULL = {
  EngineVersion: '29.3.1+shoal.0.4.0-rc.1-DiskFull',
  Labels: { 'shoal.condition.DiskFull': '0 B free' },
};

test('nodes with trouble come first, and two of one name link by id', (t) => {
  const nodes = [
    nodeOf('a', 'w10'),
    nodeOf('b', 'w2'),
    nodeOf('c', 'w7', 'ready', FULL),
    nodeOf('d', 'w2', 'down'),
  ];
  t.deepEqual(
    nodeRows(nodes, [{ ID: 'b', Tasks: 3 }]).map(({ href, load }) => [href, load.Tasks]),
    [
      ['#/nodes/d', undefined],
      ['#/nodes/w7', undefined],
      ['#/nodes/b', 3],
      ['#/nodes/w10', undefined],
    ],
  );
});

test('a node has its release and conditions, and is found by them and by its labels', (t) => {
  const node = summaryOf(nodeOf('a', 'w1', 'ready', FULL));
  t.like(node, { release: '0.4.0-rc.1', conditions: [{ kind: 'DiskFull', message: '0 B free' }] });
  t.deepEqual(
    ['zone=east diskfull', 'down'].map((filter) => isNodeMatch(filter, node)),
    [true, false],
  );
  const ManagerStatus = { Reachability: 'unreachable', Addr: '' } as const;
  t.is(summaryOf({ ...nodeOf('a', 'm2'), ManagerStatus }).state.text, 'unreachable');
});

test('usage is a share of the machine, and unknown without a measurement', (t) => {
  const load = { CPUPercent: 150, Cores: 4, MemoryBytes: 2 ** 30, MemoryTotalBytes: 2 ** 32, DiskBytes: 1 };
  t.deepEqual(
    RESOURCES.map((resource) => usageOf(resource, load)),
    [
      { percent: 37.5, used: '1.5', total: '4 cores' },
      { percent: 25, used: '1 GiB', total: '4 GiB' },
      undefined,
    ],
  );
});

test('no task of a node that is down is shown as running', (t) => {
  const taskOf = (Slot: number, State: string, DesiredState: string): TaskJson => ({
    ...({ ID: `${Slot}`, ServiceID: 's', Slot, DesiredState, Spec: {} } as TaskJson),
    Status: { State, Timestamp: '' } as never,
  });
  const tasks = [
    taskOf(10, 'failed', 'shutdown'),
    taskOf(2, 'running', 'shutdown'),
    taskOf(1, 'running', 'running'),
  ];
  const shown = (isDown: boolean): string[] =>
    taskRows(tasks, [{ ID: 's', Name: 'web' } as ServiceStatusView], isDown).map(
      ({ name, state }) => `${name} ${state.text}`,
    );
  t.deepEqual(shown(false), ['web.1 running', 'web.2 stopping', 'web.10 failed']);
  t.deepEqual(shown(true), ['web.1 unknown', 'web.2 unknown', 'web.10 failed']);
});

test('the loss of a node: what stops, what shrinks, what moves', (t) => {
  const serviceOf = (Name: string, Kept: number, fate: { To: string } | { Reason: string }): ServicePlan => ({
    ...{ Name, Kept, Action: 'none' },
    Tasks: [{ Name: `${Name}.1`, Action: 'move', From: 'w1', ...fate }],
  });
  const plan = { Replies: [], Objects: [], Complete: true, Services: [serviceOf('cache', 0, { To: 'w2' })] };
  t.deepEqual(lossOf(plan).verdicts, [
    { tone: 'good', text: 'No service would stay down. 1 task would start again on other nodes.' },
  ]);
  const { verdicts, fates } = lossOf({
    ...plan,
    Services: [
      ...plan.Services,
      serviceOf('db', 0, { Reason: 'its data' }),
      serviceOf('web', 2, { Reason: 'no memory' }),
    ],
    Volumes: [{ Name: 'data', Action: 'lose', To: 'w1' }],
  });
  t.deepEqual(
    verdicts.map(({ text }) => text),
    ['Would stop: db.', 'Would be without their newest data: data.', 'Would run with fewer tasks: web.'],
  );
  t.deepEqual(
    fates.map(({ name, detail }) => `${name}: ${detail}`),
    ['volume data: unavailable until w1 returns', 'db.1: its data', 'web.1: no memory', 'cache.1: to w2'],
  );
});

test('node: shoal accepts the commands of the actions', (t) => {
  const commands = [
    ...(['active', 'pause', 'drain'] as const).map((availability) => availabilityCommand('w1', availability)),
    joinTokenCommand('manager'),
    joinCommand('SWMTKN-1-a-b', '[fd00::1]:2377'),
    whatIfCommand('w1'),
  ];
  t.deepEqual(
    commands.map((words) => commandOf(commandLine(words))?.name()),
    ['update', 'update', 'update', 'join-token', 'join', 'node-down'],
  );
});
