import test from 'ava';
import { statusLines } from '#deploy/cli/status/status.ts';
import { nodeStatusChange } from '#manager/dispatcher/liveness.ts';
import { RequestPeriods } from '#manager/dispatcher/requests/recent-requests.ts';
import { type ProblemContext, timeText } from '#manager/observe/status/problems/context.ts';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { statusView } from '#manager/observe/status/view.ts';
import { withConditions } from '#proto/types/conditions.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { NodeDescription } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { volumeOn } from '#test/support/volume-rows.ts';
import {
  deployed,
  JOB,
  type SimulatedStack,
  START_FIRST,
  spec,
} from '../../deployments/plan/simulated-stack.ts';
import { nodeRow } from '../../leader/rows.ts';

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;

function problems(sim: SimulatedStack, more: Partial<ProblemContext> = {}) {
  return findProblems({ view: sim.view, nowMs: sim.nowMs, ...more });
}

function lines(sim: SimulatedStack, more: Partial<ProblemContext> = {}): string[] {
  return problems(sim, more).map(
    ({ level, summary, causedBy }) => `${level}: ${summary}${causedBy ? ` <- ${causedBy}` : ''}`,
  );
}

function healths(sim: SimulatedStack): string[] {
  return statusView(sim.view, problems(sim)).Services.map(({ Name, Health }) => `${Name} ${Health}`);
}

function report(sim: SimulatedStack, node: string, ...kinds: string[]): void {
  const { engine, ...rest } = nodeRow(node, {}).description as NodeDescription;
  const conditions = kinds.map((kind) => ({ kind, message: `the message of ${kind}` }));
  sim.node(
    node,
    {},
    { description: withConditions({ ...rest, engine: { version: engine.version } }, conditions) },
  );
}

test('status: deployments, scaling, a drain and a single crash cause no problem at any moment', (t) => {
  const stack = (tag: number, replicas = 3) => [
    spec(`db:${tag}`),
    spec(`migrate:${tag}`, { ...JOB, after: 'db' }),
    spec(`web:${tag}`, { replicas, after: 'migrate:completed', ...START_FIRST }),
    spec(`agent:${tag}`, { mode: { kind: 'global' } }),
  ];
  const sim = deployed(...stack(1));
  sim.invariant = () => t.deepEqual(lines(sim), []);
  t.is(sim.deploy(stack(2)), 'succeeded');
  sim.submit(stack(2, 7));
  sim.crash('db');
  sim.advance(MINUTE_MS);
  sim.node('b', { availability: 'drain' });
  sim.advance(MINUTE_MS);
  sim.nodeState('b', 'down');
  sim.advance(HOUR_MS);
  t.deepEqual(healths(sim), [
    'shop_agent running',
    'shop_db running',
    'shop_migrate completed',
    'shop_web running',
  ]);
});

test('status: a crash loop shows within a minute, lasts through the longest delays, and ends after a minute of running', (t) => {
  const sim = deployed(spec('web:1'));
  sim.actsAs.set('web:1', 'crash');
  sim.advance(30_000);
  t.like(problems(sim), [
    { kind: 'crash-loop', level: 'error', summary: 'service shop_web keeps failing: 3 restarts' },
  ]);
  t.regex(problems(sim)[0]?.cause ?? '', /^shop_web\.1 on [ab]: task: non-zero exit \(1\)$/);
  t.true((problems(sim)[0]?.sinceMs ?? 0) >= sim.nowMs - 30_000);
  const keys = new Set<string | undefined>();
  for (let minutes = 0; minutes < 120; minutes++) {
    sim.advance(MINUTE_MS);
    keys.add(problems(sim)[0]?.key);
  }
  t.deepEqual([...keys], [`tasks/${sim.idOf('web')}`]);
  t.is(problems(sim)[0]?.sinceMs, undefined, 'the beginning has left the task history');
  t.deepEqual(healths(sim), ['shop_web failing']);
  sim.actsAs.clear();
  sim.advance(sim.requeueAtMs - sim.nowMs + MINUTE_MS - 1);
  t.is(problems(sim).length, 1);
  sim.advance(1);
  t.deepEqual(lines(sim), []);
});

