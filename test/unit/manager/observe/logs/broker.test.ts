import test from 'ava';
import { LogBroker, type LogPiece } from '#manager/observe/logs/broker.ts';
import { wholeLines } from '#manager/observe/logs/lines.ts';
import { type LogOpts, type LogRecord, parseTimestampNs } from '#manager/observe/logs/records.ts';
import { encodeLogs } from '#manager/observe/logs/routes.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { ServiceId, TaskId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { openTestStoreWith, type TestStore } from '#test/support/local-log.ts';
import { nodeReady, nodeState, placeTask, service, taskStatusIs } from '#test/support/store-changes.ts';
import { settlePromises } from '#test/support/virtual-clock.ts';

const WEB = 'web' as ServiceId;
const ALL: LogOpts = { stdout: true, stderr: true, follow: false };
const FOLLOW = { ...ALL, follow: true };

interface Record_ {
  readonly at: string;
  readonly text: string;
  readonly stderr?: boolean;
}
interface Request {
  readonly addr: string;
  readonly taskId: string;
  readonly sinceNs: string;
  readonly untilNs: string;
  readonly tail: number;
  readonly follow: boolean;
  readonly wholeLines: boolean;
}
/** The responses of a node: batches of records, then a failure, silence or the end. */
type Script = (request: Request, signal: AbortSignal) => AsyncIterable<readonly Record_[]>;

const line = (second: number, text: string, stderr = false): Record_ => ({
  at: `2026-01-01T00:00:${String(second).padStart(2, '0')}.000000000Z`,
  text: `${text}\n`,
  stderr,
});

/** Fake nodes with scripted responses, by host:port. */
class FakeNodes implements Pick<RpcDialer, 'client'> {
  readonly requests: Request[] = [];
  readonly scripts = new Map<string, Script>();
  readonly client: RpcDialer['client'];

  constructor() {
    this.client = ((_service: string, addr: string) => ({
      read: (request: Omit<Request, 'addr'>, { signal }: { signal: AbortSignal }) =>
        this.#read({ ...request, addr }, signal),
    })) as unknown as RpcDialer['client'];
  }

  says(addr: string, ...records: readonly Record_[]): void {
    this.scripts.set(addr, async function* () {
      for (const record of records) yield [record];
    });
  }

  async *#read(request: Request, signal: AbortSignal): AsyncGenerator<unknown> {
    this.requests.push(request);
    const script = this.scripts.get(request.addr);
    if (script === undefined) throw new ShoalError('UNAVAILABLE', `${request.addr} does not answer`);
    for await (const batch of script(request, signal))
      yield {
        records: batch.map(({ at, text, stderr = false }) => ({ at, stderr, data: Buffer.from(text) })),
      };
  }
}

async function setUp(): Promise<{
  nodes: FakeNodes;
  opened: TestStore;
  broker: LogBroker;
  web1: TaskId;
  web2: TaskId;
}> {
  const opened = await openTestStoreWith([nodeReady('n1'), nodeReady('n2'), service('web')]);
  const nodes = new FakeNodes();
  const modules = { store: opened.store, dialer: nodes, clock: opened.clock, random: seededRandom(1) };
  const web1 = await placeTask(opened, { service: 'web', slot: 1, node: 'n1' });
  const web2 = await placeTask(opened, { service: 'web', slot: 2, node: 'n2' });
  for (const task of [web1, web2])
    await opened.store.update({ changes: [taskStatusIs(task, TaskState.Running)] });
  return { nodes, opened, broker: new LogBroker(modules), web1, web2 };
}

function textOf(piece: LogPiece): string {
  return 'gaps' in piece ? `gaps: ${piece.gaps.join(' | ')}` : Buffer.from(piece.data).toString().trimEnd();
}

async function allOf(pieces: AsyncIterable<readonly LogPiece[]>): Promise<string[]> {
  const output: string[] = [];
  for await (const batch of pieces) output.push(...batch.map(textOf));
  return output;
}

/** Reads in the background. `told` holds the output so far. */
function reading(pieces: AsyncIterable<readonly LogPiece[]>): { told: string[]; ended: Promise<void> } {
  const output: string[] = [];
  const ended = (async () => {
    for await (const batch of pieces) output.push(...batch.map(textOf));
  })();
  return { told: output, ended };
}

test("logs: output of a service's tasks is merged in order of time, and ends", async (t) => {
  const { nodes, broker } = await setUp();
  nodes.says('n1:2378', line(1, 'a1'), line(4, 'a2'));
  nodes.says('n2:2378', line(2, 'b1'), line(3, 'b2', true), line(5, 'b3'));
  t.deepEqual(await allOf(broker.read({ serviceId: WEB }, ALL)), ['a1', 'b1', 'b2', 'a2', 'b3']);
});

