import test from 'ava';
import { assert } from '#proto/base/assert.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import { deployed, JOB, START_FIRST, spec } from '../../deployments/plan/simulated-stack.ts';
import type { SimulatedCluster } from '../../leader/simulated-cluster.ts';
import { mount, ReportingCluster } from '../volumes/reporting-cluster.ts';

const labels = { 'shoal.join.service': 'web' };
const SIDE = { labels, after: 'web', ...START_FIRST };

/** Returns the node on which all running tasks of `side` have joined the first running task of `web`. */
function sharedNode(sim: SimulatedCluster, web: ServiceId, side: ServiceId): string {
  const [host] = sim.running(web);
  const tasks = sim.running(side);
  assert(host !== undefined && tasks.length > 0, 'both services run');
  assert(
    tasks.every(({ joinedTaskId, nodeId }) => joinedTaskId === host.id && nodeId === host.nodeId),
    'all tasks have joined the host',
  );
  return String(host.nodeId);
}

function pair(
  webVolumes: string[] = [],
  sideVolumes: string[] = [],
): [ReportingCluster, ServiceId, ServiceId] {
  const sim = new ReportingCluster();
  const mountsOf = (names: string[]) => names.map((name) => mount(name));
  return [
    sim,
    sim.deploy('web', mountsOf(webVolumes)),
    sim.deploy('side', mountsOf(sideVolumes), { labels }),
  ];
}

test('join: all replicas join the first replica of the other service, also after scaling', (t) => {
  const sim = deployed(spec('web:1', { replicas: 3 }), spec('side:1', { ...SIDE, replicas: 2 }));
  const [web, side] = [sim.idOf('web'), sim.idOf('side')];
  sharedNode(sim, web, side);
  sim.deploy([spec('web:1'), spec('side:1', { ...SIDE, replicas: 2 })]);
  sharedNode(sim, web, side);
  t.is(sim.running(side).length, 2);
});

test('join: a task waits with the reason until the other service has a task', (t) => {
  const sim = new ReportingCluster();
  const side = sim.deploy('side', [], { labels });
  t.is(sim.reason(side), 'waits for a task of service web, whose namespaces it shares');
  t.truthy(sharedNode(sim, sim.deploy('web', []), side));
});

test('join: the task follows its host after a crash, a drain and the loss of a node, without a failure', (t) => {
  const [sim, web, side] = pair();
  sim.crash(web);
  const drained = sharedNode(sim, web, side);
  sim.node(drained, { availability: 'drain' });
  sim.advance(60_000);
  const lost = sharedNode(sim, web, side);
  sim.nodeState(lost, 'down');
  sim.advance(60_000);
  t.is(new Set([drained, lost, sharedNode(sim, web, side)]).size, 3);
  t.false(sim.tasks(side).some(({ attempt }) => attempt));
});

test('join: in a start-first update of the host, each of its running tasks has a joined one', (t) => {
  const sim = deployed(spec('web:1', START_FIRST), spec('side:1', SIDE));
  sim.actsAs.set('web:2', 'stuck');
  sim.invariant = () => {
    for (const host of sim.tasksOf('web').filter(({ status }) => status.state === TaskState.Running))
      assert(
        sim.running(sim.idOf('side')).some(({ joinedTaskId }) => joinedTaskId === host.id),
        'is joined',
      );
  };
  sim.submit([spec('web:2', START_FIRST), spec('side:1', SIDE)]);
  sim.settle();
  t.is(sim.images(), 'side:1 side:1 web:1', 'the starting host may wait for a port of the joined task');
  sim.actsAs.clear();
  t.is(sim.finish(), 'succeeded');
  t.is(sim.images(), 'side:1 web:2');
});

test('join: if the new host fails, the old tasks of both services stay', (t) => {
  const sim = deployed(spec('web:1', START_FIRST), spec('side:1', SIDE));
  const before = sim.running(sim.idOf('side'));
  sim.actsAs.set('web:2', 'stuck');
  t.not(sim.deploy([spec('web:2', START_FIRST), spec('side:1', SIDE)]), 'succeeded');
  sim.advance(60_000);
  t.deepEqual(sim.running(sim.idOf('side')), before);
});

test('join: a deployment fails if the unchanged service cannot run in the new host', (t) => {
  const sim = deployed(spec('web:1'), spec('side:1', SIDE));
  const { outcome } = sim;
  sim.outcome = (task, own, step) => {
    const host = task.joinedTaskId && sim.view.tasks.get(task.joinedTaskId);
    return host && step === 'start' && sim.imageOf(host) === 'web:2' ? 'fails' : outcome(task, own, step);
  };
  t.not(sim.deploy([spec('web:2'), spec('side:1', SIDE)]), 'succeeded');
  sim.advance(600_000);
  t.is(sim.images(), 'side:1 web:1');
});

