import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { answer, PROMETHEUS, startTool } from '#test/support/e2e/host-tools.ts';
import { startService } from '#test/support/e2e/task-sockets.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* Real programs on a worker, without root, with the labels of docs/guides/access.md. */

const TRAEFIK = process.env['SHOAL_TEST_TRAEFIK'];

const PROMETHEUS_CONFIG = `scrape_configs:
${['tasks', 'services', 'nodes']
  .map(
    (role) => `  - job_name: ${role}
    scrape_interval: 1h
    dockerswarm_sd_configs: [{ host: "unix:///var/run/docker.sock", role: ${role}, refresh_interval: 1s }]`,
  )
  .join('\n')}
`;

async function restartWorker(cluster: E2eCluster): Promise<void> {
  await cluster.stop('w1');
  await cluster.start('w1');
}

(existsSync(PROMETHEUS) ? test.serial : test.skip)(
  'Prometheus discovers tasks, services and nodes, also after a restart of the daemon',
  async (t) => {
    await withCluster(t, { managers: 1, workers: 1 }, async (cluster) => {
      const config = join(cluster.folder, 'prometheus.yml');
      writeFileSync(config, PROMETHEUS_CONFIG);
      await cluster.docker('m1', 'config', 'create', 'prometheus.yml', config);
      await startTool(
        cluster,
        PROMETHEUS,
        ['--config', 'prometheus.yml'],
        ['--config.file=/prometheus.yml', '--storage.tsdb.path=/dev/shm', '--web.listen-address=:8000'],
      );
      const finds = (job: string, label: string): Promise<unknown> =>
        waitFor(`the job ${job} has ${label}`, async () =>
          (await answer(cluster, `/api/v1/targets?scrapePool=${job}`)).includes(
            `__meta_dockerswarm_${label}`,
          ),
        );
      await finds('nodes', 'node_hostname":"m1"');
      await finds('services', 'service_name":"tool"');
      await restartWorker(cluster);
      await startService(cluster, 'web', 'm1', ['--network', 'front', 'web:1']);
      await finds('tasks', 'service_name":"web"');
      await finds('tasks', 'network_name":"front"');
    });
  },
);

(TRAEFIK ? test.serial : test.skip)(
  'Traefik routes to a service that is created after a restart of the daemon',
  async (t) => {
    await withCluster(t, { managers: 1, workers: 1 }, async (cluster) => {
      const provider = ['--providers.swarm.exposedByDefault=false', '--providers.swarm.refreshSeconds=1'];
      const args = [...provider, '--entryPoints.web.address=:8000', '--global.checkNewVersion=false'];
      await startTool(cluster, TRAEFIK ?? '', [], args);
      await waitFor('Traefik answers', async () => (await answer(cluster, '/')).includes('404'));
      await restartWorker(cluster);
      const labels = [
        'traefik.enable=true',
        'traefik.http.routers.web.rule=PathPrefix(`/`)',
        'traefik.http.services.web.loadbalancer.server.port=80',
      ].flatMap((label) => ['--label', label]);
      await startService(cluster, 'web', 'm1', [...labels, '--network', 'front', 'web:1']);
      await waitFor('Traefik reaches the task', async () => (await answer(cluster, '/')) === 'version 1\n');
    });
  },
);