test('status: a crash loop leads to the last lines of its slot, or after a kill for lack of memory to the limit and the load', (t) => {
  const after = (error: string, fault?: 'out-of-memory', pauseMs = 55_000) => {
    const sim = deployed(spec('web:1', { task: { resources: { limits: { memoryBytes: 16 * 1024 ** 2 } } } }));
    for (let crashes = 0; crashes < 3; crashes++) {
      sim.advance(pauseMs);
      sim.crash('web', error, fault);
    }
    sim.advance(1_000);
    const loops = problems(sim).filter(({ kind }) => kind === 'crash-loop');
    return loops.map(({ cause, next }) => [cause.replace(/^.*?: /, ''), next]);
  };
  t.deepEqual(after('exit (3)'), [['exit (3)', 'shoal logs shop_web.1 -n 100']]);
  t.is(
    after('killed: out of memory', 'out-of-memory', 25_000)[0]?.[1],
    'shoal logs shop_web.1 -n 100',
    'too short to be measured',
  );
  t.deepEqual(after('killed: out of memory', 'out-of-memory'), [
    ['killed: out of memory (its limit is 16MiB of memory)', 'shoal service load shop_web --since 12h'],
  ]);
});

test('status: the crashes of a short outage are over after a minute, however long the task ran before', (t) => {
  const sim = deployed(spec('web:1'));
  for (const ranMs of [HOUR_MS, 20_000, 20_000]) {
    sim.advance(ranMs);
    sim.crash('web');
  }
  sim.advance(30_000);
  t.deepEqual(lines(sim), ['error: service shop_web keeps failing: 3 restarts']);
  sim.advance(MINUTE_MS);
  t.deepEqual(lines(sim), []);
});

test('status: power cuts are no crash loop, but other kills are', (t) => {
  const afterKills = (boots: boolean): string[] => {
    const sim = deployed(spec('web:1'));
    for (const bootId of ['1', '2', '3']) {
      sim.advance(2 * MINUTE_MS);
      for (const node of boots ? [...sim.view.nodes.all()] : []) {
        const description = { ...(node.description as NodeDescription), bootId };
        sim.commit([nodeStatusChange(node, { state: 'ready', description }, sim.nowMs) ?? []].flat());
      }
      for (const task of sim.running(sim.idOf('web')))
        sim.report(task, { state: TaskState.Failed, container: { id: 'c', exitCode: 137 } });
    }
    sim.advance(30_000);
    return lines(sim);
  };
  t.deepEqual(afterKills(true), []);
  t.deepEqual(afterKills(false), ['error: service shop_web keeps failing: 3 restarts']);
});

test('status: failures that are days apart are no crash loop', (t) => {
  const sim = deployed(spec('web:1'));
  for (let day = 0; day < 5; day++) {
    sim.crash('web');
    sim.settle();
    t.deepEqual(lines(sim), []);
    sim.advance(24 * HOUR_MS);
  }
});

test('status: too few tasks if no node fits, a start does not end, or the restart policy gives up', (t) => {
  const sim = deployed(spec('once:1', { replicas: 2, task: { restart: { condition: 'none' } } }));
  sim.crash('once');
  sim.service('far', {
    task: { container: { image: 'far:1' }, placement: { constraints: ['node.labels.x==y'] } },
  });
  sim.service('slow', { task: { container: { image: 'slow:stuck' } } });
  sim.advance(9_000);
  t.deepEqual(lines(sim), []);
  sim.advance(1_000);
  t.deepEqual(lines(sim), [
    'error: service far runs 0 of 1 tasks',
    'warning: service shop_once runs 1 of 2 tasks',
  ]);
  t.regex(problems(sim)[0]?.cause ?? '', /no suitable node/);
  t.regex(problems(sim)[1]?.cause ?? '', /exit \(3\); the restart policy starts no other task$/);
  sim.advance(10 * MINUTE_MS);
  t.true(lines(sim).includes('error: service slow runs 0 of 1 tasks'));
});

test('status: a lost node is one problem, and the services that wait for it are its effects', (t) => {
  const onB = { placement: { constraints: ['node.hostname==b'] } };
  const sim = deployed(
    spec('one:1', { task: onB }),
    spec('two:1', { task: onB }),
    spec('web:1', { replicas: 4 }),
  );
  report(sim, 'b', 'DiskNearlyFull');
  sim.nodeState('b', 'down');
  sim.advance(MINUTE_MS);
  t.deepEqual(statusLines(statusView(sim.view, problems(sim)), sim.nowMs, false), [
    'ERROR   node b is down (about a minute)',
    '        cause:  its daemon does not report',
    '        effect: service shop_one runs 0 of 1 tasks',
    '        effect: service shop_two runs 0 of 1 tasks',
    '        effect: node b has a nearly full disk',
    '        next:   ssh b journalctl -eu shoal',
    '        help:   docs/guides/troubleshooting.md#node-down',
    '',
    'Nodes:    1 ready, 1 down; managers: ',
    'Services: 2 failing, 1 running',
    '  shop  2 failing, 1 running',
  ]);
  sim.removeNode('b');
  sim.advance(MINUTE_MS);
  t.deepEqual(lines(sim), [
    'error: service shop_one runs 0 of 1 tasks',
    'error: service shop_two runs 0 of 1 tasks',
  ]);
});

