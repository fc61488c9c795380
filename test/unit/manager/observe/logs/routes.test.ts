import test from 'ava';
import type { LogBroker, LogPiece } from '#manager/observe/logs/broker.ts';
import type { TaskId } from '#proto/types/ids.ts';
import { callRoutes } from '#test/support/routes.ts';
import { placeTask } from '#test/support/store-changes.ts';
import { ApiLab, node, web } from '../../api/lab.ts';

type Read = Parameters<LogBroker['read']>;

async function setUp(): Promise<{ lab: ApiLab; asked: Read[]; id: string }> {
  const requests: Read[] = [];
  const logs: Pick<LogBroker, 'read' | 'readAccessLogs' | 'summarizeRequests' | 'search'> = {
    summarizeRequests: () => Promise.resolve({ Rows: [], Nodes: [] }),
    async *search({ caller, ...query }) {
      yield Buffer.from(JSON.stringify({ ...query, caller: caller.name }));
    },
    async *readAccessLogs(query) {
      yield Buffer.from(JSON.stringify({ ...query, sinceNs: query.sinceNs?.toString() }));
    },
    async *read(...args: Read): AsyncGenerator<LogPiece[]> {
      requests.push(args);
      const who = { taskId: 't' as TaskId, serviceId: 's' as never, nodeId: 'n' as never };
      yield [{ ...who, stderr: false, at: '2026-01-01T00:00:00Z', atNs: 0n, data: Buffer.from('hello\n') }];
    },
  };
  const lab = await ApiLab.open({ logs });
  return { lab, asked: requests, id: await lab.create(web()) };
}

async function raw(
  lab: ApiLab,
  target: string,
): Promise<{ status: number; type: string | undefined; text: string }> {
  const call = { method: 'GET', target, headers: {}, body: new Uint8Array() };
  const { status, headers, body } = await callRoutes(lab.api.routes, call, new AbortController().signal);
  return { status, type: headers['content-type'], text: body.toString() };
}

test('logs: the output of a service is multiplexed, with its own content type since API 1.42', async (t) => {
  const { lab, asked, id } = await setUp();
  await using _ = lab;
  const answer = await raw(
    lab,
    '/v1.44/services/web/logs?stdout=1&details=1&timestamps=1&tail=3&since=1.5&follow=0',
  );
  t.is(answer.type, 'application/vnd.docker.multiplexed-stream');
  t.is(
    answer.text.slice(8),
    '2026-01-01T00:00:00Z com.docker.swarm.node.id=n,com.docker.swarm.service.id=s,com.docker.swarm.task.id=t hello\n',
  );
  t.like(asked[0], {
    0: { serviceId: id },
    1: { stdout: true, stderr: false, follow: false, tail: 3, sinceNs: 1_500_000_000n },
  });
  t.is((await raw(lab, '/v1.41/services/web/logs?stderr=1')).type, 'application/vnd.docker.raw-stream');
});

test('logs: the output of a terminal is returned unchanged', async (t) => {
  const { lab } = await setUp();
  await using _ = lab;
  await lab.create(web({ Name: 'tty', TaskTemplate: { ContainerSpec: { Image: 'nginx:1', TTY: true } } }));
  const answer = await raw(lab, '/services/tty/logs?stdout=1');
  t.deepEqual(answer, { status: 200, type: 'application/vnd.docker.raw-stream', text: 'hello\n' });
});

test('logs: a task is found by the prefix of its id', async (t) => {
  const { lab, asked, id } = await setUp();
  await using _ = lab;
  await lab.write(node('n1'));
  const task = await placeTask(lab.opened, { service: id, slot: 1, node: 'n1' });
  t.is((await raw(lab, `/tasks/${task.slice(0, 12)}/logs?stdout=1&tail=all&until=0`)).status, 200);
  t.deepEqual(asked[0]?.slice(0, 2), [{ taskId: task }, { stdout: true, stderr: false, follow: false }]);
});

test('logs: unsupported options are refused', async (t) => {
  const { lab } = await setUp();
  await using _ = lab;
  const refusals: readonly (readonly [target: string, status: number, message: string])[] = [
    ['/services/web/logs', 400, 'Bad parameters: you must choose at least one stream'],
    ['/services/web/logs?stdout=1&tail=few', 400, 'tail value must be a positive integer or "all"'],
    ['/services/web/logs?stdout=1&tail=-1', 400, 'negative tail values not supported'],
    ['/services/web/logs?stdout=1&since=then', 400, 'invalid timestamp: then'],
    ['/services/nope/logs?stdout=1', 404, 'service nope not found'],
    ['/tasks/nope/logs?stdout=1', 404, 'task nope not found'],
  ];
  for (const [target, status, message] of refusals)
    t.deepEqual(await lab.get(target), { status, body: { message } }, target);
});

test('access log: a name selects a service or a host, and other input is refused', async (t) => {
  const { lab, id } = await setUp();
  await using _ = lab;
  const ask = (query: string): ReturnType<typeof raw> => raw(lab, `/shoal/access-log?${query}`);
  const expected = { serviceId: id, follow: true, sinceNs: '1500000000', tail: 3 };
  t.deepEqual(JSON.parse((await ask('name=web&follow=1&since=1.5&tail=3')).text), expected);
  t.deepEqual(JSON.parse((await ask('name=Shop.test')).text), { host: 'shop.test', follow: false });
  t.like(JSON.parse((await ask('name=https://shop.test:8443/')).text), { host: 'shop.test' });
  for (const name of ['https://shop.test/api', 'web/admin', 'a.test,b.test'])
    t.regex((await ask(`name=${name}`)).text, /expected one service or one host/);
  t.is((await ask('name=wbe')).status, 404);
  t.regex((await ask('tail=100001')).text, /expected at most 100000/);
});

test('search: names and conditions reach the broker with the caller', async (t) => {
  const { lab } = await setUp();
  await using _ = lab;
  const { text } = await raw(
    lab,
    '/shoal/logs?name=a&name=b&text=x&regex=y%2B&ignore-case=1&field=n>=5&tail=3',
  );
  t.deepEqual(JSON.parse(text), {
    ...{ caller: 'administrator', names: ['a', 'b'], follow: false, tail: 3, before: 0, after: 0 },
    ...{ text: 'x', pattern: 'y+', ignoresCase: true, fields: ['n>=5'] },
  });
});

test('search: bad input is refused before any node is asked', async (t) => {
  const { lab } = await setUp();
  await using _ = lab;
  const refusals = {
    'regex=(': /invalid regex: .*Unterminated group/,
    'regex=a&regex=b': /regex is given 2 times/,
    'field=level': /expected a condition such as level=error/,
    'field=n>many': /expected a number after >/,
    'name=': /name has 0 characters/,
    [`text=${'x'.repeat(1_001)}`]: /expected 1 to 1000/,
    'tail=100001': /expected at most 100000/,
    'since=2&until=1': /until is before since/,
    'follow=1&until=1': /exclude each other/,
  };
  for (const [query, message] of Object.entries(refusals)) {
    const { status, text } = await raw(lab, `/shoal/logs?${query}`);
    t.is(status, 400);
    t.regex(text, message);
  }
});
