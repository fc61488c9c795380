import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { addAbortListener, once } from 'node:events';
import { connect } from 'node:net';
import test from 'ava';
import type { Browser, Page } from 'playwright-core';
import { memoize } from '#proto/base/memoize.ts';
import { launchBrowser } from '#test/support/console/browser.ts';
import { type ComparedProxy, startProxies } from '#test/support/ingress/compared-proxies.ts';
import { BEHAVIOURS, Executions, WHOLE_BODY } from '#test/support/ingress/misbehaving-task.ts';
import { PlanLab } from '#test/support/ingress/plan-lab.ts';
import { IS_EXHAUSTIVE } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';

/*
 * The table of misbehaviour: curl and Chromium, which repeat requests by themselves, through Shoal, nginx and Caddy. Run it as
 * its release part, in a network namespace: Chromium aborts all requests when an address of its machine changes.
 */

const closing = new AsyncDisposableStack();
const executions = new Executions();
let proxies: ComparedProxy[];
let browser: Browser;

test.before(async () => {
  const lab = closing.use(new PlanLab());
  const tasks = await Promise.all(['a', 'b', 'c'].map((id) => lab.listen(id, executions.task())));
  // The results of nginx and Caddy are only logged.
  proxies = (await startProxies(tasks, closing)).filter((proxy) => IS_EXHAUSTIVE || isShoal(proxy));
  browser = closing.use(await launchBrowser());
});

test.after.always(() => closing.disposeAsync());

interface Question {
  readonly path: string;
  /** Absent for GET. */
  readonly bodyBytes: number | undefined;
  /** Makes the client leave. */
  readonly signal: AbortSignal;
}

/** `error`: the client reports one, and so takes no answer for whole. */
type Outcome = `${number}` | 'error' | 'wrong body';
type Client = (proxy: ComparedProxy, question: Question) => Promise<Outcome>;

const outcomeOf = (status: number, body: string): Outcome =>
  status === 200 && body !== WHOLE_BODY ? 'wrong body' : `${status}`;

function curl(version: string, isKept = false): Client {
  return ({ httpsPort }, { path, bodyBytes, signal }) => {
    const origin = `https://localhost:${httpsPort}`;
    const common = ['-sk4', version, '--noproxy', '*'];
    const first = isKept ? [...common, '-o', '/dev/null', `${origin}/answers/`, '--next'] : [];
    const body = bodyBytes === undefined ? [] : ['--data-binary', '@-'];
    const args = [...first, ...common, ...body, '-w', '%{http_code}', origin + path];
    return new Promise((resolve) => {
      const child = execFile('curl', args, { signal }, (error, out) =>
        resolve(error ? 'error' : outcomeOf(Number(out.slice(-3)), out.slice(0, -3))),
      );
      child.stdin?.on('error', () => undefined).end(Buffer.alloc(bodyBytes ?? 0, 'x'));
    });
  };
}

/** Each proxy has a page of its own. A first request leaves a kept connection. */
function chromium(scheme: 'http' | 'https'): Client {
  const pageOf = memoize(new WeakMap<ComparedProxy, Promise<Page>>(), async (proxy) => {
    const page = await browser.newPage({ ignoreHTTPSErrors: true });
    page.on('requestfailed', (request) => {
      if (request.failure()?.errorText === 'net::ERR_NETWORK_CHANGED')
        throw new Error('an address of this machine has changed, so Chromium aborted its request');
    });
    await page.goto(`${scheme}://localhost:${proxy[`${scheme}Port`]}/answers/`, { timeout: 0 });
    return page;
  });
  return async (proxy, { signal, ...question }) => {
    const page = await pageOf(proxy);
    using _leaving = addAbortListener(signal, () => void page.evaluate('window.stop()'));
    const answer = await page.evaluate(async ({ path, bodyBytes }) => {
      await (await fetch('/answers/')).text();
      return await fetch(path, bodyBytes === undefined ? {} : { method: 'POST', body: 'x'.repeat(bodyBytes) })
        .then(async (response) => [response.status, await response.text()] as const)
        .catch(() => undefined);
    }, question);
    return answer === undefined ? 'error' : outcomeOf(...answer);
  };
}

const CLIENTS = {
  'curl, new': curl('--http1.1'),
  'curl, kept': curl('--http1.1', true),
  'curl, HTTP/2': curl('--http2'),
  'Chromium, kept': chromium('http'),
  'Chromium, HTTP/2': chromium('https'),
};
const BODIES = { GET: undefined, POST: 100, upload: 3_000_000 };
const CELLS = Object.entries(CLIENTS).flatMap(([client, send]) =>
  Object.entries(BODIES).map(([kind, bodyBytes]) => ({ name: `${kind} by ${client}`, send, bodyBytes })),
);
const CUT_SUCCESS = /^(closes|resets)-in-(.*body|chunks)$/;
const isShoal = ({ name }: ComparedProxy): boolean => name.startsWith('Shoal');

