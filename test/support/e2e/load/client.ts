import type { Site } from '#deploy/demo/site.ts';
import { httpsClients } from './https-clients.ts';
import { type Client, portClients } from './port-clients.ts';
import { slowPosters } from './slow-posts.ts';

/* A process that sends requests to the servers of a load test, at a given pace, until it is told to stop. */

export interface LoadOrder {
  /** Addresses of the nodes. */
  readonly hosts: readonly string[];
  /** If present, requests go to this route by HTTPS, else to the published ports. */
  readonly site?: Site;
  /** All requests together; by default as many as possible. */
  readonly perSecond?: number;
  /** Adds clients whose POSTs each stay open for a while. */
  readonly hasSlowPosts?: boolean;
}

export interface LoadCount {
  /** By the kind of client. */
  readonly answered: Readonly<Record<string, number>>;
  /** Datagrams that were sent again because no answer came, and streams of HTTP/2 that crossed a GOAWAY. */
  readonly repeated: number;
  /** Time, kind, host and reason of each. */
  readonly failures: readonly string[];
}

const REPORT_MS = 200;
const FAILURES_MAX = 1_000;

const answered: Record<string, number> = {};
const failures: string[] = [];
let repeated = 0;
let isStopping = false;

/** Resolves when the next request is due. A delay is not caught up by sending faster. */
function pace(perSecond: number | undefined): () => Promise<void> {
  const stepMs = perSecond === undefined ? 0 : 1_000 / perSecond;
  let dueMs = performance.now();
  return async () => {
    const nowMs = performance.now();
    dueMs = Math.max(dueMs + stepMs, nowMs);
    const waitMs = dueMs - nowMs;
    if (waitMs >= 1) await new Promise((resolve) => setTimeout(resolve, waitMs));
  };
}

async function run({ kind, ask }: Client, host: string, due: () => Promise<void>): Promise<void> {
  answered[kind] ??= 0;
  while (!isStopping) {
    await due();
    const startedAt = new Date().toISOString();
    try {
      await ask();
      answered[kind]++;
    } catch (error) {
      if (failures.length < FAILURES_MAX)
        failures.push(`${startedAt} ${kind} ${host}: ${(error as Error).message}`);
    }
  }
}

process.once('message', ({ hosts, site, perSecond, hasSlowPosts }: LoadOrder) => {
  const due = pace(perSecond);
  const onRepeat = (): void => void repeated++;
  const running = hosts.flatMap((host) => {
    const clients = site === undefined ? portClients(host, onRepeat) : httpsClients(host, site, onRepeat);
    if (hasSlowPosts) clients.push(...slowPosters(host, site));
    return clients.map((client) => run(client, host, due));
  });
  const report = (): void => void process.send?.({ answered, repeated, failures } satisfies LoadCount);
  const reports = setInterval(report, REPORT_MS);
  process.once('message', async () => {
    isStopping = true;
    await Promise.all(running);
    clearInterval(reports);
    report();
    process.disconnect?.();
    process.exit();
  });
});
process.on('disconnect', () => process.exit());
