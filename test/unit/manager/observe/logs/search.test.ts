import { once } from 'node:events';
import test from 'ava';
import { LogBroker } from '#manager/observe/logs/broker.ts';
import { type LogSearchQuery, searchLogs } from '#manager/observe/logs/search.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { LogSearchRequest } from '#proto/gen/shoal.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import fc from '#test/support/fast-check.ts';
import { openTestStoreWith, type TestStore } from '#test/support/local-log.ts';
import { callerOf } from '#test/support/routes.ts';
import { nodeReady, nodeState, service } from '#test/support/store-changes.ts';
import { settlePromises } from '#test/support/virtual-clock.ts';
import { repeatUntil } from '#test/support/wait-for.ts';

type Answer = (request: LogSearchRequest, signal: AbortSignal) => AsyncIterable<{ records: object[] }>;

const NODES = ['n1', 'n2', 'n3'].map((name) => nodeReady(name));

/** Messages of a node. Without text, a message says that all lines before its second were sent. */
function sent(second: number, text = '', isBacklog = text !== ''): { records: object[] } {
  return {
    records: [
      { at: new Date(second * 1_000).toISOString(), data: Buffer.from(text && `${text}\n`), isBacklog },
    ],
  };
}

async function* nothing(): ReturnType<Answer> {
  yield sent(1_000);
}

/** Returns the lines of a search when it has ended or has `count` of them. */
async function search(
  { store, clock }: TestStore,
  answers: Readonly<Record<string, Answer>>,
  query: Partial<LogSearchQuery> = {},
  count = Number.POSITIVE_INFINITY,
): Promise<string[]> {
  const client = (_service: string, addr: string): object => ({
    search: (request: LogSearchRequest, { signal }: { signal: AbortSignal }) =>
      (answers[addr.replace(/:.*/, '')] ?? nothing)(request, signal),
  });
  const modules = {
    store,
    clock,
    dialer: { client: client as RpcDialer['client'] },
    random: seededRandom(1),
  };
  const all = { caller: ADMINISTRATOR, names: [], follow: false, ...query };
  const lines: string[] = [];
  let hasEnded = false;
  const reading = (async () => {
    for await (const chunk of searchLogs(all, modules, new AbortController().signal))
      if (lines.push(...Buffer.from(chunk).toString().trim().split('\n')) >= count) break;
  })().finally(() => (hasEnded = true));
  await repeatUntil(
    () => hasEnded,
    () => clock.advance(500).then(settlePromises),
  );
  await reading;
  return lines;
}

test('search: lines are in order of time however slowly nodes scan, and the tail counts all together', async (t) => {
  await using at = await openTestStoreWith(NODES);
  const anyLine = fc.record({ node: fc.constantFrom('n1', 'n2', 'n3'), delayMs: fc.nat(9_000) });
  const property = fc.property(fc.array(anyLine), fc.nat(12), async (lines, tail) => {
    const answerOf = (name: string): Answer =>
      async function* () {
        for (const [second, { node, delayMs }] of lines.entries()) {
          if (node !== name) continue;
          await at.clock.sleep(delayMs);
          yield sent(second, String(second));
        }
        yield* nothing();
      };
    const answers = { n1: answerOf('n1'), n2: answerOf('n2'), n3: answerOf('n3') };
    t.deepEqual(
      await search(at, answers, tail ? { tail } : {}),
      lines.map((_, second) => String(second)).slice(-tail),
    );
  });
  await fc.assert(property, { numRuns: 30 });
});

test('search: a line is sent as soon as the other nodes have scanned past its time', async (t) => {
  await using at = await openTestStoreWith(NODES);
  const scanning = (first: ReturnType<typeof sent>): Answer =>
    async function* (_request, signal) {
      yield first;
      await once(signal, 'abort');
    };
  const startMs = at.clock.monotonicMs();
  t.deepEqual(await search(at, { n1: scanning(sent(5, 'match')), n2: scanning(sent(6, '', true)) }, {}, 1), [
    'match',
  ]);
  t.true(at.clock.monotonicMs() - startMs <= 1_000);
});

test('search: a node that scans for a minute without a match is waited for', async (t) => {
  await using at = await openTestStoreWith(NODES);
  async function* n1(): ReturnType<Answer> {
    for (let step = 0; step < 12; step++) {
      await at.clock.sleep(5_000);
      yield sent(0, '', true);
    }
    yield* [sent(1, 'match'), sent(2)];
  }
  for (const follow of [false, true]) t.deepEqual(await search(at, { n1 }, { follow }, 1), ['match']);
});