test('status: a service that waits for a node that takes no tasks is an effect of its condition', (t) => {
  const keys = {
    DiskFull: 'condition/b/disk',
    DiskReadOnly: 'condition/b/DiskReadOnly',
    ShuttingDown: 'node/b',
  };
  for (const [kind, key] of Object.entries(keys)) {
    const sim = deployed(spec('db:1', { task: { placement: { constraints: ['node.hostname==b'] } } }));
    report(sim, 'b', kind);
    sim.crash('db');
    sim.advance(MINUTE_MS);
    t.like(problems(sim), [{ key }, { kind: 'too-few-tasks', causedBy: key }]);
  }
});

test('status: a manager that shuts down, goes missing and is down has one key, and so has a disk that fills', (t) => {
  const sim = deployed(spec('web:1', { replicas: 0 }));
  const seen = () => problems(sim).map(({ key, kind, level }) => `${key} ${kind} ${level}`);
  report(sim, 'a', 'ShuttingDown');
  report(sim, 'b', 'DiskNearlyFull');
  t.deepEqual(seen(), ['node/a node-condition warning', 'condition/b/disk disk-nearly-full warning']);
  sim.node('a', {}, { manager: { raftId: 1, addr: 'a:1', raftAddr: 'a:2', reachability: 'unreachable' } });
  report(sim, 'b', 'DiskFull', 'DiskNearlyFull');
  t.deepEqual(seen(), ['condition/b/disk disk-nearly-full error', 'node/a manager-missing warning']);
  sim.nodeState('a', 'down');
  t.like(problems(sim)[1], { key: 'node/a', summary: 'manager a is down', cause: 'it was shut down' });
});

test('status: a deployment that was rolled back is one problem until the next succeeds, or for a day', (t) => {
  const sim = deployed(spec('web:1'));
  t.is(sim.deploy([spec('web:bad')]), 'rolled-back');
  t.deepEqual(lines(sim), ['warning: stack shop: deployment 2 was rolled back']);
  t.is(problems(sim)[0]?.cause, 'task shop_web.1 failed: exit code 1');
  t.deepEqual(lines(sim, { nowMs: sim.nowMs + 25 * HOUR_MS }), []);
  sim.deploy([spec('web:2')]);
  t.deepEqual(lines(sim), []);
});

test('status: an update that is paused or was rolled back by the leader is a problem', (t) => {
  for (const failureAction of ['pause', 'rollback'] as const) {
    const sim = deployed(spec('db:1'));
    const web = sim.service('web', { update: { failureAction, order: 'start-first' } });
    sim.advance(MINUTE_MS);
    sim.image(web, 'web:bad');
    sim.advance(MINUTE_MS);
    const found = problems(sim).find(({ kind }) => kind === 'rolled-back');
    t.is(
      found?.summary,
      `service web: its update ${failureAction === 'pause' ? 'is paused' : 'was rolled back'}`,
    );
    t.regex(found?.cause ?? '', /non-zero exit/);
  }
});

test('status: a scheduled job has failed until a later run completes, and is overdue if a run does not end', (t) => {
  const hourly = {
    ...JOB,
    labels: { 'shoal.schedule': '0 * * * *' },
    task: { restart: { condition: 'none' } },
  } as const;
  const sim = deployed(spec('dump:1', hourly));
  t.deepEqual(healths(sim), ['shop_dump scheduled']);
  sim.actsAs.set('dump:1', 'crash');
  sim.advance(HOUR_MS);
  t.deepEqual(lines(sim), ['error: job shop_dump has failed']);
  sim.actsAs.clear();
  sim.advance(HOUR_MS);
  t.deepEqual(lines(sim), []);
  sim.actsAs.set('dump:1', 'long');
  sim.advance(HOUR_MS);
  t.deepEqual(lines(sim), []);
  sim.advance(2 * HOUR_MS);
  t.deepEqual(lines(sim), ['error: job shop_dump is overdue']);
});

test('status: server errors are a problem from 10 errors and 5 % of the requests of the last minute', (t) => {
  const sim = deployed(spec('web:1'));
  const withCounts = (requests: number, serverErrors: number, ageMs = 0) => {
    let nowMs = 0;
    const counts = new RequestPeriods(() => nowMs);
    counts.add(1, { requests: requests - 1, serverErrors });
    counts.add(2, { requests: 1, serverErrors: 0 });
    nowMs = ageMs;
    return lines(sim, { requests: { recentOf: () => counts } });
  };
  t.deepEqual(withCounts(200, 10, 59_000), [
    'error: service shop_web failed 5 % of its requests in the last minute',
  ]);
  t.deepEqual([withCounts(201, 10), withCounts(10, 9), withCounts(200, 10, MINUTE_MS)], [[], [], []]);
});

