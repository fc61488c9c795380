import { connect, type Socket } from 'node:net';
import { setInterval as every } from 'node:timers/promises';
import test from 'ava';
import { runCommand } from '#deploy/local/lan.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { createWeb } from '#test/support/e2e/e2e-tasks.ts';
import { fastWeb } from '#test/support/e2e/fast-web.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { waitFor } from '#test/support/wait-for.ts';

const PER_SECOND = 1_000;
const SECONDS = 180;
/** The table of a server with 2 GB. */
const TABLE_ENTRIES = 65_536;
const CLIENTS = 100;
const POST = 'POST / HTTP/1.1\r\nHost: web.test\r\nContent-Length: 5\r\n\r\norder';

test('1,000 POSTs a second use less than a third of the connection table, at the proxy and at the tasks', async (t) => {
  t.timeout(10 * 60_000);
  await withCluster(t, { managers: 1, workers: 1 }, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    const route = ['host=web.test', 'https=off', 'port=80'].map((label) => `--label=shoal.http.${label}`);
    // With one task, the proxy's range of ports would limit the entries.
    await createWeb(cluster, 5, [
      '--constraint=node.role==worker',
      '--no-healthcheck',
      ...route,
      ...fastWeb(cluster),
    ]);
    const { address } = cluster.node('m1');
    await waitFor('the route is served', () =>
      runCommand(['curl', '-fs', '--noproxy', '*', '-H', 'Host: web.test', address]),
    );
    const end = AbortSignal.timeout(SECONDS * 1_000);
    const [{ succeeded, failures }, ...counts] = await Promise.all([
      sendPosts(address, end),
      countEntries(cluster, 'm1'),
      countEntries(cluster, 'w1'),
    ]);
    const rate = succeeded / SECONDS;
    t.log(`${Math.round(rate)} POSTs a second: ${JSON.stringify(counts)}`);
    t.deepEqual(failures.slice(0, 5), []);
    // A machine that cannot reach the rate gets a smaller allowance.
    for (const { node, live } of counts)
      t.true(live > 0 && live < (TABLE_ENTRIES / 3) * (rate / PER_SECOND), node);
  });
});

/**
 * `live`: the entries at the end, when the load has lasted longer than the kernel's own timeouts. `peaks`: the highest value of the
 * kernel's counter in each half minute. It includes expired entries, which the kernel frees within a minute, or when it needs room.
 */
async function countEntries(
  cluster: E2eCluster,
  node: string,
): Promise<{ node: string; live: number; peaks: number[] }> {
  const read = async (script: string): Promise<number> =>
    Number(await runCommand(['ip', 'netns', 'exec', cluster.namespace(node), 'sh', '-c', script]));
  const peaks: number[] = [];
  const startedMs = performance.now();
  for await (const _ of every(2_000)) {
    const seconds = (performance.now() - startedMs) / 1_000;
    if (seconds > SECONDS - 5) break;
    const part = Math.floor(seconds / 30);
    peaks[part] = Math.max(peaks[part] ?? 0, await read('conntrack -C'));
  }
  return { node, live: await read('conntrack -L | wc -l'), peaks };
}

/** Sends POSTs over kept connections. After a delay it catches up with at most one second's requests. */
async function sendPosts(
  address: string,
  end: AbortSignal,
): Promise<{ succeeded: number; failures: string[] }> {
  const result = { succeeded: 0, failures: [] as string[] };
  const sockets = Array.from({ length: CLIENTS }, () => connect(80, address).setEncoding('latin1'));
  const idle: Socket[] = [...sockets];
  for (const socket of sockets)
    socket
      .on('error', ({ message }) => result.failures.push(message))
      .on('data', (text: string) => {
        if (/^HTTP\S+ [^2]/.test(text)) result.failures.push(text);
        if (!text.endsWith('ok')) return;
        result.succeeded++;
        idle.push(socket);
      });
  let dueMs = performance.now();
  for await (const _ of every(10)) {
    if (end.aborted) break;
    const nowMs = performance.now();
    for (
      dueMs = Math.max(dueMs, nowMs - 1_000);
      dueMs < nowMs && idle.length > 0;
      dueMs += 1_000 / PER_SECOND
    )
      idle.shift()?.write(POST);
  }
  for (const socket of sockets) socket.destroy();
  return result;
}