test('join: an update within one host stops the old task first, whatever the order says', (t) => {
  const sim = deployed(spec('web:1'), spec('side:1', SIDE));
  const host = sim.running(sim.idOf('web'));
  const hasProcess = ({ status }: Task): boolean =>
    [TaskState.Starting, TaskState.Running].some((each) => each === status.state);
  sim.invariant = () => assert(sim.tasksOf('side').filter(hasProcess).length <= 1, 'one task has the ports');
  t.is(sim.deploy([spec('web:1'), spec('side:2', SIDE)]), 'succeeded');
  t.deepEqual(sim.running(sim.idOf('web')), host);
});

test('join: both services change in one deployment', (t) => {
  const sim = deployed(spec('web:1', START_FIRST), spec('side:1', SIDE));
  t.is(sim.deploy([spec('web:2', START_FIRST), spec('side:2', SIDE)]), 'succeeded');
  t.is(sim.images(), 'side:2 web:2');
  sharedNode(sim, sim.idOf('web'), sim.idOf('side'));
});

test('join: a task that depends on the health of its host does not join a starting one', (t) => {
  const side = spec('side:1', { ...SIDE, after: 'web:healthy' });
  const sim = deployed(spec('web:1'), side);
  sim.submit([spec('web:stuck'), side]);
  sim.settle();
  t.is(sim.images(), '');
});

test('join: tasks of global services and of jobs join the task on their node', (t) => {
  const mode = { kind: 'global' } as const;
  const sim = deployed(spec('web:1', { mode }), spec('side:1', { ...SIDE, mode }));
  t.is(sim.deploy([spec('web:2', { mode }), spec('side:1', { ...SIDE, mode })]), 'succeeded');
  const placesOf = (name: string, key: 'id' | 'joinedTaskId'): string[] =>
    sim
      .running(sim.idOf(name))
      .map((task) => `${task.nodeId} ${task[key]}`)
      .sort();
  t.deepEqual(placesOf('side', 'joinedTaskId'), placesOf('web', 'id'));
  const other = deployed(spec('web:1'), spec('job:1', { labels, ...JOB }));
  t.is(other.tasksOf('job')[0]?.joinedTaskId, other.tasksOf('web')[0]?.id);
});

for (const [title, webVolumes, sideVolumes] of [
  ['the host', ['pages'], []],
  ['the joining service', [], ['spool']],
  ['both services', ['pages'], ['spool']],
] as [string, string[], string[]][])
  test(`join: with a volume of ${title}, tasks and data stay together in updates and drains`, (t) => {
    const [sim, web, side] = pair(webVolumes, sideVolumes);
    const first = sharedNode(sim, web, side);
    for (const name of ['x', 'y']) sim.deploy(name, [], { on: first });
    sim.image(web, 'web:2');
    sim.advance(60_000);
    t.is(sharedNode(sim, web, side), first);
    sim.node(first, { availability: 'drain' });
    sim.advance(600_000);
    const next = sharedNode(sim, web, side);
    t.not(next, first);
    for (const name of [...webVolumes, ...sideVolumes]) t.is(String(sim.volume(name).data?.nodeId), next);
    t.is(sim.writersMax, 1);
  });

test('join: services that have their data on different nodes are brought together', (t) => {
  const sim = new ReportingCluster();
  const [web, side] = [sim.deploy('web', [mount('pages')]), sim.deploy('side', [mount('spool')])];
  t.not(sim.volume('pages').data?.nodeId, sim.volume('spool').data?.nodeId);
  sim.service('side', { labels });
  sim.advance(600_000);
  t.is(sharedNode(sim, web, side), String(sim.volume('spool').data?.nodeId));
});

test("join: a member's task does not enter a host to which an administrator has given more rights", (t) => {
  const [sim, web, side] = pair();
  sim.commit([{ kind: 'putService', service: { id: side, spec: sim.get(side).spec, isConfined: true } }]);
  sim.crash(web);
  sharedNode(sim, web, side);
  sim.template(web, { container: { image: 'web:1', privileged: true } });
  sim.advance(60_000);
  t.deepEqual(sim.running(side), []);
  t.regex(sim.reason(side), /^service web .* has rights that the project lacks/);
});

test('hooks: a change of pre_stop replaces no task and runs no job, and a change of post_start does', (t) => {
  const stackWith = (label?: string) => {
    const hooks = label === undefined ? {} : { [label]: '[{"command":["true"]}]' };
    return [spec('web:1', { labels: hooks }), spec('job:1', { labels: hooks, ...JOB })];
  };
  const sim = deployed(...stackWith());
  const ids = (): string[] => [...sim.tasksOf('web'), ...sim.tasksOf('job')].map(({ id }) => id);
  const before = ids();
  t.is(sim.deploy(stackWith('shoal.hook.pre-stop')), 'succeeded');
  t.deepEqual(ids(), before);
  t.is(sim.deploy(stackWith('shoal.hook.post-start')), 'succeeded');
  t.is(new Set([...ids(), ...before]).size, 4);
});
