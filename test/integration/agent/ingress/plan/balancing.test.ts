import http from 'node:http';
import https from 'node:https';
import test from 'ava';
import type { RouteTask } from '#proto/types/ingress/state.ts';
import { freePort } from '#test/support/free-port.ts';
import { type ListeningTask, PlanLab, type Question, taskAt } from '#test/support/ingress/plan-lab.ts';
import { servedRoute } from '#test/support/ingress/served-route.ts';
import { waitFor } from '#test/support/wait-for.ts';

const POST = { method: 'POST', body: 'order' };
const STRIPPING = { path: '/a', 'strip-path': 'true', sticky: 'task', 'rate-limit': '1/h' };
const lab = new PlanLab();
/** The methods of the requests for which a task has closed its connection. */
const dropped: string[] = [];
const stoppable = new Map<string, ListeningTask>();

test.before(async () => {
  for (const id of ['dying', 'restarting', 'one', 'two', 'near']) stoppable.set(id, await lab.echoTask(id));
  const own = (...ids: string[]): ListeningTask[] => ids.flatMap((id) => stoppable.get(id) ?? []);
  const [a, b, c] = [await lab.echoTask('a'), await lab.echoTask('b'), await lab.echoTask('c')];
  const canary = { ...(await lab.echoTask('canary')), isCanary: true };
  const dropping = http.createServer(({ method = '', socket }) => dropped.push(method) && socket.destroy());
  const drops = await lab.listen('drops', dropping);
  const refusing = [taskAt('x', await freePort()), taskAt('y', await freePort())];
  const header = { name: 'X-Canary', value: 'always' };
  const local = (...tasks: RouteTask[]) => ({ localTaskIds: tasks.map(({ id }) => id) });
  await lab.start([
    servedRoute('local', [a, b, c], { sticky: 'task', https: 'off' }, local(b, c)),
    servedRoute('local-none', [a, b], {}, local()),
    servedRoute('local-dies', [a, ...own('near')], {}, local(...own('near'))),
    servedRoute('local-canary', [a, canary], {}, local(a)),
    servedRoute('kept', [a]),
    servedRoute('own', [a]),
    servedRoute('refusing', [...refusing, a]),
    servedRoute('drops', [drops, a], { sticky: 'task' }),
    servedRoute('silent', [await lab.listen('silent', http.createServer())], { timeout: '1s' }),
    servedRoute('starting', []),
    servedRoute('never', [], { hold: '1s' }),
    servedRoute('dying', own('dying'), STRIPPING),
    servedRoute('restarting', own('restarting')),
    servedRoute('sticky', own('one', 'two'), { sticky: 'true' }),
    servedRoute('canary', [a, b, c, canary], { https: 'off' }, { canary: { percent: 10, header } }),
    servedRoute('forced', [a, canary], { sticky: 'task' }, { canary: { percent: 0, header } }),
  ]);
});

test.after.always(() => lab[Symbol.asyncDispose]());

const isHeld = (name: string): Promise<boolean> =>
  waitFor('the held line', () => lab.logLines.includes(`held ${name}/`));

async function tasksOf(count: number, url: string, question?: Question): Promise<string[]> {
  const tasks = [];
  while (tasks.length < count) tasks.push((await lab.echo(url, question)).task);
  return tasks;
}

test('retries: a refused connection costs no POST, and the task is avoided afterwards', async (t) => {
  t.deepEqual(await tasksOf(9, 'https://refusing.test/', POST), Array(9).fill('a'));
  const lines = (): string[] => lab.logLines.filter((line) => line.includes('\trefusing/\t'));
  await waitFor('the lines', () => lines().length === 9);
  t.true(lines().filter((line) => !/\t--\t0\t/.test(line)).length <= 2, lines().join('\n'));
});

test('retries: a request that was sent is repeated only if it is idempotent', async (t) => {
  const headers = { cookie: 'task=drops' };
  t.is((await lab.echo('https://drops.test/', { headers })).task, 'a');
  t.is(await lab.status('https://drops.test/', { ...POST, headers }), 502);
  t.deepEqual(dropped, ['GET', 'POST']);
  t.like(await lab.lineOf('\tdrops/\t'), { status: 200, taskId: 'a', failedTaskId: 'drops' });
});

test('connections to a task: a POST has one of its own, which ends with it', async (t) => {
  const agent = new https.Agent({ keepAlive: true });
  t.teardown(() => agent.destroy());
  const ports = new Set<number>();
  for (const question of [{}, POST, POST, POST])
    ports.add((await lab.echo('https://own.test/', { ...question, agent })).peerPort);
  t.is(ports.size, 4);
});

