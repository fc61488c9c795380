import { readFileSync, rmSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { clientOf, removeLocalCluster, startLocalCluster } from '#deploy/local/cluster.ts';
import {
  daemonPid,
  type LocalNode,
  METRICS_PORT,
  SHOALD,
  signalDaemon,
  startDaemon,
} from '#deploy/local/daemon.ts';
import { SwarmFolder } from '#deploy/node/swarm/swarm-settings.ts';
import { FRAMES_KEPT, Frames, QUARTER } from '#manager/observe/history/frames.ts';
import type { Entry } from '#manager/observe/history/sample.ts';
import type { ChartView } from '#proto/api/observing.ts';
import { systemClock } from '#proto/base/clock.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { nullLog } from '#proto/base/log.ts';
import { SwarmLab } from '#test/support/e2e/swarm-lab.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { IMAGE, imageRoot, importImage } from '../../engines/image.ts';
import { benchSize } from '../../size.ts';
import type { Part } from './part.ts';

const SERVICES = 1_000;
/** Just under two days is the range with the most minutes. */
const RANGES = ['1h', '47h', '30d'];
const CHARTS = 11;
/** Longer than a minute, so that the first minute of history has been stored. */
const IDLE_MS = 65_000;
/** Memory rises and falls with the collections of garbage, so the lowest of these readings, one a second, counts. */
const READINGS = 10;
/** For each checkout. Daemons with the same code differ by up to 30 MiB, and the smallest counts. */
const DAEMONS = 3;

export const KEEPING_HISTORY: Part = {
  slice: 'history',
  figures: [
    {
      name: 'history-size',
      meaning: 'history of 1,000 services over 30 days; 477 MiB are 500 MB',
      unit: 'MiB',
      bar: 477,
    },
    {
      name: 'history-chart',
      meaning: 'median answer for a chart of 300 points, in the slowest range',
      unit: 'ms',
      bar: 50,
    },
    { name: 'history-write', meaning: 'storing one minute of all services', unit: 'ms' },
  ],
  async measure(signal) {
    await using lab = await SwarmLab.open('hst', 1, 0);
    const folder = new SwarmFolder(lab.node('m1').dataRoot).history;
    const services = Math.round(SERVICES * benchSize());
    await lab.stop('m1');
    rmSync(folder, { recursive: true, force: true });
    const writeMs = await fill(folder, services, signal);
    const bytes = statSync(join(folder, 'load.db')).size;
    await lab.start('m1');
    await waitFor('the manager answers', () => lab.nodes('m1'));
    const medians: number[] = [];
    for (const since of RANGES) medians.push(await timeCharts(lab, since, services));
    return [
      { figure: 'history-size', value: bytes / 2 ** 20 },
      { figure: 'history-chart', value: Math.max(...medians) },
      { figure: 'history-write', value: writeMs },
    ];
  },
};

/** Returns the mean time for a frame. */
async function fill(folder: string, services: number, signal: AbortSignal): Promise<number> {
  using frames = new Frames(folder, { clock: systemClock, log: nullLog });
  const [now, startMs] = [Math.floor(Date.now() / MINUTE_MS), performance.now()];
  for (const minutes of [QUARTER, 1]) {
    // Rows are not compressed, so their size does not depend on whether values repeat.
    const entries = Array.from({ length: services }, (_, index) => busyService(index, minutes));
    for (let ago = FRAMES_KEPT; ago > 0; ago--) {
      signal.throwIfAborted();
      await frames.put(
        { minutes, at: now - (now % minutes) - ago * minutes, seconds: 60 * minutes },
        entries,
      );
    }
  }
  return (performance.now() - startMs) / (2 * FRAMES_KEPT);
}

/** A service that has all values, and large ones. */
function busyService(index: number, minutes: number): Entry {
  return {
    subject: {
      kind: 'service',
      id: String(index).padStart(25, 'x'),
      name: `web${index}`,
      project: 'default',
    },
    sample: {
      ...{
        seconds: 60 * minutes,
        tasks: 10,
        milliCpus: 2_500,
        milliCpusMax: 4_000,
        memoryKib: 4e6,
        memoryKibMax: 5e6,
      },
      ...{ receivedBytes: 2e6, sentBytes: 2e7, restarts: 2, requests: 60_000 * minutes, errors: 200 },
      ...{ latencyUs: 40_000, latencyP95Us: 300_000 },
    },
  };
}

async function timeCharts(lab: SwarmLab, since: string, services: number): Promise<number> {
  const times: number[] = [];
  for (let count = 0; count < CHARTS; count++) {
    const [path, startMs] = [
      `/shoal/history/services/web${Math.floor((count * services) / CHARTS)}`,
      performance.now(),
    ];
    const { Points } = await lab.client('m1').call<ChartView>('GET', path, { query: { since } });
    times.push(performance.now() - startMs);
    if (Points.filter(({ Requests }) => Requests).length < 0.8 * Points.length)
      throw new Error(`${path} has gaps`);
  }
  return times.toSorted((a, b) => a - b)[CHARTS >> 1] ?? Number.NaN;
}

export const IDLE_MEMORY: Part = {
  slice: 'idle-memory',
  figures: [
    {
      name: 'idle-memory',
      meaning: 'resident memory, without files, of an idle manager with one service',
      unit: 'MiB',
    },
    {
      name: 'idle-growth',
      meaning: 'more than that of the checkout in SHOAL_OLD_RELEASE',
      unit: 'MiB',
      bar: 10,
    },
    {
      name: 'idle-heap-growth',
      meaning: 'the same for the used JavaScript heap, which varies far less',
      unit: 'MiB',
    },
  ],
  async measure(signal) {
    const other = process.env['SHOAL_OLD_RELEASE'];
    const checkouts = [SHOALD, ...(other ? [resolve(other, 'deploy/bin/shoald')] : [])];
    const programs = checkouts.flatMap((program) => Array.from({ length: DAEMONS }, () => program));
    await using stack = new AsyncDisposableStack();
    const nodes: LocalNode[] = [];
    for (const program of programs) {
      const name = `id${nodes.length}${process.pid.toString(36)}`;
      const cluster = await startLocalCluster({ name, managers: 1, workers: 0, program });
      stack.defer(() => removeLocalCluster(name));
      for (const node of cluster.nodes) await runOneService(node);
      nodes.push(...cluster.nodes);
    }
    await Promise.all(nodes.map((node, index) => restart(node, programs[index])));
    await sleep(IDLE_MS, undefined, { signal });
    const [own, before] = await Promise.all([
      lowestMib(nodes.slice(0, DAEMONS)),
      lowestMib(nodes.slice(DAEMONS)),
    ]);
    const growth = [
      { figure: 'idle-growth', value: own.resident - before.resident },
      { figure: 'idle-heap-growth', value: own.heap - before.heap },
    ];
    return [{ figure: 'idle-memory', value: own.resident }, ...(other ? growth : [])];
  },
};

async function runOneService(node: LocalNode): Promise<void> {
  const client = clientOf(node);
  await importImage(client, await imageRoot());
  const ContainerSpec = { Image: IMAGE, Command: ['/bin/busybox', 'sleep', '1000'] };
  await client.call('POST', '/services/create', { body: { Name: 'idle', TaskTemplate: { ContainerSpec } } });
  await waitFor(
    'the task runs',
    async () => (await client.call<unknown[]>('GET', '/containers/json')).length > 0,
  );
}

/** The first start of a checkout fills its caches of code, which takes more memory. */
async function restart(node: LocalNode, program: string | undefined): Promise<void> {
  await signalDaemon(node, 'SIGTERM');
  await waitFor('the daemon stops', async () => (await daemonPid(node)) === undefined);
  await startDaemon(node, program);
}

/** Pages of files do not count: an idle daemon drops and reads them again all the time. */
async function lowestMib(nodes: readonly LocalNode[]): Promise<{ resident: number; heap: number }> {
  const [resident, heap]: [number[], number[]] = [[], []];
  for (let count = 0; count < READINGS; count++, await sleep(1_000))
    for (const node of nodes) {
      const status = readFileSync(`/proc/${await daemonPid(node)}/status`, 'utf8');
      resident.push(Number(/RssAnon:\s+(\d+)/.exec(status)?.[1]) / 1_024);
    }
  for (const { address } of nodes) {
    const metrics = await (await fetch(`http://${address}:${METRICS_PORT}/metrics`)).text();
    heap.push(Number(/^nodejs_heap_size_used_bytes (\d+)/m.exec(metrics)?.[1]) / 2 ** 20);
  }
  return { resident: Math.min(...resident), heap: Math.min(...heap) };
}