/**
 * HAProxy takes any end of the connection for the end of a body that has neither length nor chunks. Version 2.6 lifts the route's
 * timeout for such a body only once the request has been sent.
 */
function mayLookComplete(behaviour: string, cell: string, proxy: ComparedProxy): boolean {
  if (behaviour === 'resets-in-unsized-body') return true;
  return behaviour === 'hangs-in-unsized-body' && cell.startsWith('upload') && proxy.name.includes('2.6');
}

/** The client's patience begins when a task has the request. On a busy machine, it could otherwise leave before it has sent that. */
async function ask(
  { name, send, bodyBytes }: (typeof CELLS)[number],
  proxy: ComparedProxy,
  behaviour: string,
  leavesAfterMs: number,
) {
  const [id, leaving] = [randomUUID(), new AbortController()];
  const sent = send(proxy, { path: `/${behaviour}/${id}`, bodyBytes, signal: leaving.signal });
  const arrival = waitFor(
    `${name} reaches a task through ${proxy.name}`,
    () => executions.countOf(id) > 0,
    120_000,
  );
  // A request that nginx or Caddy loses is logged with 0 runs.
  await (isShoal(proxy) ? arrival : arrival.catch(() => undefined));
  using _timer = setTimeout(() => leaving.abort(), leavesAfterMs);
  return { id, outcome: await sent };
}

/** The sample has each client and each body in every row, and always the POSTs that a client may repeat by itself. */
function cellsOf(row: number): typeof CELLS {
  const kinds = Object.keys(BODIES).length;
  const hasTurn = (at: number): boolean => (row + Math.floor(at / kinds)) % kinds === at % kinds;
  return CELLS.filter(({ name }, at) => IS_EXHAUSTIVE || hasTurn(at) || /^POST .*kept$/.test(name));
}

for (const [row, behaviour] of Object.keys(BEHAVIOURS).entries())
  test.serial(`a task that ${behaviour}`, async (t) => {
    t.timeout(10 * 60_000);
    for (const cell of cellsOf(row)) {
      const { name, bodyBytes } = cell;
      // Chromium takes a reset during its upload for a stale connection, unless the answer is an error.
      const mayRepeat =
        bodyBytes === undefined || (name === 'upload by Chromium, kept' && CUT_SUCCESS.test(behaviour));
      const resultAt = async (proxy: ComparedProxy) => {
        const { id, outcome } = await ask(cell, proxy, behaviour, 4_000);
        return { proxy, outcome, runs: executions.countOf(id) };
      };
      const results = await Promise.all(proxies.map(resultAt));
      const own = results.filter(({ proxy }) => isShoal(proxy));
      const differs = own.some(
        ({ outcome }) => !results.some((other) => !isShoal(other.proxy) && other.outcome === outcome),
      );
      t.log(
        `${IS_EXHAUSTIVE && differs ? 'DIFFERS ' : ''}${name}: ${results.map(({ proxy, outcome, runs }) => `${proxy.name} ${outcome} ×${runs}`).join(', ')}`,
      );
      for (const { proxy, outcome, runs } of own) {
        t.true(runs <= (mayRepeat ? 2 : 1), `${name} at ${proxy.name} ran ${runs} times`);
        if (!mayLookComplete(behaviour, name, proxy))
          t.not(outcome, 'wrong body', `${name} at ${proxy.name}`);
      }
    }
  });

test.serial('a client that leaves', async (t) => {
  for (const cell of CELLS)
    for (const proxy of proxies.filter(isShoal)) {
      const { id, outcome } = await ask(cell, proxy, 'hangs-in-chunks', 200);
      t.is(outcome, 'error');
      await waitFor(`the task knows of ${cell.name}`, () => executions.hasEnded(id));
      t.is(executions.countOf(id), 1, cell.name);
    }
});

test.serial('a client that stalls in its upload', async (t) => {
  for (const proxy of proxies.filter(isShoal)) {
    const id = randomUUID();
    const socket = connect(proxy.httpPort, '127.0.0.1');
    socket.write(`POST /hangs/${id} HTTP/1.1\r\nHost: localhost\r\nContent-Length: 100\r\n\r\nhalf`);
    const [answer] = await once(socket, 'data');
    socket.destroy();
    t.regex(`${answer}`, /^HTTP\/1.1 (400|408|504)/);
    t.log(`${proxy.name}: ${`${answer}`.split('\r')[0]}`);
    await waitFor('the task knows', () => executions.hasEnded(id));
    t.is(executions.countOf(id), 1);
  }
});