test('search: nodes that are down, silent or failing are named, also when following', async (t) => {
  await using at = await openTestStoreWith([...NODES, nodeReady('n4'), nodeState('n4', 'down')]);
  const answers: Record<string, Answer> = {
    async *n1(_request, signal) {
      yield* [sent(1, 'old'), sent(2, 'last'), sent(3)];
      await at.clock.sleep(60_000, signal);
      yield sent(60, 'new', false);
    },
    async *n2(_request, signal) {
      await once(signal, 'abort');
      yield await Promise.reject(signal.reason as Error);
    },
    async *n3() {
      yield await Promise.reject(new ShoalError('INTERNAL', 'disk error'));
    },
  };
  const lines = await search(at, answers, { follow: true, tail: 1 }, 5);
  t.deepEqual(lines.slice(0, 3).sort(), [
    '{"warning":"the logs of node n2 are missing: no data from the node for 10000 ms","node":"n2"}',
    '{"warning":"the logs of node n3 are missing: disk error","node":"n3"}',
    '{"warning":"the logs of node n4 are missing: the node is down","node":"n4"}',
  ]);
  t.deepEqual(lines.slice(3), ['last', 'new']);
});

test('search: after a broken connection, a node continues where it was', async (t) => {
  await using at = await openTestStoreWith(NODES.slice(0, 1));
  async function* n1({ sinceNs, tail }: LogSearchRequest): ReturnType<Answer> {
    yield sinceNs === '' ? sent(7) : sent(8, `${sinceNs} ${tail}`);
    throw new ShoalError('UNAVAILABLE', 'broken');
  }
  t.is((await search(at, { n1 }, { follow: true, tail: 0 }, 2))[1], '7000000000 -1');
});

test('search: a refused pattern ends the search with an error', async (t) => {
  await using at = await openTestStoreWith(NODES);
  async function* n2(): ReturnType<Answer> {
    yield await Promise.reject(invalid('too slow'));
  }
  t.deepEqual(await search(at, { n2 }, { follow: true }), ['{"error":"too slow"}']);
});

test('search: nodes are told only the projects and services in which the caller may read logs', async (t) => {
  await using at = await openTestStoreWith([nodeReady('n1'), service('web')]);
  async function* n1({ rights }: LogSearchRequest): ReturnType<Answer> {
    yield sent(1, JSON.stringify(rights));
  }
  const rightsOf = async (roles: Parameters<typeof callerOf>[1]): Promise<unknown> =>
    JSON.parse((await search(at, { n1 }, { caller: callerOf('ann', roles) })).join());
  t.deepEqual(await rightsOf({ default: 'viewer', shop: 'deployer' }), {
    ...{
      nodeId: 'n1',
      projects: ['shop'],
      projectIds: ['shop'],
      allowedServices: [],
      deniedServices: ['web'],
    },
  });
  t.like(await rightsOf({ default: 'operator' }), { allowedServices: ['web'], projects: ['default'] });
});

test('search: a name without lines gives a warning, unless the caller may read a service of that name', async (t) => {
  await using at = await openTestStoreWith([...NODES, service('web')]);
  t.deepEqual(await search(at, {}, { names: ['web'] }), []);
  t.regex((await search(at, {}, { names: ['wbe'] })).join(), /no service or stack has this name/);
  const caller = callerOf('ann', { shop: 'deployer' });
  t.regex((await search(at, {}, { names: ['web'], caller })).join(), /no service or stack has this name/);
});

test('search: one user cannot take all searches of the nodes', async (t) => {
  await using at = await openTestStoreWith([nodeReady('n1')]);
  const client = (): object => ({
    async *search() {
      yield sent(1, 'line');
      yield* nothing();
    },
  });
  const dialer = { client: client as RpcDialer['client'] };
  const broker = new LogBroker({ store: at.store, clock: at.clock, dialer, random: seededRandom(1) });
  await using searches = new AsyncDisposableStack();
  const open = async (name: string): Promise<[string, AsyncGenerator<Uint8Array>]> => {
    const query = { caller: callerOf(name, { default: 'deployer' }), names: [], follow: false };
    const lines = searches.use(broker.search(query, new AbortController().signal));
    return [
      Buffer.from((await lines.next()).value as Uint8Array)
        .toString()
        .trim(),
      lines,
    ];
  };
  const [, first] = await open('ann');
  for (let count = 1; count < 5; count++) t.is((await open('ann'))[0], 'line');
  t.regex((await open('ann'))[0], /you have 5 searches open/);
  t.is((await open('bob'))[0], 'line');
  await first.return(undefined);
  t.is((await open('ann'))[0], 'line');
});

test('search: marks tell the end of the older lines, and the return of a node', async (t) => {
  await using at = await openTestStoreWith(NODES.slice(0, 1));
  async function* n1({ sinceNs }: LogSearchRequest): ReturnType<Answer> {
    yield* sinceNs === '' ? [sent(1, 'old'), sent(2)] : [sent(3, 'new', false)];
    throw new ShoalError('UNAVAILABLE', 'broken');
  }
  t.deepEqual(await search(at, { n1 }, { follow: true, tail: 5, hasMarks: true }, 5), [
    'old',
    '{"mark":"caught-up"}',
    '{"warning":"the logs of node n1 are missing: broken","node":"n1"}',
    '{"mark":"node-returned"}',
    'new',
  ]);
});