const piece = (second: number, text: string, stderr = false): Record_ => ({
  ...line(second, '', stderr),
  text,
});

for (const opts of [ALL, FOLLOW])
  test(`logs: pieces of lines are joined for each task and stream (follow: ${opts.follow})`, async (t) => {
    const { nodes, broker, opened } = await setUp();
    nodes.says(
      'n1:2378',
      piece(1, 'a'),
      piece(2, 'e', true),
      line(4, '1'),
      line(6, '1', true),
      piece(7, 'last'),
    );
    nodes.says('n2:2378', piece(1, 'b'), piece(3, '1'), line(5, '1'), line(8, 'b2'));
    const { told } = reading(broker.read({ serviceId: WEB }, opts));
    await opened.clock.advance(5_000);
    t.deepEqual(told, ['a1', 'b11', 'e1', 'last', 'b2']);
  });

test('logs: a node cannot read one log, the reason names the task and the others are complete', async (t) => {
  const { nodes, broker, web2 } = await setUp();
  nodes.says('n1:2378', line(1, 'a1'));
  nodes.scripts.set('n2:2378', async function* () {
    yield [piece(2, 'half')];
    throw new ShoalError('INTERNAL', 'i/o error');
  });
  t.deepEqual(await allOf(broker.read({ serviceId: WEB }, ALL)), [
    'a1',
    'half',
    `gaps: node n2 cannot read the output of task ${web2}: i/o error`,
  ]);
});

test('logs follow: a task is deleted before its first line arrives, the line is left out', async (t) => {
  const { nodes, broker, opened, web2 } = await setUp();
  nodes.says('n1:2378', line(1, 'a1'));
  nodes.scripts.set('n2:2378', async function* () {
    await opened.store.update({ changes: [{ kind: 'delete', table: 'task', id: web2 }] });
    yield [line(2, 'b1')];
  });
  const { told } = reading(broker.read({ serviceId: WEB }, FOLLOW));
  await opened.clock.advance(5_000);
  t.deepEqual(told, ['a1']);
});

test('logs: the options of the request are passed to the nodes', async (t) => {
  const { nodes, broker, web2 } = await setUp();
  nodes.says('n2:2378', line(1, 'b1'));
  const opts = { ...ALL, stderr: false, tail: 10, sinceNs: 5n, untilNs: 9n };
  t.deepEqual(await allOf(broker.read({ taskId: web2 }, opts)), ['b1']);
  t.like(nodes.requests, [
    { addr: 'n2:2378', taskId: web2, tail: 10, sinceNs: '5', untilNs: '9', follow: false },
  ]);
});

test('logs: unavailable nodes are reported as gaps, and the other output is complete', async (t) => {
  const { nodes, broker, opened } = await setUp();
  nodes.says('n1:2378', line(1, 'a1'));
  t.deepEqual(await allOf(broker.read({ serviceId: WEB }, ALL)), [
    'a1',
    'gaps: node n2 is not available: n2:2378 does not answer',
  ]);
  await opened.store.update({ changes: [nodeState('n2', 'down')] });
  t.deepEqual(await allOf(broker.read({ serviceId: WEB }, ALL)), ['a1', 'gaps: node n2 is not available']);
  await opened.store.update({ changes: [nodeState('n2', 'ready')] });
  nodes.scripts.set('n2:2378', async function* (_request, signal) {
    yield [line(2, 'b1')];
    await new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
  });
  const { told, ended } = reading(broker.read({ serviceId: WEB }, ALL));
  await opened.clock.advance(60_000);
  await ended;
  t.deepEqual(told, ['a1', 'b1', 'gaps: node n2 is not available: no data from the node for 10000 ms']);
});

test('logs: a node that searches for a minute and sends empty messages is not reported as unavailable', async (t) => {
  const { nodes, broker, opened, web1 } = await setUp();
  nodes.scripts.set('n1:2378', async function* (_request, signal) {
    for (let step = 0; step < 12; step++) {
      await opened.clock.sleep(5_000, signal);
      yield [];
    }
    yield [line(1, 'found')];
  });
  const { told, ended } = reading(broker.read({ taskId: web1 }, ALL));
  await opened.clock.advance(70_000);
  await ended;
  t.deepEqual(told, ['found']);
});

