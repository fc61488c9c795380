import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { accessLogService } from '#agent/ingress/requests/access-log-service.ts';
import { pathPatternOf } from '#agent/ingress/requests/summary/path-pattern.ts';
import { warningsOf } from '#deploy/cli/route/top.ts';
import { summarizeRequests } from '#manager/observe/logs/request-summary.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { AccessSummaryRequest } from '#proto/gen/shoal.ts';
import { PATHS_MAX } from '#proto/logs/request-table.ts';
import type { CallInfo, RpcDialer } from '#proto/rpc/types.ts';
import { openTestStoreWith } from '#test/support/local-log.ts';
import { nodeReady } from '#test/support/store-changes.ts';
import { type Fields, requestLine } from './lines.ts';

/** The requests in each file of a node's log, the current one first; or the error with which the node responds. */
type NodeLog = readonly (readonly Fields[])[] | ShoalError;

const ALL = { allServices: true, serviceIds: [], host: '', sinceMs: 0, untilMs: 2e12, byPath: true };

function recordOf(fields: Fields): string {
  const [service] = (fields.route ?? 'web/').split('/');
  return `2023-11-14T22:13:20.000000000+00:00 stdout F ${service}\t${requestLine({ transferMs: 0, ...fields })}\n`;
}

async function summaryOf(
  t: ExecutionContext,
  logs: Record<string, NodeLog>,
  query: Partial<AccessSummaryRequest> = {},
) {
  const client = (_service: string, addr: string): object => ({
    async summarize(request: AccessSummaryRequest, info: CallInfo) {
      const log = logs[addr.replace(/:.*/, '')] ?? [];
      if (log instanceof ShoalError) throw log;
      const folder = mkdtempSync(join(tmpdir(), 'shoal-summary-'));
      t.teardown(() => rmSync(folder, { recursive: true }));
      for (const [number, lines] of log.entries())
        writeFileSync(
          join(folder, `access.log${number ? `.${number}` : ''}`),
          `damaged\n${lines.map(recordOf).join('')}cut`,
        );
      return await accessLogService({ folder, hostname: 'n' }).summarize(Object.create(request), info);
    },
  });
  await using opened = await openTestStoreWith(Object.keys(logs).map((name) => nodeReady(name)));
  const modules = { store: opened.store, dialer: { client: client as RpcDialer['client'] } };
  return await summarizeRequests({ ...ALL, ...query }, modules, new AbortController().signal);
}

function times(count: number, fieldsOf: (at: number) => Fields): Fields[] {
  return Array.from({ length: count }, (_, at) => fieldsOf(at));
}

test('summary: percentiles are those of all nodes and files together, and a cut response is an error', async (t) => {
  const fast = times(96, (at) => ({ durationMs: at + 1 }));
  const slow = [{ status: 404 }, { status: 502 }, { termination: 'SD' }, {}].map((more, at) => ({
    ...more,
    durationMs: 1_234 + at * 1_000,
  }));
  const { Rows, Nodes } = await summaryOf(t, { a: [fast.slice(50), fast.slice(0, 50)], b: [slow] });
  t.deepEqual(Rows, [
    {
      Service: 'web',
      Route: '',
      Path: '/cart',
      Requests: 100,
      ClientErrors: 1,
      ServerErrors: 2,
      P50Ms: 50,
      P99Ms: 3_200,
    },
  ]);
  t.deepEqual(warningsOf({ Rows, Nodes }, 'path'), []);
});

test('summary: selects by time, service and host', async (t) => {
  const a = [[{ atMs: 1 }, { route: 'api/v1', host: 'API.test:443', atMs: 2 }, { route: '-', atMs: 3 }]];
  const routes = async (query: Partial<AccessSummaryRequest>): Promise<string[]> =>
    (await summaryOf(t, { a }, query)).Rows.map(({ Service, Route }) => `${Service}/${Route}`);
  t.deepEqual(await routes({ sinceMs: 2, untilMs: 2 }), ['api/v1']);
  t.deepEqual(await routes({ host: '*.test', allServices: false, serviceIds: ['web'] }), ['web/']);
  t.deepEqual(await routes({ host: 'api.test' }), ['api/v1']);
  t.deepEqual(await routes({ allServices: false }), []);
});

test('summary: among too many paths a frequent one stays exact, no request is lost, and a warning says so', async (t) => {
  const crowd = times(30_000, (at) => (at > 25_000 && at % 100 === 0 ? {} : { path: `/post-${at}` }));
  const summary = await summaryOf(t, { a: [crowd], b: [times(2_000, (at) => ({ path: `/user-${at}` }))] });
  t.is(summary.Rows.length, PATHS_MAX + 1);
  t.is(
    summary.Rows.reduce((sum, { Requests }) => sum + Requests, 0),
    32_000,
  );
  t.is(summary.Rows.find(({ Path }) => Path === '/cart')?.Requests, 49);
  t.regex(warningsOf(summary, 'path').join(), /^there are more than 1000 paths, so 30952 requests/);
});

test('summary: names the nodes that cannot be read, and those whose log begins too late', async (t) => {
  const full = [4_000, 3_000, 2_000, 1_000].map((atMs) => [{ atMs }]);
  const logs = {
    a: full,
    b: new ShoalError('UNAVAILABLE', 'no answer'),
    c: new ShoalError('NOT_IMPLEMENTED', ''),
  };
  const summary = await summaryOf(t, logs, { byPath: false });
  t.like(summary.Rows, [{ Requests: 4, Path: undefined }]);
  t.deepEqual(warningsOf(summary, 'route'), [
    'the log of node a is full, and has no requests before 1970-01-01T00:00:01.000Z',
    'the requests of node b are missing: no answer',
    'the requests of node c are missing: its daemon needs an upgrade',
  ]);
  t.deepEqual(warningsOf(await summaryOf(t, { a: full }, { sinceMs: 1_000 }), 'path'), []);
});

test('path pattern: ids become :id, and all other text stays', (t) => {
  const patterns = {
    '\\/users\\/42\\/orders\\/7.json': '/users/:id/orders/:id.json',
    '/files/123e4567-e89b-12d3-a456-426614174000/': '/files/:id/',
    '/commit/9fceb02d0ae598e95dc970b74767f19372d61af8': '/commit/:id',
    '/v2/1.2.3/internationalization/oauth2': '/v2/1.2.3/internationalization/oauth2',
    '\\/caf\\u00c3\\u00a9\\t\\u001b[2J': '/café\t\x1b[2J',
    [`/${'a'.repeat(1_000)}`]: `/${'a'.repeat(199)}…`,
    '': '-',
  };
  for (const [path, pattern] of Object.entries(patterns)) t.is(pathPatternOf(path), pattern);
});
