import { existsSync, globSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { clientOf } from '#deploy/local/cluster.ts';
import type { FoundLine } from '#proto/types/log-search.ts';
import { enableAccess } from '#test/support/e2e/access.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

const LINES = 72_000;
/** Each burst is large enough to be rotated and compressed at once. */
const COUNT = `for i in 0 1 2; do seq $((i * 24000 + 1)) $((i * 24000 + 24000)); sleep 1; done
echo '{"level":"error","msg":"disk full"}' >&2; exec sleep 1000`;

test.serial(
  'logs: outlive rotation, a killed daemon and their service, and are searched on all nodes',
  async (t) => {
    await withSharedPair(t, async (cluster) => {
      await buildWebImage(cluster, 'm1', '1');
      await followsNewTasks(t, cluster);
      await outlivesContainer(t, cluster);
      await outlivesService(t, cluster);
      await staysInItsProject(t, cluster);
      await cluster.kill('w1');
      const { code, out, err } = await cluster.tryShoal('m1', ['logs', '-q', '--grep', 'hello']);
      t.deepEqual([code, out], [1, 'hello\n']);
      t.regex(err, /^WARNING: the logs of node w1 are missing/);
    });
  },
);

function create(
  cluster: E2eCluster,
  name: string,
  node: string,
  script: string,
  ...options: string[]
): Promise<string> {
  return cluster.docker(
    ...['m1', 'service', 'create', '--detach', '--name', name, '--constraint', `node.hostname==${node}`],
    ...['--stop-grace-period', '1ms', '--restart-condition', 'none', ...options, 'web:1', 'sh', '-c', script],
  );
}

async function followsNewTasks(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const opts = { query: { name: 'once', follow: '1' }, signal: timeLimit() };
  const lines = clientOf(cluster.node('m1')).lines<FoundLine>('GET', '/shoal/logs', opts);
  t.regex(JSON.stringify((await lines.next()).value), /no service or stack has this name now/);
  await create(cluster, 'once', 'm1', 'echo hello');
  t.like((await lines.next()).value, { service: 'once', project: 'default', node: 'm1', text: 'hello' });
  await lines.return(undefined);
}

async function outlivesContainer(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const [id = ''] = await cluster.lines('m1', 'ps', '-aq');
  await cluster.docker('m1', 'wait', id);
  t.like(await cluster.get('m1', `/containers/${id}/json`), {
    HostConfig: { LogConfig: { Config: { 'max-size': '20m', 'max-file': '5' } } },
  });
  const { Containers } = await cluster.get<{ Containers: { SizeRw: number }[] }>('m1', '/system/df');
  const { SizeRw } = await clientOf(cluster.node('m1')).call<{ SizeRw: number }>(
    'GET',
    `/containers/${id}/json`,
    { query: { size: '1' } },
  );
  t.true((Containers[0]?.SizeRw ?? 0) > SizeRw, 'system df counts the log');
  await cluster.docker('m1', 'rm', id);
  t.is(await cluster.docker('m1', 'service', 'logs', '--raw', 'once'), 'hello');
}

async function outlivesService(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  // If a slow restart made the node count as down, a second task would write the lines again.
  await cluster.docker('m1', 'swarm', 'update', '--dispatcher-heartbeat', '30s');
  await cluster.shoal('m1', ['project', 'create', 'shop', '--stack', 'shop']);
  const limits = ['--log-driver', 'json-file', '--log-opt', 'max-size=100k', '--log-opt', 'max-file=1'];
  await create(cluster, 'shop_count', 'w1', COUNT, '--label', 'com.docker.stack.namespace=shop', ...limits);
  const { dataRoot } = cluster.node('w1');
  await waitFor('the log is rotated', () => globSync('containers/*/*.1', { cwd: dataRoot }).length > 0);
  await cluster.kill('w1');
  await cluster.start('w1');
  const errors = (): Promise<string> => cluster.shoal('m1', ['logs', 'shop', '--field', 'level=error']);
  t.regex(
    await waitFor('the last line', async () => (await errors()) || undefined),
    /^\S+Z shop_count\.1\.\w{12}@w1 \| \{"level/,
  );
  await cluster.docker('m1', 'service', 'rm', 'shop_count');
  await waitFor('the task is removed', async () => (await cluster.lines('w1', 'ps', '-aq')).length === 0);
  await waitFor('logs are compressed', () => existsSync(join(dataRoot, 'logs/blocks.db')));
  const numbers = await cluster.shoal('m1', [
    'logs',
    'shop_count',
    '-q',
    '--since',
    '365d',
    '--regex',
    '^\\d+$',
  ]);
  const lines = numbers.split('\n');
  const jumps = lines.flatMap((line, at) =>
    Number(line) === Number(lines[at - 1] ?? 0) + 1 ? [] : [`${lines[at - 1]} ${line}`],
  );
  t.deepEqual([lines.length, jumps.slice(0, 10)], [LINES, []], 'each line is there once');
  t.like(JSON.parse(await cluster.shoal('m1', ['logs', '-n', '1', '--json'])), {
    stack: 'shop',
    stream: 'stderr',
  });
}

async function staysInItsProject(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  using access = await enableAccess(cluster);
  await create(cluster, 'shop_count', 'm1', 'echo later error');
  const found = async (
    name: string,
    roles: Record<string, 'deployer' | 'viewer'>,
  ): Promise<() => Promise<string>> => {
    const user = await access.user(name, roles);
    return () => user.shoal(['logs', 'shop_count', '-q', '--grep', 'error']);
  };
  const ofDefault = await found('ann', { default: 'deployer', shop: 'viewer' });
  t.is(
    await waitFor('the later service has written', async () => (await ofDefault()) || undefined),
    'later error',
  );
  t.is(await (await found('bob', { shop: 'deployer' }))(), '{"level":"error","msg":"disk full"}');
}
