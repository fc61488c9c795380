import { setTimeout as sleep } from 'node:timers/promises';
import type { Browser, BrowserContext, Page } from 'playwright-core';
import { consoleLink, consoleUrl } from '#deploy/cli/access/browser.ts';
import { EngineClient } from '#deploy/cli/engine-client.ts';
import { clientOf } from '#deploy/local/cluster.ts';
import { enableConsole, linkTo } from '#deploy/local/console.ts';
import { daemonPid, type LocalNode } from '#deploy/local/daemon.ts';
import type { CodeView, PortView } from '#proto/api/access.ts';
import { launchBrowser } from '#test/support/console/browser.ts';
import { cpuMsOf } from '../agents/usage.ts';
import { unlessAborted } from '../agents/waits.ts';
import type { Workload } from '../agents/workload.ts';
import { median } from '../statistics.ts';
import type { Sample, Subject } from '../subject.ts';
import { WatchedCluster } from './cluster.ts';

const TAB = { ignoreHTTPSErrors: true, viewport: { width: 1440, height: 900 } };
const LOADS = 5;
const CONSOLES = 10;
const IDLE_MS = 10_000;
/** Whether consoles are open in each round. One update differs from the next by more than they cost, and this order cancels a trend. */
const ROUNDS = [false, true, true, false, true, false, false, true];
/** The overview has its status, and its map has nodes. */
const USABLE = 'body:has(h1):not(:has(.skeleton)):has(.dense-map, .node-tile)';

type Session = Awaited<ReturnType<BrowserContext['storageState']>>;

/** The overview in Chromium, on the machine of the cluster. */
export class Consoles implements Subject {
  readonly name = 'Shoal';
  readonly #cluster: WatchedCluster;
  #running: { readonly manager: LocalNode; readonly browser: Browser } | undefined;

  constructor(workload: Workload) {
    this.#cluster = new WatchedCluster(workload);
  }

  async start(signal: AbortSignal): Promise<void> {
    const cluster = await this.#cluster.start(signal);
    const [manager] = cluster.nodes as [LocalNode];
    await enableConsole(manager);
    this.#running = { manager, browser: await launchBrowser(cluster) };
  }

  async stop(): Promise<void> {
    await this.#running?.browser[Symbol.asyncDispose]();
    await this.#cluster[Symbol.asyncDispose]();
  }

