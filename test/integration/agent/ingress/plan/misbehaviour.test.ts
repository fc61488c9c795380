import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { constants } from 'node:http2';
import https from 'node:https';
import { text } from 'node:stream/consumers';
import test from 'ava';
import { causeOf } from '#agent/ingress/requests/cause.ts';
import { type BehaviourName, Executions, WHOLE_BODY } from '#test/support/ingress/misbehaving-task.ts';
import { PlanLab } from '#test/support/ingress/plan-lab.ts';
import { servedRoute } from '#test/support/ingress/served-route.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* Tasks and clients that misbehave. test/release/misbehaviour.test.ts has curl and Chromium, beside nginx and Caddy. */

const lab = new PlanLab();
const executions = new Executions();

test.before(async () => {
  const tasks = await Promise.all(['a', 'b', 'c'].map((id) => lab.listen(id, executions.task())));
  await lab.start([
    servedRoute('web', tasks, { compress: 'true' }),
    servedRoute('impatient', tasks, { timeout: '1s' }),
    servedRoute('starting', []),
  ]);
});

test.after.always(() => lab[Symbol.asyncDispose]());

interface Question {
  readonly host: string;
  readonly path: string;
  readonly method: string;
  readonly body: Buffer | undefined;
  readonly signal?: AbortSignal;
}

/** A status, or how the answer has failed. After `unanswered` and `refused`, clients send a request again by themselves. */
type Outcome = number | 'cut' | 'wrong body' | 'unanswered' | 'refused';

const outcomeOf = (status: number, body: string): Outcome =>
  status === 200 && body !== WHOLE_BODY ? 'wrong body' : status;

async function byHttp1(
  { host, path, method, body, signal }: Question,
  agent?: https.Agent,
): Promise<Outcome> {
  const request = lab.request(`https://${host}${path}`, { method, ...(agent && { agent }) });
  signal?.addEventListener('abort', () => request.destroy());
  const answered = once(request.on('error', () => undefined).end(body), 'response');
  const [response] = (await answered.catch(() => [])) as [IncomingMessage?];
  if (response === undefined) return 'unanswered';
  return await text(response).then(
    (found) => outcomeOf(response.statusCode ?? 0, found),
    () => 'cut',
  );
}

const CLIENTS = {
  'a new connection': (question) => byHttp1(question),

  async 'a kept connection'(question) {
    const agent = new https.Agent({ keepAlive: true });
    await lab.ask(`https://${question.host}/.shoal/health`, { agent });
    return await byHttp1(question, agent).finally(() => agent.destroy());
  },

  async 'HTTP/2'({ host, path, method, body, signal }) {
    const session = (await lab.http2(host)).on('error', () => undefined);
    const stream = session.request({ ':method': method, ':path': path }, { ...(signal && { signal }) });
    let [status, found] = [0, ''];
    stream
      .on('response', (headers) => (status = headers[':status'] ?? 0))
      .on('data', (part) => (found += part));
    await new Promise((resolve) =>
      stream
        .on('error', () => undefined)
        .on('close', resolve)
        .end(body),
    );
    if (stream.rstCode === constants.NGHTTP2_REFUSED_STREAM) return 'refused';
    if (status === 0) return 'unanswered';
    return status === 200 && stream.rstCode !== 0 && found !== WHOLE_BODY ? 'cut' : outcomeOf(status, found);
  },
} satisfies Record<string, (question: Question) => Promise<Outcome>>;

const REQUESTS = {
  GET: { method: 'GET', body: undefined },
  POST: { method: 'POST', body: Buffer.from('order') },
  upload: { method: 'POST', body: Buffer.alloc(3_000_000) },
};

const CELLS = Object.entries(CLIENTS).flatMap(([client, send]) =>
  Object.entries(REQUESTS).map(([kind, request]) => ({ name: `${kind} by ${client}`, send, ...request })),
);

