import { randomUUID } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import { appendFile, mkdtemp, open, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { databaseFiles } from '#agent/core/logs/kept/block-store.ts';
import { LogQueue } from '#agent/core/logs/kept/queue.ts';
import { clientOf } from '#deploy/local/cluster.ts';
import { daemonPid, type LocalNode } from '#deploy/local/daemon.ts';
import { runCommand } from '#deploy/local/lan.ts';
import type { FoundLine } from '#proto/types/log-search.ts';
import { SwarmLab } from '#test/support/e2e/swarm-lab.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { IMAGE, imageRoot, importImage } from '../../engines/image.ts';
import { benchSize } from '../../size.ts';
import type { Sample } from '../../subject.ts';
import type { Part } from './part.ts';

const LINES_PER_S = 50_000;
const WRITE_EVERY_MS = 10;
const WRITE_MS = 30_000;
const SEARCHED_BYTES = 1e9;
/** Every line with a multiple of this number, except the first, has the searched text. */
const MATCH_EVERY = 20_000;
const NEEDLE = 'connection reset';

export const KEEPING_LOGS: Part = {
  slice: 'keep-logs',
  figures: [
    { name: 'log-rate', meaning: 'lines that one task has written', unit: 'per s', bar: LINES_PER_S },
    {
      name: 'log-lost',
      meaning: 'lines that are missing or repeated after its removal',
      unit: 'count',
      bar: 0,
    },
    { name: 'log-api', meaning: 'the slowest answer of the API meanwhile', unit: 'ms', bar: 50 },
    {
      name: 'log-cpu',
      meaning: 'processor of the whole daemon meanwhile; 100 is one core',
      unit: '%',
      bar: 25,
    },
    {
      name: 'log-size',
      meaning: 'the kept logs, of the bytes that the task has written',
      unit: '%',
      bar: 20,
    },
    { name: 'log-read', meaning: 'lines of a search that selects all', unit: 'per s' },
  ],
  async measure(signal) {
    await using lab = await LogLab.open(0);
    const node = lab.swarm.node('m1');
    const perWrite = (LINES_PER_S * WRITE_EVERY_MS) / 1_000;
    const writes = Math.round((WRITE_MS * benchSize()) / WRITE_EVERY_MS);
    const pieces = Array.from({ length: writes }, (_, index) => logLines(index * perWrite, perWrite));
    await runCommand(['mkfifo', join(lab.folder, 'noisy')]);
    await lab.start('noisy');
    const { elapsedMs, ...load } = await writePaced(lab, pieces, signal);
    await lab.finish('noisy');
    const written = pieces.reduce((sum, { length }) => sum + length, 0);
    const kept = statSync(databaseFiles(join(node.dataRoot, 'logs'))[0]).size;
    return samplesOf({
      ...{ 'log-rate': (1_000 * writes * perWrite) / elapsedMs, 'log-size': (100 * kept) / written },
      ...{ 'log-api': load.slowestMs, 'log-cpu': (100 * load.cpuMs) / elapsedMs },
      ...(await readAll(lab, writes * perWrite, signal)),
    });
  },
};

export const SEARCHING_LOGS: Part = {
  slice: 'search-logs',
  figures: [
    {
      name: 'search-first',
      meaning: 'first match of a text in 1 GB of logs on 3 nodes',
      unit: 'ms',
      bar: 1_000,
    },
    { name: 'search-end', meaning: 'the end of that search', unit: 'ms', bar: 10_000 },
    { name: 'search-cpu', meaning: 'processor time of the 3 daemons for it', unit: 'ms' },
    { name: 'search-regex', meaning: 'the end of a search by a regular expression', unit: 'ms', bar: 10_000 },
    {
      name: 'search-memory',
      meaning: 'peak memory of the daemons, of that with a tenth of the logs',
      unit: '%',
      bar: 110,
    },
  ],
  async measure(signal) {
    await using lab = await LogLab.open(2);
    const bytes = (SEARCHED_BYTES * benchSize()) / 3;
    await fill(lab, 'tenth', bytes / 10);
    const matches = await fill(lab, 'large', bytes);
    const tenth = await timeSearch(lab, { name: 'tenth', text: NEEDLE }, signal);
    const text = await timeSearch(lab, { name: 'large', text: NEEDLE }, signal);
    const regex = await timeSearch(lab, { name: 'large', regex: 'conn\\w+ (reset|refused)' }, signal);
    if (text.count !== matches || regex.count !== matches)
      throw new Error(`${matches} matches were expected, found ${text.count} and ${regex.count}`);
    return samplesOf({
      ...{ 'search-first': text.firstMs, 'search-end': text.endMs, 'search-cpu': text.cpuMs },
      ...{ 'search-regex': regex.endMs, 'search-memory': (100 * text.peakKib) / tenth.peakKib },
    });
  },
};

function samplesOf(values: Readonly<Record<string, number>>): Sample[] {
  return Object.entries(values).map(([figure, value]) => ({ figure, value }));
}

const PATHS = ['/api/orders', '/api/users', '/api/cart/items', '/health', '/static/app.js'];

/** Lines of a web service, of about 190 bytes, each with a random id. */
function logLines(from: number, count: number): Buffer {
  const below = (limit: number): number => Math.floor(Math.random() * limit);
  const lineOf = (n: number): object => ({
    ...{ n, time: new Date(1.8e12 + n / 50).toISOString(), level: 'info', request: randomUUID() },
    ...{
      method: 'GET',
      path: PATHS[below(PATHS.length)],
      status: below(50) === 0 ? 404 : 200,
      ms: below(200),
    },
    msg: n > 0 && n % MATCH_EVERY === 0 ? NEEDLE : 'request completed',
  });
  return Buffer.from(
    Array.from({ length: count }, (_, at) => `${JSON.stringify(lineOf(from + at))}\n`).join(''),
  );
}

async function writePaced(
  lab: LogLab,
  pieces: readonly Buffer[],
  signal: AbortSignal,
): Promise<{ elapsedMs: number; slowestMs: number; cpuMs: number }> {
  await using pipe = await open(join(lab.folder, 'noisy'), 'w');
  const client = lab.swarm.client('m1');
  await client.call('GET', '/containers/json');
  const [startMs, startCpuMs] = [performance.now(), lab.cpuMs()];
  let slowestMs = 0;
  const write = async (): Promise<void> => {
    for (const [index, piece] of pieces.entries()) {
      const earlyMs = startMs + index * WRITE_EVERY_MS - performance.now();
      if (earlyMs > 0) await sleep(earlyMs, undefined, { signal });
      await pipe.writeFile(piece);
    }
  };
  const ask = async (): Promise<void> => {
    while (performance.now() < startMs + (pieces.length - 5) * WRITE_EVERY_MS) {
      const askedMs = performance.now();
      await client.call('GET', '/containers/json', { signal });
      slowestMs = Math.max(slowestMs, performance.now() - askedMs);
      await sleep(25);
    }
  };
  await Promise.all([write(), ask()]);
  return { elapsedMs: performance.now() - startMs, slowestMs, cpuMs: lab.cpuMs() - startCpuMs };
}

async function readAll(lab: LogLab, written: number, signal: AbortSignal): Promise<Record<string, number>> {
  const startMs = performance.now();
  const seen = new Uint8Array(written);
  for await (const { text } of lab.search({ name: 'noisy', text: '"n"' }, signal)) {
    const { n } = JSON.parse(text) as { n: number };
    seen[n] = (seen[n] ?? 0) + 1;
  }
  const lost = seen.reduce((sum, count) => sum + Math.abs(count - 1), 0);
  return { 'log-lost': lost, 'log-read': (1_000 * written) / (performance.now() - startMs) };
}

/** Has a task on each node write about so many bytes, and removes it. Returns the number of matches on all nodes. */
async function fill(lab: LogLab, name: string, bytes: number): Promise<number> {
  let lines = 0;
  for (let size = 0; size < bytes; lines += 1_000) {
    const piece = logLines(lines, 1_000);
    await appendFile(join(lab.folder, name), piece);
    size += piece.length;
  }
  await lab.start(name);
  await lab.finish(name);
  return lab.swarm.cluster.nodes.length * Math.floor((lines - 1) / MATCH_EVERY);
}

async function timeSearch(
  lab: LogLab,
  query: Record<string, string>,
  signal: AbortSignal,
): Promise<Record<'count' | 'firstMs' | 'endMs' | 'cpuMs' | 'peakKib', number>> {
  const [startMs, startCpuMs] = [performance.now(), lab.cpuMs()];
  const times: number[] = [];
  let peakKib = lab.memoryKib();
  using _sampling = setInterval(() => (peakKib = Math.max(peakKib, lab.memoryKib())), 25);
  for await (const _ of lab.search(query, signal)) times.push(performance.now() - startMs);
  const [endMs, cpuMs] = [performance.now() - startMs, lab.cpuMs() - startCpuMs];
  return { count: times.length, firstMs: times[0] ?? Number.POSITIVE_INFINITY, endMs, cpuMs, peakKib };
}

/** A cluster whose jobs print a file of `folder` on every node. */
class LogLab implements AsyncDisposable {
  readonly swarm: SwarmLab;
  readonly folder: string;
  readonly #pids: number[] = [];

  private constructor(swarm: SwarmLab, folder: string) {
    this.swarm = swarm;
    this.folder = folder;
  }

  static async open(workers: number): Promise<LogLab> {
    await using stack = new AsyncDisposableStack();
    const lab = stack.use(
      new LogLab(await SwarmLab.open('log', 1, workers), await mkdtemp(join(tmpdir(), 'shoal-bench-logs-'))),
    );
    for (const node of lab.swarm.cluster.nodes) {
      await importImage(clientOf(node), await imageRoot());
      lab.#pids.push((await daemonPid(node)) ?? 0);
    }
    stack.move();
    return lab;
  }

  async start(name: string): Promise<void> {
    const Mounts = [{ Type: 'bind', Source: this.folder, Target: '/in' }];
    const ContainerSpec = { Image: IMAGE, Command: ['/bin/busybox', 'cat', `/in/${name}`], Mounts };
    const body = { Name: name, Mode: { GlobalJob: {} }, TaskTemplate: { ContainerSpec } };
    await this.swarm.client('m1').call('POST', '/services/create', { body });
  }

  /** Waits for the end of a job, removes it, and waits until all its output is compressed. */
  async finish(name: string): Promise<void> {
    const [client, { nodes }] = [this.swarm.client('m1'), this.swarm.cluster];
    await waitFor(`${name} has completed`, async () => {
      const tasks = await client.call<{ Status: { State: string } }[]>('GET', '/tasks');
      return tasks.filter(({ Status }) => Status.State === 'complete').length === nodes.length;
    });
    await client.call('DELETE', `/services/${name}`);
    const isDone = async (node: LocalNode): Promise<boolean> =>
      (await clientOf(node).call<unknown[]>('GET', '/containers/json', { query: { all: '1' } })).length ===
        0 && new LogQueue(join(node.dataRoot, 'logs')).list().length === 0;
    for (const node of nodes) await waitFor(`${node.name} has compressed its logs`, () => isDone(node));
  }

  async *search(query: Record<string, string>, signal: AbortSignal): AsyncGenerator<FoundLine> {
    for await (const line of this.swarm
      .client('m1')
      .lines<FoundLine | { warning: string }>('GET', '/shoal/logs', { query, signal })) {
      if ('warning' in line) throw new Error(line.warning);
      yield line;
    }
  }

  /** Returns the processor time of all daemons. Linux counts in ticks of 10 ms. */
  cpuMs(): number {
    return 10 * (this.#sum('stat', /\) (?:\S+ ){11}(\d+)/) + this.#sum('stat', /\) (?:\S+ ){12}(\d+)/));
  }

  memoryKib(): number {
    return this.#sum('status', /VmRSS:\s+(\d+)/);
  }

  #sum(file: string, pattern: RegExp): number {
    return this.#pids.reduce(
      (sum, pid) => sum + Number(pattern.exec(readFileSync(`/proc/${pid}/${file}`, 'utf8'))?.[1]),
      0,
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.swarm[Symbol.asyncDispose]();
    await rm(this.folder, { recursive: true, force: true });
  }
}