  async measure(slice: string, signal: AbortSignal): Promise<readonly Sample[]> {
    if (slice === 'nothing' || this.#running === undefined) return [];
    const { manager, browser } = this.#running;
    const update = (): Promise<void> => this.#cluster.update(clientOf(manager), signal);
    try {
      const figures = await unlessAborted(
        (slice === 'page' ? pageFigures : costFigures)(browser, manager, update),
        signal,
      );
      return Object.entries(figures).map(([figure, value]) => ({ figure, value }));
    } finally {
      for (const context of browser.contexts()) await context.close();
    }
  }
}

type Figures = Promise<Record<string, number>>;

async function pageFigures(browser: Browser, manager: LocalNode, update: () => Promise<void>): Figures {
  const session = await logIn(browser, await linkTo(manager));
  const loads: Load[] = [];
  while (loads.length < LOADS) {
    await loads.at(-1)?.page.close();
    loads.push(await load(browser, manager, session));
  }
  const { page, bytes } = loads.at(-1) as Load;
  const frames = await framesDuring(page, update);
  return {
    usable: median(loads.map(({ usableMs }) => usableMs)),
    'first-page': bytes / 1_000,
    frames: frames.reduce((sum, each) => sum + each, 0) / frames.length,
    'frames-least': Math.min(...frames),
  };
}

/** The manager's share of a core, in percent. */
interface Shares {
  readonly idle: number;
  readonly update: number;
}

/** Half of the consoles are an administrator's, and half a viewer's. */
async function costFigures(browser: Browser, manager: LocalNode, update: () => Promise<void>): Figures {
  const pids = [(await daemonPid(manager)) as number];
  const sessions = [
    await logIn(browser, await linkTo(manager)),
    await logIn(browser, await linkOfViewer(manager)),
  ];
  const differences = { idle: 0, update: 0 };
  for (const isWatched of ROUNDS) {
    if (isWatched) await openConsoles(browser, manager, sessions);
    const shares: Shares = {
      idle: await percentDuring(pids, () => sleep(IDLE_MS)),
      update: await percentDuring(pids, update),
    };
    console.error(`${isWatched ? 'with' : 'without'} consoles: ${sharesText(shares)}`);
    for (const key of ['idle', 'update'] as const)
      differences[key] += ((isWatched ? 2 : -2) * shares[key]) / ROUNDS.length;
    for (const context of browser.contexts()) await context.close();
  }
  return { 'cost-idle': Math.max(0, differences.idle), 'cost-update': Math.max(0, differences.update) };
}

async function openConsoles(
  browser: Browser,
  manager: LocalNode,
  sessions: readonly Session[],
): Promise<void> {
  for (const storageState of sessions) {
    const context = await browser.newContext({ ...TAB, storageState });
    for (let count = 0; count < CONSOLES / sessions.length; count++)
      await openOverview(context, consoleUrl(manager.address));
  }
}

function sharesText({ idle, update }: Shares): string {
  return `${idle.toFixed(1)} % idle, ${update.toFixed(1)} % during an update`;
}

async function linkOfViewer(manager: LocalNode): Promise<string> {
  const client = clientOf(manager);
  const body = { Name: `viewer-${Date.now()}`, Grants: [{ Project: '*', Role: 'viewer' }] };
  const token = await client.call<CodeView>('POST', '/shoal/access/tokens', { body });
  const { Authority: ca = '', Port } = await client.call<PortView>('GET', '/shoal/access/port');
  const port = new EngineClient(`tcp://${manager.address}:${Port}`, undefined, {
    ca,
    rejectUnauthorized: true,
  });
  const headers = { authorization: `Bearer ${token.Code}` };
  const { Code } = await port.call<CodeView>('POST', '/shoal/access/links', { headers });
  return consoleLink(manager.address, 'code', Code);
}

async function openOverview(context: BrowserContext, url: string): Promise<void> {
  const page = await context.newPage();
  await page.goto(url);
  await page.locator(USABLE).waitFor();
}

async function logIn(browser: Browser, link: string): Promise<Session> {
  await using context = await browser.newContext(TAB);
  await openOverview(context, link);
  return await context.storageState();
}

interface Load {
  readonly page: Page;
  readonly usableMs: number;
  /** The size of the console's files, as they were sent. */
  readonly bytes: number;
}

async function load(browser: Browser, manager: LocalNode, storageState: Session): Promise<Load> {
  const page = await browser.newPage({ ...TAB, storageState });
  await page.goto(consoleUrl(manager.address), { waitUntil: 'commit' });
  const usableMs = await page.evaluate(async (selector) => {
    const nextFrame = (): Promise<number> => new Promise(requestAnimationFrame);
    while (document.querySelector(selector) === null) await nextFrame();
    await nextFrame();
    return performance.now();
  }, USABLE);
  const bytes = await page.evaluate(() =>
    performance
      .getEntries()
      .filter((entry) => entry instanceof PerformanceResourceTiming)
      .filter(({ initiatorType }) => initiatorType !== 'fetch')
      .reduce((sum, { encodedBodySize }) => sum + encodedBodySize, 0),
  );
  return { page, usableMs, bytes };
}

/** Returns the number of frames in each whole second. */
async function framesDuring(page: Page, work: () => Promise<void>): Promise<number[]> {
  const recorded = await page.evaluateHandle(() => {
    const timesMs: number[] = [];
    const note = (): void => {
      timesMs.push(performance.now());
      requestAnimationFrame(note);
    };
    note();
    return timesMs;
  });
  await work();
  const timesMs = await recorded.jsonValue();
  const seconds = timesMs.map((ms) => Math.floor((ms - (timesMs[0] ?? 0)) / 1_000));
  return Array.from(
    { length: seconds.at(-1) ?? 0 },
    (_, second) => seconds.filter((each) => each === second).length,
  );
}

/** Returns the share of one core that processes use meanwhile. */
async function percentDuring(pids: readonly number[], work: () => Promise<void>): Promise<number> {
  const [cpuMs, startMs] = [cpuMsOf(pids), performance.now()];
  await work();
  return (100 * (cpuMsOf(pids) - cpuMs)) / (performance.now() - startMs);
}
