import test from 'ava';
import { topLines } from '#deploy/cli/load/top.ts';
import type { Frame } from '#manager/observe/history/frames.ts';
import { Recorder, type RecorderModules } from '#manager/observe/history/recorder.ts';
import type { Entry } from '#manager/observe/history/sample.ts';
import type { ChartView, ClusterLoadView } from '#proto/api/observing.ts';
import { nullLog } from '#proto/base/log.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { projectIdOf } from '#proto/types/access/project-id.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import { latencyBucketOf } from '#proto/types/ingress/measured-requests.ts';
import type { TaskLoad } from '#proto/types/load.ts';
import { TaskState } from '#proto/types/states.ts';
import { placeTask } from '#test/support/store-changes.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import { ApiLab, node, web } from '../../api/lab.ts';
import { FramesLab, START, WEB } from './lab.ts';

const MACHINE = {
  nanoCpus: 13e8,
  cpus: 4,
  memoryBytes: 2 ** 30,
  memoryTotalBytes: 2 ** 32,
  diskBytes: 2 ** 33,
  diskTotalBytes: 2 ** 35,
};
const ROUTE = { 'shoal.http.host': 'web.test', 'shoal.http.port': '80' };

/** A leader whose node w1 reports `tasks`, and whose other nodes are silent. */
class Leader {
  readonly clock = new VirtualClock(START * 60_000);
  readonly stored: { frame: Frame; entries: readonly Entry[] }[] = [];
  readonly tasks: TaskLoad[] = [];
  readonly loads = {
    isComplete: true,
    tasksOn: (id: NodeId) => (id === 'w1' ? this.tasks : undefined),
    machineOf: (id: NodeId) => (id === 'w1' ? MACHINE : undefined),
  };
  report: Parameters<RecorderModules['requests']['onMeasured']>[0] = () => undefined;
  readonly recorder: Recorder;
  readonly #stop = new AbortController();
  readonly #running: Promise<void>;

  constructor({ opened: { store } }: ApiLab) {
    this.recorder = new Recorder({
      ...{ store, clock: this.clock, log: nullLog, loads: this.loads },
      frames: { put: async (frame, entries) => void this.stored.push({ frame, entries }) },
      requests: {
        measuredSpanOf: (id) => (id === 'w1' ? { fromMs: 0, untilMs: 0 } : undefined),
        onMeasured: (take) => {
          this.report = take;
          return () => undefined;
        },
      },
    });
    this.#running = this.recorder.run(this.#stop.signal);
  }

  async wait(seconds: number): Promise<void> {
    for (let done = 0; done < seconds; done += 10) await this.clock.advance(10_000);
  }

  stepDown(): Promise<void> {
    this.#stop.abort();
    return this.#running;
  }
}

test('recorder: a minute has the sums of tasks, requests and restarts; what was not measured is absent', async (t) => {
  using frames = new FramesLab();
  await using lab: ApiLab = await ApiLab.open({
    history: { frames: frames.frames, current: () => leader.recorder.current },
  });
  const leader: Leader = new Leader(lab);
  await lab.write(node('w1'), node('w2'));
  const serviceId = (await lab.create(web({ Labels: ROUTE }))) as ServiceId;
  const silent = await lab.create(web({ Name: 'silent' }));
  await lab.create(web({ Name: 'stopped' }));
  const place = async (service: string, slot: number, on: string, state: TaskState = TaskState.Running) => {
    const taskId = await placeTask(lab.opened, { service, slot, node: on });
    await lab.write({ kind: 'setTaskStatus', taskId, status: { state, atMs: 1, message: '' } });
    return taskId;
  };
  const load = { nanoCpus: 5e8, memoryBytes: 2 ** 20, traffic: { receivedBytes: 10, sentBytes: 20 } };
  for (const slot of [1, 2]) leader.tasks.push({ ...load, taskId: await place(serviceId, slot, 'w1') });
  // w1 reports a task that is not its own.
  leader.tasks.push({ ...load, taskId: await place(silent, 1, 'w2') });
  const taskId = await place(serviceId, 3, 'w1', TaskState.Failed);
  const answer = async (ms: number, requests: number, serverErrors: number): Promise<void> => {
    const latencies = Array.from({ length: 50 }, (_, bucket) =>
      bucket === latencyBucketOf(ms) ? requests : 0,
    );
    leader.report('w1' as NodeId, [
      { serviceId, open: 0, tasks: [{ taskId, requests, serverErrors, latencies }] },
    ]);
    await leader.wait(30);
  };
  await answer(1_024, 2, 2);
  await answer(8, 98, 0);
  t.deepEqual(
    leader.stored.map(({ frame }) => frame),
    [{ minutes: 1, at: START, seconds: 60 }],
  );
  const sampleOf = (name: string) =>
    leader.stored[0]?.entries.find(({ subject }) => subject.name === name)?.sample;
  const requests = { requests: 100, errors: 2, latencyP95Us: 8_000, restarts: 1 };
  t.like(sampleOf('web'), { tasks: 2, milliCpus: 1_000, memoryKib: 2_048, sentBytes: 40, ...requests });
  t.like(sampleOf('w1'), { tasks: 2, milliCpus: 1_300, diskMib: 8_192, ...requests });
  t.like(sampleOf('silent'), { tasks: 1, milliCpus: undefined, requests: undefined });
  t.like(sampleOf('stopped'), { tasks: 0, milliCpus: 0 });
  const lines = topLines((await lab.get('/shoal/load')).body as ClusterLoadView, 3);
  t.deepEqual(
    lines.map((line) => line.replace(/ {2,}/g, '|')),
    [
      'NODE|TASKS|CPU|MEMORY|DISK|NET IN|NET OUT',
      'w1|2|1.3 of 4 cores|1.07GB of 4.29GB|8.59GB of 34.4GB|-|-',
      'and 2 more',
      '',
      'SERVICE|TASKS|CPU|MEMORY|NET IN|NET OUT|REQ/S|5XX|P95',
      'web|2/1|100.0%|2.1MB|20B/s|40B/s|0|0.0%|-',
      'stopped|0/1|0.0%|0B|0B/s|0B/s|-|-|-',
      'and 1 more',
    ],
  );
  await leader.stepDown();
});

