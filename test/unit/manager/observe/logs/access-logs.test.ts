import { once } from 'node:events';
import test from 'ava';
import { type AccessLogQuery, readAccessLogs } from '#manager/observe/logs/access-logs.ts';
import { parseTimestampNs } from '#manager/observe/logs/records.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { AccessLogRequest } from '#proto/gen/shoal.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import { openTestStoreWith, type TestStore } from '#test/support/local-log.ts';
import { nodeReady, nodeState } from '#test/support/store-changes.ts';
import { settlePromises } from '#test/support/virtual-clock.ts';
import { repeatUntil } from '#test/support/wait-for.ts';

/** The seconds of each node's requests. Nodes without an entry do not answer. */
type Logs = Record<string, readonly number[]>;

function dialerOf(logs: Logs): Pick<RpcDialer, 'client'> {
  const client = (_service: string, addr: string): object => ({
    async *read({ sinceNs, tail, follow }: AccessLogRequest, { signal }: { signal: AbortSignal }) {
      const seconds = logs[addr.replace(/:.*/, '')];
      if (seconds === undefined) throw new ShoalError('UNAVAILABLE', 'no answer');
      const records = seconds
        .map((second) => ({ at: new Date(second * 1_000).toISOString(), data: Buffer.from(`${second}\n`) }))
        .filter(({ at }) => parseTimestampNs(at) >= BigInt(sinceNs));
      yield { records: tail < 0 ? records : records.slice(Math.max(0, records.length - tail)) };
      if (follow) await once(signal, 'abort');
    },
  });
  return { client: client as RpcDialer['client'] };
}

/** Reads in the background. `until` lets time pass until there are so many lines, and returns them. */
function reading({ store, clock }: TestStore, logs: Logs, query: AccessLogQuery) {
  const stop = new AbortController();
  const lines: string[] = [];
  const modules = { store, clock, dialer: dialerOf(logs), random: seededRandom(1) };
  const ended = (async () => {
    for await (const chunk of readAccessLogs(query, modules, stop.signal))
      lines.push(...Buffer.from(chunk).toString().trim().split('\n'));
  })();
  return {
    async until(count: number): Promise<string[]> {
      await repeatUntil(
        () => lines.length >= count,
        () => clock.advance(100).then(settlePromises),
      );
      return [...lines];
    },
    async [Symbol.asyncDispose](): Promise<void> {
      stop.abort();
      await ended;
    },
  };
}

const NODES = [nodeReady('n1'), nodeReady('n2')];

test('access logs: the requests of all nodes are merged, and the tail counts them together', async (t) => {
  await using at = await openTestStoreWith(NODES);
  const logs = { n1: [1, 4, 5], n2: [2, 3, 6] };
  await using all = reading(at, logs, { follow: false });
  t.deepEqual(await all.until(6), ['1', '2', '3', '4', '5', '6']);
  await using last = reading(at, logs, { follow: false, tail: 2 });
  t.deepEqual(await last.until(2), ['5', '6']);
});

test('access logs: a node that is down gives a warning, and the others are read', async (t) => {
  await using at = await openTestStoreWith([...NODES, nodeState('n2', 'down')]);
  await using read = reading(at, { n1: [1, 2] }, { follow: false, tail: 1 });
  t.deepEqual(await read.until(2), [
    '{"warning":"the requests of node n2 are missing: the node is down","node":"n2"}',
    '2',
  ]);
});

test('access logs: a reader that follows gets each request once, also of nodes that return or join', async (t) => {
  await using at = await openTestStoreWith(NODES);
  const logs: Logs = { n1: [1, 2, 3] };
  await using read = reading(at, logs, { follow: true, tail: 2 });
  await read.until(3);
  await at.clock.advance(60_000);
  logs.n2 = [4];
  await read.until(4);
  logs.n3 = [5];
  await at.store.update({ changes: [nodeReady('n3')] });
  t.deepEqual((await read.until(5)).slice(1), ['2', '3', '4', '5']);
});