test('connections to a task: those of GET are reused, but only within the same second', async (t) => {
  // Each thread of HAProxy has a pool of its own, and a kept client stays with one thread.
  const agent = new https.Agent({ keepAlive: true });
  t.teardown(() => agent.destroy());
  const peerPort = async (): Promise<number> => (await lab.echo('https://kept.test/', { agent })).peerPort;
  await waitFor('a reused connection', async () => new Set([await peerPort(), await peerPort()]).size === 1);
  const ports = new Set<number>();
  const first = await peerPort();
  const untilMs = Date.now() + 1_100;
  // Steady requests keep the pool from closing the connection by itself.
  await waitFor('the next second', async () => ports.add(await peerPort()) && Date.now() > untilMs);
  t.not(await peerPort(), first);
});

test('timeout: a silent task gives status 504', async (t) => {
  t.is(`${(await lab.ask('https://silent.test/')).body}`, '504 Gateway Timeout\n');
});

test('holding: a request with a large body waits for the first task', async (t) => {
  const echo = lab.echo('https://starting.test/', { method: 'POST', body: Buffer.alloc(1_000_000) });
  await isHeld('starting');
  await lab.addTasks(servedRoute('starting', [await lab.echoTask('first')]));
  t.like(await echo, { task: 'first', bodyBytes: 1_000_000 });
});

test('holding: it ends with status 503', async (t) => {
  t.is(`${(await lab.ask('https://never.test/')).body}`, '503 Service Unavailable\n');
});

test('holding: a request that finds the only task dead waits for its successor, and passes the rules once', async (t) => {
  stoppable.get('dying')?.stop();
  const reply = lab.ask('https://dying.test/a/a/b', POST);
  await isHeld('dying');
  await lab.addTasks(servedRoute('dying', [await lab.echoTask('successor')], STRIPPING));
  const { headers, body } = await reply;
  t.like(JSON.parse(`${body}`), { url: '/a/b', bodyBytes: 5, headers: { 'x-forwarded-for': '127.0.0.1' } });
  t.deepEqual(headers['set-cookie'], ['task=successor; Path=/a; HttpOnly; SameSite=Lax; Secure']);
  t.false(Object.keys(headers).some((name) => name.includes('shoal')));
  t.like(await lab.lineOf('\tdying/\t'), { status: 200, taskId: 'successor' });
});

test('holding: a task that listens again gets requests again', async (t) => {
  stoppable.get('restarting')?.stop();
  const echo = lab.echo('https://restarting.test/', POST);
  await isHeld('restarting');
  await lab.echoTask('again', stoppable.get('restarting')?.port);
  t.is((await echo).task, 'again');
});

test('sticky cookie: a client stays with its task until that dies', async (t) => {
  const cookieOf = async (cookie: string): Promise<string | undefined> =>
    (await lab.ask('https://sticky.test/', { headers: { cookie } })).headers['set-cookie']?.[0]?.split(
      ';',
    )[0];
  for (const other of ['', 'shoal-task=gone', 'shoal-task=_again'])
    t.regex((await cookieOf(other)) ?? '', /^shoal-task=(one|two)$/);
  const cookie = 'a=b; shoal-task=one';
  t.deepEqual(await tasksOf(4, 'https://sticky.test/', { headers: { cookie } }), Array(4).fill('one'));
  t.is(await cookieOf(cookie), undefined);
  stoppable.get('one')?.stop();
  t.is(await cookieOf(cookie), 'shoal-task=two');
});

test('canaries: they get their share of the requests', async (t) => {
  t.is((await tasksOf(60, 'http://canary.test/')).filter((task) => task === 'canary').length, 6);
});

test('canaries: the header forces one, against weight and cookie', async (t) => {
  const tasks = (value: string): Promise<string[]> =>
    tasksOf(2, 'https://forced.test/', { headers: { 'x-canary': value, cookie: 'task=a' } });
  t.deepEqual(
    [await tasks('always'), await tasks('never')],
    [
      ['canary', 'canary'],
      ['a', 'a'],
    ],
  );
});

test("prefer=local: the node's own tasks share the requests, unless a cookie names another", async (t) => {
  t.deepEqual([...new Set(await tasksOf(40, 'http://local.test/'))].sort(), ['b', 'c']);
  t.deepEqual(await tasksOf(2, 'http://local.test/', { headers: { cookie: 'task=a' } }), ['a', 'a']);
});

test('prefer=local: all tasks get requests if none is local, and beside a canary', async (t) => {
  t.deepEqual((await tasksOf(2, 'https://local-none.test/')).sort(), ['a', 'b']);
  t.deepEqual((await tasksOf(2, 'https://local-canary.test/')).sort(), ['a', 'canary']);
});

test('prefer=local: if the local task dies, POSTs go to another node without a new plan', async (t) => {
  t.deepEqual(await tasksOf(2, 'https://local-dies.test/', POST), ['near', 'near']);
  stoppable.get('near')?.stop();
  t.deepEqual(await tasksOf(2, 'https://local-dies.test/', POST), ['a', 'a']);
});