test('logs: tasks without output or container are not reported as gaps', async (t) => {
  const { nodes, broker, opened } = await setUp();
  nodes.says('n1:2378', line(1, 'a1'));
  nodes.scripts.set('n2:2378', async function* () {
    yield* [];
    throw new ShoalError('NOT_FOUND', 'no such container');
  });
  await placeTask(opened, { service: 'web', slot: 3, node: 'n1' });
  t.deepEqual(await allOf(broker.read({ serviceId: WEB }, ALL)), ['a1']);
  t.is(nodes.requests.length, 2, 'who has not begun is not asked');
});

test('logs follow: new tasks are read from their beginning, until the service is removed', async (t) => {
  const { nodes, broker, opened, web1, web2 } = await setUp();
  nodes.says('n1:2378', line(1, 'a1'));
  nodes.says('n2:2378', line(2, 'b1'));
  const { told, ended } = reading(broker.read({ serviceId: WEB }, { ...FOLLOW, tail: 1 }));
  await opened.clock.advance(2_000);
  t.deepEqual(told, ['a1', 'b1']);
  const third = await placeTask(opened, { service: 'web', slot: 3, node: 'n1' });
  nodes.says('n1:2378', line(3, 'c1'));
  await opened.clock.advance(2_000);
  t.deepEqual(told, ['a1', 'b1'], 'it has not begun');
  await opened.store.update({ changes: [taskStatusIs(third, TaskState.Running)] });
  await opened.clock.advance(2_000);
  t.deepEqual(told, ['a1', 'b1', 'c1']);
  t.is(nodes.requests.at(-1)?.tail, -1);
  const removals = [web1, web2, third].map((id) => ({ kind: 'delete', table: 'task', id }) as const);
  await opened.store.update({ changes: [...removals, { kind: 'delete', table: 'service', id: WEB }] });
  await ended;
  t.pass();
});

test('logs follow: a container that has not started is queried again, and no line is missed', async (t) => {
  const { nodes, broker, opened } = await setUp();
  const task = await placeTask(opened, { service: 'web', slot: 3, node: 'n1' });
  await opened.store.update({ changes: [taskStatusIs(task, TaskState.Starting)] });
  nodes.says('n1:2378');
  const { told, ended } = reading(broker.read({ taskId: task }, FOLLOW));
  await opened.clock.advance(1_000);
  t.deepEqual(told, []);
  nodes.says('n1:2378', line(1, 'first'));
  await opened.store.update({ changes: [taskStatusIs(task, TaskState.Running)] });
  await opened.clock.advance(1_000);
  await ended;
  t.deepEqual(told, ['first']);
});

test('logs follow: after a broken connection, continues after the last record', async (t) => {
  const { nodes, broker, opened, web1 } = await setUp();
  let times = 0;
  nodes.scripts.set('n1:2378', async function* () {
    times++;
    // All have the same time, so the node repeats the earlier ones.
    yield Array.from({ length: times }, (_, index) => line(1, `part ${index + 1}`));
    if (times < 3) throw new ShoalError('UNAVAILABLE', 'broken');
  });
  const { told, ended } = reading(broker.read({ taskId: web1 }, { ...FOLLOW, tail: 5 }));
  await opened.clock.advance(20_000);
  await ended;
  t.deepEqual(told, ['part 1', 'part 2', 'part 3']);
  t.deepEqual(
    nodes.requests.map((request) => request.wholeLines),
    [true, false, false],
  );
  t.deepEqual(
    nodes.requests.map(({ sinceNs, tail }) => [sinceNs, tail]),
    [
      ['', 5],
      [String(parseTimestampNs(line(1, '').at)), -1],
      [String(parseTimestampNs(line(1, '').at)), -1],
    ],
  );
});

test('logs follow: an unreachable node is reported in a line of output, and retries end', async (t) => {
  const { nodes, broker, opened, web1 } = await setUp();
  const { told, ended } = reading(broker.read({ taskId: web1 }, FOLLOW));
  await opened.clock.advance(120_000);
  await ended;
  t.deepEqual(told, [
    "shoal: the output of this task can't be read: node n1 is not available: n1:2378 does not answer",
  ]);
  t.true(nodes.requests.length < 10);
});