/** HAProxy may see the end of a connection together with the head, and then sends none of it. */
const CUT: readonly Outcome[] = ['cut', 502];
/** HAProxy takes any end of the connection for the end of a body that has neither length nor chunks. */
const OUTCOMES: Readonly<Record<Exclude<BehaviourName, `${string}-in-unsized-body`>, readonly Outcome[]>> = {
  answers: [200],
  'closes-before-head': [502],
  'resets-before-head': [502],
  'closes-after-hints': [502],
  'closes-in-head': [502],
  'resets-in-head': [502],
  'closes-in-body': CUT,
  'resets-in-body': CUT,
  'closes-in-chunks': CUT,
  hangs: [504],
  'hangs-in-body': ['cut', 504],
  'hangs-in-chunks': ['cut', 504],
  'answers-in-chunks': [200],
  // A task that closes with unread data resets its connection, which may discard its answer.
  'answers-early': [200, 502],
  'sends-long-head': [502],
  'sends-no-http': [502],
  'sends-hints': [200],
  'sends-past-length': [200],
};

for (const [behaviour, outcomes] of Object.entries(OUTCOMES))
  test.serial(
    `a task that ${behaviour}: no request runs too often, seems whole, or is missing in the log`,
    async (t) => {
      const host = behaviour.startsWith('hangs') ? 'impatient.test' : 'web.test';
      const isNew = !(await lab.command('show info')).includes('Version: 2.6');
      const check = async ({ name, send, method, body }: (typeof CELLS)[number]): Promise<void> => {
        const id = randomUUID();
        const outcome = await send({ host, path: `/${behaviour}/${id}`, method, body });
        const line = await lab.lineOf(id);
        t.true(outcomes.includes(outcome), `${name}: ${outcome}, ${line.termination}`);
        t.true(executions.countOf(id) <= (method === 'GET' ? 2 : 1), name);
        t.is(lab.linesOf(id).length, 1, name);
        t.regex(line.taskId, /^[abc]$/, name);
        if (outcome === 200) return;
        // HAProxy 3.0 may blame the client once the answer has begun.
        t.regex(causeOf(line) ?? '', isNew && line.taskMs !== undefined ? /./ : /task/, name);
        if (typeof outcome === 'number') t.true(line.status === outcome || outcomes === CUT, name);
      };
      await Promise.all(CELLS.map(check));
      await waitFor('no request is left', async () => !(await lab.command('show sess')).includes('fe=https'));
    },
  );

for (const { name, send, method, body } of CELLS)
  test(`a client that leaves ends its request at the task: ${name}`, async (t) => {
    const [id, leaving] = [randomUUID(), new AbortController()];
    const sent = send({ host: 'web.test', path: `/hangs/${id}`, method, body, signal: leaving.signal });
    await waitFor('the request runs', () => executions.countOf(id) > 0);
    leaving.abort();
    await sent;
    await waitFor('the task knows', () => executions.hasEnded(id));
    const line = await lab.lineOf(id);
    t.deepEqual([executions.countOf(id), line.status, causeOf(line)], [1, undefined, 'the client left']);
  });

test('a client that leaves in the middle of an answer is no failure of the task', async (t) => {
  const id = randomUUID();
  const stream = (await lab.http2('web.test')).request({ ':path': `/hangs-in-chunks/${id}` });
  await once(stream, 'data');
  stream.close(constants.NGHTTP2_CANCEL);
  const line = await lab.lineOf(id);
  t.deepEqual([line.status, causeOf(line)], [200, 'the client left']);
});

test('a held request never runs if its client has left', async (t) => {
  const leaving = new AbortController();
  // The end of a connection is seen only if all its data fit into HAProxy's buffer.
  const cells = CELLS.map((cell) => ({ ...cell, body: cell.body?.subarray(0, 60_000), id: randomUUID() }));
  const sent = cells.map(({ send, method, body, id }) =>
    send({ host: 'starting.test', path: `/answers/${id}`, method, body, signal: leaving.signal }),
  );
  await waitFor('all are held', async () =>
    (await lab.command('show table held')).includes(`conn_cur=${cells.length}`),
  );
  leaving.abort();
  await Promise.all(sent);
  await lab.addTasks(servedRoute('starting', [await lab.listen('first', executions.task())]));
  for (const { id } of cells) t.is(causeOf(await lab.lineOf(id)), 'the client left');
  t.is(await lab.status('https://starting.test/answers/'), 200);
  t.deepEqual(
    cells.filter(({ id }) => executions.countOf(id) > 0),
    [],
  );
});
