import test from 'ava';
import { openMetrics } from '#deploy/node/metrics.ts';
import type { Leadership } from '#manager/consensus/consensus.ts';
import type { CurrentLoad } from '#manager/observe/history/recorder.ts';
import { observeAsLeader } from '#manager/observe/metrics/leader.ts';
import { volumeOn } from '#test/support/volume-rows.ts';
import { deployed, JOB, type SimulatedStack, spec } from '../../deployments/plan/simulated-stack.ts';
import { lead } from '../../leader/leading.ts';

const HOUR_MS = 3_600_000;
const WEB = 'service="shop_web",stack="shop",project="default"';

function observe(sim: SimulatedStack, load?: CurrentLoad) {
  const metrics = openMetrics();
  const state = { leading: true };
  observeAsLeader({
    store: { view: () => sim.view, clock: { wallMs: () => sim.nowMs } },
    consensus: { leadership: () => state as Leadership },
    history: { current: () => load },
    metrics,
  });
  const scrape = async (prefix = ''): Promise<string[]> =>
    (await metrics.scrape()).split('\n').filter((line) => line.startsWith(`shoal_${prefix}`));
  return { state, scrape };
}

test('leader metrics: a service has its tasks, load and restarts at each scrape, and a follower has no series', async (t) => {
  const sim = deployed(spec('web:1', { replicas: 2 }));
  sim.deploy([spec('web:2', { replicas: 2 })]);
  const id = sim.idOf('web');
  const samples = new Map([
    [id, { milliCpus: 1_500, memoryKib: 2 }],
    ['a', { diskMib: 1 }],
  ]);
  const { state, scrape } = observe(sim, { atMs: 0, samples, restarts: new Map([[id, 3]]) });
  await scrape();
  t.deepEqual(await scrape('service'), [
    `shoal_service_desired_tasks{${WEB}} 2`,
    `shoal_service_running_tasks{${WEB}} 2`,
    `shoal_service_state{${WEB},state="running"} 1`,
    `shoal_service_update_state{${WEB},state="completed"} 1`,
    `shoal_service_restarts_total{${WEB}} 3`,
    `shoal_service_cpus{${WEB}} 1.5`,
    `shoal_service_memory_bytes{${WEB}} 2048`,
  ]);
  t.deepEqual(await scrape('node_disk'), ['shoal_node_disk_bytes{node="a",node_id="a"} 1048576']);
  t.true((await scrape('node_running')).includes('shoal_node_running_tasks{node="a",node_id="a"} 1'));
  state.leading = false;
  t.deepEqual(await scrape(), []);
});

test('leader metrics: a lost node is one problem with effects, until it returns', async (t) => {
  const sim = deployed(spec('web:1', { task: { placement: { constraints: ['node.hostname==b'] } } }));
  const { scrape } = observe(sim);
  sim.nodeState('b', 'down');
  sim.advance(HOUR_MS);
  t.deepEqual(await scrape('problem'), [
    'shoal_problem{kind="node-down",level="error",type="node",subject="b",stack="",project="",effect="false"} 1',
    'shoal_problem{kind="too-few-tasks",level="error",type="service",subject="shop_web",stack="shop",project="default",effect="true"} 1',
  ]);
  sim.nodeState('b', 'ready');
  sim.advance(HOUR_MS);
  t.deepEqual(await scrape('problem'), []);
});

test('leader metrics: the last success of a job is absent before a run, 0 after failures only, and outlasts a failure', async (t) => {
  const hourly = {
    ...JOB,
    labels: { 'shoal.schedule': '0 * * * *' },
    task: { restart: { condition: 'none' } },
  } as const;
  const sim = deployed(spec('dump:1', hourly), spec('migrate:1', JOB));
  const { scrape } = observe(sim);
  const successMs = async (job: string): Promise<number> =>
    1_000 * Number((await scrape('job')).find((line) => line.includes(job))?.split(' ')[1]);
  const afterRun = (fails: boolean): Promise<number> => {
    if (fails) sim.actsAs.set('dump:1', 'crash');
    else sim.actsAs.clear();
    sim.advance(HOUR_MS);
    return successMs('dump');
  };
  t.true((await successMs('migrate')) > sim.nowMs - HOUR_MS);
  t.deepEqual([await successMs('dump'), await afterRun(true)], [Number.NaN, 0]);
  const goodMs = await afterRun(false);
  t.true(goodMs > sim.nowMs - HOUR_MS);
  t.is(await afterRun(true), goodMs);
});

test('leader metrics: a volume has the time of its last backup', async (t) => {
  const sim = deployed(spec('web:1'));
  sim.commit([volumeOn('a', { lastBackup: { id: '1', atMs: 5_000, sizeBytes: 1 } })]);
  t.deepEqual(await observe(sim).scrape('volume'), [
    'shoal_volume_backup_last_success_timestamp_seconds{volume="data",project="default"} 5',
  ]);
});

test('leader metrics: passes are counted, and the queue is shown while the loop runs', async (t) => {
  const metrics = openMetrics();
  const led = await lead({ metrics });
  const text = await metrics.scrape();
  t.regex(text, /^shoal_reconcile_passes_total\{result="committed"\} [1-9]/m);
  t.regex(text, /^shoal_reconcile_changes_total [1-9]/m);
  t.regex(text, /^shoal_reconcile_queue_length\{kind="normal"\} 0/m);
  await led.stop();
  t.notRegex(await metrics.scrape(), /^shoal_reconcile_queue_length/m);
});
