import type { ExecutionContext } from 'ava';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { createWeb, runningTasks } from '#test/support/e2e/e2e-tasks.ts';
import { withSharedNode } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { exchange } from '#test/support/net/echo.ts';
import { releaseTest } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';

const PORT = 8080;
const ECHO_PORT = 8081;
const AFFINITY = 'shoal.network.affinity';

releaseTest('load balancing: docker’s client changes it by labels, and no task restarts', async (t) => {
  await withSharedNode(t, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    const tasks = await createWeb(cluster, 3, ['-p', `${PORT}:80`, '--label', `${AFFINITY}=client`]);
    for (const container of await cluster.lines('m1', 'ps', '-q'))
      await cluster.docker('m1', 'exec', container, 'sh', '-c', 'hostname > /www/index.html');
    await areAnswering(cluster, 1);
    const update = ['service', 'update', '-q', 'web'];
    await cluster.docker('m1', ...update, '--label-rm', AFFINITY);
    await areAnswering(cluster, 3);
    await cluster.shoal('m1', ['service', 'update', 'web', '--affinity', 'client']);
    await areAnswering(cluster, 1);
    const refused = await cluster.try('m1', ...update, '--label-add', `${AFFINITY}=cookie`);
    t.true(refused.err.includes(`invalid label ${AFFINITY}=cookie: expected client`), refused.err);
    t.deepEqual(await runningTasks(cluster, 'm1', 'web'), tasks);
    await checkProxyProtocol(t, cluster);
  });
});

/** The tasks of a second service send back what they receive. */
async function checkProxyProtocol(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const label = ['--label', 'shoal.network.proxy-protocol=v1'];
  const program = ['nc', '-ll', '-p', '7', '-e', 'cat'];
  const args = ['--name', 'echo', '-p', `${ECHO_PORT}:7`, ...label, 'web:1', ...program];
  await cluster.docker('m1', 'service', 'create', '-q', ...args);
  const { address } = cluster.node('m1');
  const line = await exchange(address, ECHO_PORT, 'hello');
  t.regex(
    line,
    new RegExp(`^PROXY TCP4 [\\d.]+ ${address.replaceAll('.', '\\.')} \\d+ ${ECHO_PORT}\r\nhello$`),
  );
  await cluster.shoal('m1', ['service', 'update', 'echo', '--proxy-protocol', 'v2']);
  await waitFor('the binary header', async () =>
    (await exchange(address, ECHO_PORT, 'hello')).startsWith('\r\n\r\n\0\r\nQUIT\n'),
  );
  const refused = await cluster.try('m1', 'service', 'update', '-q', 'echo', '--publish-add', '53:53/udp');
  t.true(refused.err.includes('port 53/udp cannot have a header'), refused.err);
}

/** Resolves when so many tasks answer six requests. */
async function areAnswering(cluster: E2eCluster, tasks: number): Promise<void> {
  await waitFor(`${tasks} tasks answer`, async () => {
    const names = new Set<string>();
    for (let i = 0; i < 6; i++) names.add(await cluster.ask('m1', PORT));
    return names.size === tasks;
  });
}