test('recorder: a new leader waits for all nodes, and one that steps down stores its part of the minute', async (t) => {
  await using lab = await ApiLab.open();
  const leader = new Leader(lab);
  leader.loads.isComplete = false;
  await leader.wait(20);
  t.is(leader.recorder.current, undefined);
  leader.loads.isComplete = true;
  await leader.wait(20);
  await leader.stepDown();
  t.deepEqual(
    leader.stored.map(({ frame }) => frame),
    [{ minutes: 1, at: START, seconds: 40 }],
  );
});

function viewerOf(project: string): Caller {
  return {
    ...ADMINISTRATOR,
    name: 'ann',
    rights: { isAdministrator: false, grants: [{ role: 'viewer', project }] },
  };
}

test('history: a removed service stays with its project, also when another project takes its name', async (t) => {
  using frames = new FramesLab();
  await using lab = await ApiLab.open({ history: { frames: frames.frames, current: () => undefined } });
  const now = Math.floor(lab.opened.clock.wallMs() / 60_000) - START;
  const id = await lab.create(web());
  await frames.put(now - 3, { restarts: 1 }, WEB);
  await frames.put(now - 2, { restarts: 10 }, { ...WEB, id: 'id2', project: 'default' });
  await frames.put(now - 1, { restarts: 100 }, { ...WEB, id, project: 'former' });
  const seenBy = async (project: string, ref: string): Promise<unknown> => {
    lab.caller = viewerOf(project);
    const { status, body } = await lab.get(`/shoal/history/services/${ref}`);
    return status === 200 ? [(body as ChartView).Removed, (body as ChartView).Summary.Restarts] : status;
  };
  t.deepEqual(await seenBy('shop', 'web'), [true, 1]);
  t.deepEqual(await seenBy('default', 'web'), [false, 110]);
  t.deepEqual(await seenBy('default', id), [false, 100]);
  t.is(await seenBy('default', WEB.id), 404);
  for (const ref of ['web', id]) t.is(await seenBy('former', ref), 404);
  t.deepEqual(((await lab.get('/shoal/load')).body as ClusterLoadView).Services, []);
});

test('history: a new project gets none of a removed one with its name, also within one minute', async (t) => {
  using frames = new FramesLab();
  await using lab = await ApiLab.open({ history: { frames: frames.frames, current: () => undefined } });
  const now = Math.floor(lab.opened.clock.wallMs() / 60_000) - START;
  await lab.call('POST', '/shoal/projects', { Name: 'shop' });
  await frames.put(now - 2, { restarts: 1 }, { ...WEB, name: 'old', id: 'old' });
  await frames.put(now - 1, { restarts: 1 }, { ...WEB, project: projectIdOf(lab.view, 'shop') });
  const statusOf = async (name: string): Promise<number> => {
    lab.caller = viewerOf('shop');
    return (await lab.get(`/shoal/history/services/${name}`)).status;
  };
  t.deepEqual([await statusOf('web'), await statusOf('old')], [200, 404]);
  lab.caller = ADMINISTRATOR;
  await lab.call('DELETE', '/shoal/projects/shop');
  await lab.opened.clock.advance(1);
  await lab.call('POST', '/shoal/projects', { Name: 'shop' });
  t.is(await statusOf('web'), 404);
});

test('recorder: a task on a node that is down does not count as running', async (t) => {
  await using lab = await ApiLab.open();
  await lab.write(node('w1'), node('w2'));
  const service = await lab.create(web());
  for (const slot of [1, 2]) {
    const taskId = await placeTask(lab.opened, { service, slot, node: `w${slot}` });
    await lab.write({
      kind: 'setTaskStatus',
      taskId,
      status: { state: TaskState.Running, atMs: 1, message: '' },
    });
  }
  await lab.write({ kind: 'setNodeStatus', nodeId: 'w2' as NodeId, status: { state: 'down', sinceMs: 1 } });
  const leader = new Leader(lab);
  await leader.wait(20);
  t.is(leader.recorder.current?.samples.get(service)?.tasks, 1);
  await leader.stepDown();
});