test('status: server errors name the requests that have succeeded since', (t) => {
  const sim = deployed(spec('web:1'));
  let nowMs = 0;
  const counts = new RequestPeriods(() => nowMs);
  const after = (serverErrors: number) => {
    nowMs += 5_000;
    counts.add(1, { requests: 20, serverErrors });
    return lines(sim, { requests: { recentOf: () => counts } }).join();
  };
  t.regex(after(20), /failed 100 % .* minute$/);
  t.regex(after(0), /failed 50 % .* but none of the latest 20$/);
  t.regex(after(1), /minute$/);
});

test('status: lost data, a failed move, and a failed or overdue backup are problems of a volume', (t) => {
  const of = (more: (sim: SimulatedStack) => Partial<Volume>, hours = 2) => {
    const sim = deployed(spec('db:1'));
    sim.commit([volumeOn('b', { users: [{ serviceId: sim.idOf('db'), isBound: true }], ...more(sim) })]);
    return lines(sim, { nowMs: sim.nowMs + hours * HOUR_MS });
  };
  const failed = (kind: 'move' | 'backup') => (sim: SimulatedStack) => ({
    outcomes: [
      {
        id: 1,
        kind,
        nodeId: 'a' as NodeId,
        startedAtMs: 0,
        endedAtMs: sim.nowMs,
        failures: 1,
        error: 'no room',
      },
    ],
  });
  const rule = '* * * * *';
  const scheduled = (sim: SimulatedStack) => ({
    labels: { 'shoal.backup.schedule': rule },
    backupSchedule: { rule, sinceMs: sim.nowMs },
  });
  t.deepEqual(
    of(() => ({})),
    [],
  );
  t.deepEqual(
    of(() => ({ copies: [] })),
    ['error: volume data: its directory on b is missing, so no task of shop_db can start (no backup)'],
  );
  t.deepEqual(
    [of(failed('move')), of(failed('move'), 25)],
    [['warning: volume data: its move to a has failed'], []],
  );
  t.deepEqual(of(failed('backup'), 25), [
    'warning: volume data: its backup has failed, and no good one is known',
  ]);
  t.deepEqual(
    [of(scheduled), of(scheduled, 0.5)],
    [['warning: volume data: its backup is overdue, and no good one is known'], []],
  );
});

test('status: a host that gets no certificate is a problem', (t) => {
  const sim = deployed(
    spec('web:1', { labels: { 'shoal.http.host': 'shop.example.com', 'shoal.http.port': '80' } }),
  );
  t.like(problems(sim), [
    { kind: 'certificate', subject: { type: 'host', name: 'shop.example.com', stack: 'shop' } },
  ]);
  t.regex(problems(sim)[0]?.cause ?? '', /terms/);
});

test('status: a host of the port for users that gets no certificate is a problem of no project', (t) => {
  const sim = deployed(spec('web:1'));
  const port = { isEnabled: true, hosts: ['api.example.com'], source: 'acme' };
  const view = Object.create(sim.view, {
    accessPorts: { value: { get: () => port } },
    cached: { value: (make: () => object) => make() },
  }) as ProblemContext['view'];
  t.deepEqual(
    problems(sim, { view }).map(({ subject }) => subject),
    [{ type: 'host', name: 'api.example.com' }],
  );
});

test('status: what a node reports neither gets into a command nor breaks a time', (t) => {
  const sim = deployed(spec('web:1'));
  const description = { ...(nodeRow('b', {}).description as NodeDescription), hostname: 'b; reboot' };
  sim.node('b', {}, { description, status: { state: 'down', sinceMs: Number.MAX_SAFE_INTEGER } });
  t.like(statusView(sim.view, problems(sim)).Problems, [
    { Next: 'ssh b journalctl -eu shoal', Since: '9999-12-31T23:59:59.999Z' },
  ]);
  t.is(timeText(Number.MAX_SAFE_INTEGER), '9999-12-31 23:59 UTC');
});

test('status: memory pressure is a warning that leads to the services that use the most', (t) => {
  const sim = deployed(spec('web:1'));
  report(sim, 'b', 'MemoryPressure');
  t.deepEqual(lines(sim), ['warning: node b is low on memory (MemoryPressure)']);
  t.is(problems(sim)[0]?.next, 'shoal top --sort memory --once');
});
