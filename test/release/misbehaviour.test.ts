import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:net';
import test from 'ava';
import type { Browser } from 'playwright-core';
import { launchBrowser } from '#test/support/console/browser.ts';
import { type ComparedProxy, startProxies } from '#test/support/ingress/compared-proxies.ts';
import { BEHAVIOURS, Executions, WHOLE_BODY } from '#test/support/ingress/misbehaving-task.ts';
import { PlanLab } from '#test/support/ingress/plan-lab.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* The table of misbehaviour: curl and Chromium, which repeat requests by themselves, through Shoal, nginx and Caddy. */

const closing = new AsyncDisposableStack();
const executions = new Executions();
let proxies: ComparedProxy[];
let browser: Browser;

test.before(async () => {
  const lab = closing.use(new PlanLab());
  const tasks = await Promise.all(['a', 'b', 'c'].map((id) => lab.listen(id, executions.task())));
  proxies = await startProxies(tasks, closing);
  browser = closing.use(await launchBrowser());
});

test.after.always(() => closing.disposeAsync());

interface Question {
  readonly path: string;
  /** Absent for GET. */
  readonly bodyBytes: number | undefined;
  readonly leavesAfterMs: number;
}

/** `error`: the client reports one, and so takes no answer for whole. */
type Outcome = `${number}` | 'error' | 'wrong body';
type Client = (proxy: ComparedProxy, question: Question) => Promise<Outcome>;

const outcomeOf = (status: number, body: string): Outcome =>
  status === 200 && body !== WHOLE_BODY ? 'wrong body' : `${status}`;

function curl(version: string, isKept = false): Client {
  return ({ httpsPort }, { path, bodyBytes, leavesAfterMs }) => {
    const origin = `https://localhost:${httpsPort}`;
    const common = ['-sk4', version, '--noproxy', '*'];
    const first = isKept ? [...common, '-o', '/dev/null', `${origin}/answers/`, '--next'] : [];
    const body = bodyBytes === undefined ? [] : ['--data-binary', '@-'];
    const args = [
      ...first,
      ...common,
      '-m',
      `${leavesAfterMs / 1_000}`,
      ...body,
      '-w',
      '%{http_code}',
      origin + path,
    ];
    return new Promise((resolve) => {
      const child = execFile('curl', args, (error, out) =>
        resolve(error ? 'error' : outcomeOf(Number(out.slice(-3)), out.slice(0, -3))),
      );
      child.stdin?.on('error', () => undefined).end(Buffer.alloc(bodyBytes ?? 0, 'x'));
    });
  };
}

/** The page's own request leaves a kept connection. */
function chromium(scheme: 'http' | 'https'): Client {
  return async (proxy, question) => {
    await using context = await browser.newContext({ ignoreHTTPSErrors: true });
    const page = await context.newPage();
    await page.goto(`${scheme}://localhost:${proxy[`${scheme}Port`]}/answers/`);
    const answer = await page.evaluate(async ({ path, bodyBytes, leavesAfterMs }) => {
      const post = bodyBytes === undefined ? {} : { method: 'POST', body: 'x'.repeat(bodyBytes) };
      const sent = fetch(path, { ...post, signal: AbortSignal.timeout(leavesAfterMs) });
      return await sent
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

for (const behaviour of Object.keys(BEHAVIOURS))
  test.serial(`a task that ${behaviour}`, async (t) => {
    t.timeout(10 * 60_000);
    for (const { name, send, bodyBytes } of CELLS) {
      // Chromium takes a reset during its upload for a stale connection, unless the answer is an error.
      const mayRepeat =
        bodyBytes === undefined || (name === 'upload by Chromium, kept' && CUT_SUCCESS.test(behaviour));
      const resultAt = async (proxy: ComparedProxy) => {
        const id = randomUUID();
        const outcome = await send(proxy, { path: `/${behaviour}/${id}`, bodyBytes, leavesAfterMs: 4_000 });
        return { proxy, outcome, runs: executions.countOf(id) };
      };
      const results = await Promise.all(proxies.map(resultAt));
      const own = results.filter(({ proxy }) => isShoal(proxy));
      const differs = own.some(
        ({ outcome }) => !results.some((other) => !isShoal(other.proxy) && other.outcome === outcome),
      );
      t.log(
        `${differs ? 'DIFFERS ' : ''}${name}: ${results.map(({ proxy, outcome, runs }) => `${proxy.name} ${outcome} ×${runs}`).join(', ')}`,
      );
      for (const { proxy, outcome, runs } of own) {
        t.true(runs >= 1 && runs <= (mayRepeat ? 2 : 1), `${name} at ${proxy.name} ran ${runs} times`);
        // HAProxy takes any end of the connection for the end of a body that has neither length nor chunks.
        if (behaviour !== 'resets-in-unsized-body') t.not(outcome, 'wrong body', `${name} at ${proxy.name}`);
      }
    }
  });

test.serial('a client that leaves', async (t) => {
  for (const { name, send, bodyBytes } of CELLS)
    for (const proxy of proxies.filter(isShoal)) {
      const id = randomUUID();
      t.is(await send(proxy, { path: `/hangs-in-chunks/${id}`, bodyBytes, leavesAfterMs: 1_000 }), 'error');
      await waitFor(`the task knows of ${name}`, () => executions.hasEnded(id));
      t.is(executions.countOf(id), 1, name);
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