test('logs: after the client disconnects, nodes are no longer queried', async (t) => {
  const { nodes, broker, opened } = await setUp();
  const left: string[] = [];
  for (const addr of ['n1:2378', 'n2:2378'])
    nodes.scripts.set(addr, async function* (_request, signal) {
      yield [line(1, addr)];
      await new Promise<void>((resolve) => signal.addEventListener('abort', () => resolve()));
      left.push(addr);
    });
  const client = new AbortController();
  const { told, ended } = reading(broker.read({ serviceId: WEB }, FOLLOW, client.signal));
  await opened.clock.advance(2_000);
  t.is(told.length, 2);
  client.abort();
  await ended;
  await settlePromises();
  t.deepEqual(left.sort(), ['n1:2378', 'n2:2378']);
  const requestCount = nodes.requests.length;
  await placeTask(opened, { service: 'web', slot: 9, node: 'n1' });
  await opened.clock.advance(60_000);
  t.is(nodes.requests.length, requestCount);
});

test('logs: times are compared to the nanosecond', (t) => {
  t.is(parseTimestampNs('1970-01-01T00:00:01.000000002Z'), 1_000_000_002n);
  t.is(parseTimestampNs('1970-01-01T01:00:00.5+01:00'), 500_000_000n);
  t.is(parseTimestampNs('1970-01-01T00:00:01Z'), 1_000_000_000n);
  t.is(parseTimestampNs('soon'), 0n);
});

const record = (text: string, more: object = {}): LogRecord => ({
  taskId: 't1' as TaskId,
  serviceId: WEB,
  nodeId: 'n1' as never,
  stderr: false,
  at: '2026-01-01T00:00:00Z',
  atNs: 0n,
  data: Buffer.from(text),
  ...more,
});

async function bytesOf(
  pieces: readonly LogPiece[],
  shape: Parameters<typeof encodeLogs>[1],
): Promise<Buffer> {
  const source = (async function* () {
    yield pieces;
  })();
  const chunks: Uint8Array[] = [];
  for await (const chunk of encodeLogs(source, shape)) chunks.push(chunk);
  return Buffer.concat(chunks);
}

test('logs format: records have the header of their stream; gaps are sent as an error', async (t) => {
  const shape = { multiplexed: true, timestamps: false, details: false };
  const bytes = await bytesOf(
    [record('out\n'), record('err\n', { stderr: true }), { gaps: ['a', 'b'] }],
    shape,
  );
  const gaps =
    'Error grabbing logs: rpc error: code = Unknown desc = warning: incomplete log stream. some logs could not be ' +
    'retrieved for the following reasons: a, b\n';
  const head = (stream: number, length: number): Buffer => Buffer.from([stream, 0, 0, 0, 0, 0, 0, length]);
  t.deepEqual(
    bytes,
    Buffer.concat([
      head(1, 4),
      Buffer.from('out\n'),
      head(2, 4),
      Buffer.from('err\n'),
      head(3, gaps.length),
      Buffer.from(gaps),
    ]),
  );
});

test('logs format: every line has the prefix and a newline', async (t) => {
  const shape = { multiplexed: false, timestamps: true, details: true };
  const who = 'com.docker.swarm.node.id=n1,com.docker.swarm.service.id=web,com.docker.swarm.task.id=t1';
  t.is(
    (await bytesOf([record('cut'), record('rest\n')], shape)).toString(),
    `2026-01-01T00:00:00Z ${who} cut\n2026-01-01T00:00:00Z ${who} rest\n`,
  );
});

test('logs format: without a prefix, a newline is only added before the output of another task', async (t) => {
  const shape = { multiplexed: false, timestamps: false, details: false };
  const pieces = [record('cut'), record(' rest'), record('other', { taskId: 't2' })];
  t.is((await bytesOf(pieces, shape)).toString(), 'cut rest\nother');
});

test('logs: unfinished lines exceed the limit, the longest is cut and no byte is lost', async (t) => {
  const long = record('x'.repeat(600));
  const other = { taskId: 't2' };
  const source = (async function* () {
    yield [record('a', other), long, long, record('b\n', other), record('y\n')];
  })();
  t.deepEqual(await allOf(wholeLines(source, 1_000)), ['x'.repeat(1_200), 'ab', 'y']);
});

test('as written: pieces of lines are not joined, and missing output is reported at the end, also with follow', async (t) => {
  const { nodes, opened, broker, web1 } = await setUp();
  await using _ = opened;
  nodes.says('n1:2378', { ...line(1, ''), text: 'a' }, line(2, 'b'));
  const read = async (): Promise<string[]> =>
    (await Array.fromAsync(broker.read({ taskId: web1 }, { ...FOLLOW, asWritten: true }))).flat().map(textOf);
  t.deepEqual(await read(), ['a', 'b']);
  await opened.store.update({ changes: [nodeState('n1', 'down')] });
  t.deepEqual(await read(), ['gaps: node n1 is not available']);
});
