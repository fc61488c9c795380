import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { enableAccess } from '#test/support/e2e/access.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { answer, PROMETHEUS, startTool } from '#test/support/e2e/host-tools.ts';
import { dashboardQueries, manualConfigs, otherQueries, RULES_FILE } from '#test/support/monitoring-files.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* The configurations, rules and queries of docs/guides/monitoring.md, with Debian's Prometheus. */

const withPrometheus = existsSync(PROMETHEUS) ? test.serial : test.skip;
const promtool = (...args: string[]) => promisify(execFile)(join(dirname(PROMETHEUS), 'promtool'), args);
/** This cluster has no routes, backups or updates. */
const WITHOUT_DATA = /shoal_http_|_backup_|_update_state/;

interface QueryReply {
  readonly status?: string;
  readonly data?: { readonly result: readonly { readonly value: readonly [number, string] }[] };
}

async function ask(cluster: E2eCluster, query: string, port = 8000): Promise<QueryReply> {
  const text = await answer(cluster, `/api/v1/query?${new URLSearchParams({ query }).toString()}`, port);
  return text.startsWith('{') ? (JSON.parse(text) as QueryReply) : {};
}

function finds(cluster: E2eCluster, query: string, port?: number): Promise<unknown> {
  return waitFor(query, async () => (await ask(cluster, query, port)).data?.result[0]);
}

withPrometheus('promtool accepts the alert rules, and their tests pass', async (t) => {
  t.regex((await promtool('check', 'rules', '--lint-fatal', RULES_FILE)).stdout, /SUCCESS/);
  const tests = join(import.meta.dirname, '../../data/prometheus/rules-test.yml');
  t.regex((await promtool('test', 'rules', tests)).stdout, /SUCCESS/);
});

withPrometheus(
  'Prometheus counts nothing twice, answers all queries, and alerts on a crash loop',
  async (t) => {
    await withCluster(t, { managers: 2, workers: 1 }, async (cluster) => {
      await startPrometheus(cluster);
      const crash = [
        '--restart-delay',
        '100ms',
        '--label',
        'com.docker.stack.namespace=shop',
        'web:1',
        'false',
      ];
      await cluster.shoal('m1', ['project', 'create', 'shop', '--stack', 'shop']);
      await cluster.docker('m1', 'service', 'create', '-dq', '--name', 'shop_crash', ...crash);
      await cluster.docker(
        'm1',
        'service',
        'create',
        '-dq',
        '--name',
        'once',
        '--mode',
        'replicated-job',
        'web:1',
        'true',
      );
      await finds(cluster, 'sum(up{job="shoal"}) == 3 and count(swarm_manager_leader) == 2');
      await finds(cluster, 'sum(shoal_service_running_tasks{service="tool"}) == 1');
      await finds(
        cluster,
        'ALERTS{alertname="ShoalProblem",kind="crash-loop",project="shop",severity="critical"}',
      );
      for (const query of [...dashboardQueries(), ...otherQueries()])
        t.is((await ask(cluster, query)).status, 'success', query);
      for (const query of dashboardQueries()) if (!WITHOUT_DATA.test(query)) await finds(cluster, query);
      await scrapesWithToken(t, cluster);
    });
  },
);

async function startPrometheus(cluster: E2eCluster): Promise<void> {
  const config = join(cluster.folder, 'prometheus.yml');
  const [text = ''] = manualConfigs();
  writeFileSync(config, `global: { evaluation_interval: 2s }\n${text.replace('15s', '2s')}`);
  await cluster.docker('m1', 'config', 'create', 'prometheus.yml', config);
  await cluster.docker('m1', 'config', 'create', 'prometheus-rules.yml', RULES_FILE);
  await startTool(
    cluster,
    PROMETHEUS,
    ['--config', 'prometheus.yml', '--config', 'prometheus-rules.yml'],
    ['--config.file=/prometheus.yml', '--storage.tsdb.path=/dev/shm', '--web.listen-address=:8000'],
  );
}

/** Runs Prometheus outside the cluster's control, in the network of the worker. */
async function scrapesWithToken(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  using access = await enableAccess(cluster);
  const targets = JSON.stringify([access.address('m1'), access.address('m2')]);
  const files = {
    'authority.pem': access.port.Authority,
    token: await access.token('prometheus', { shop: 'viewer' }),
    'outside.yml': `global: { scrape_interval: 2s }\n${manualConfigs()[1]?.replace(/\["m1.*\]/, targets)}`,
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(cluster.folder, name), text);
  const args = [
    PROMETHEUS,
    '--config.file=outside.yml',
    '--storage.tsdb.path=data',
    '--web.listen-address=:9090',
  ];
  const server = spawn('ip', ['netns', 'exec', cluster.namespace('w1'), ...args], {
    cwd: cluster.folder,
    stdio: 'ignore',
  });
  const ended = once(server, 'exit');
  try {
    await finds(
      cluster,
      'sum(up) == 2 and count(shoal_node_state) == 3 and count(shoal_problem{subject="shop_crash"})',
      9090,
    );
    t.deepEqual((await ask(cluster, '{service=~"tool|once"} or {project="default"}', 9090)).data?.result, []);
  } finally {
    server.kill('SIGKILL');
    await ended;
  }
}
