import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { hasLowCpuWeight } from '#test/support/cpu-weight.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { deployShop } from '#test/support/e2e/shop.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { waitFor } from '#test/support/wait-for.ts';

const SERVER = { image: 'web:1', restart: 'always' };
const JOB = { image: 'web:1', command: 'cat /proc/self/oom_score_adj', deploy: { mode: 'replicated-job' } };
const PROJECT = {
  name: 'shop',
  services: {
    db: { ...SERVER, volumes: ['data:/data'] },
    web: SERVER,
    off: { ...SERVER, deploy: { labels: { 'shoal.qos': 'off' } } },
    chosen: { ...SERVER, oom_score_adj: 77 },
    job: JOB,
  },
  volumes: { data: {} },
};

/** Returns the OOM score of a service's process, and whether its CPU weight is low, as the kernel has them. */
async function priorityOf(cluster: E2eCluster, service: string): Promise<string> {
  const filter = `label=com.docker.swarm.service.name=${service}`;
  const id = await waitFor(
    `${service} runs`,
    async () => (await cluster.lines('m1', 'ps', '-q', '-f', filter))[0],
  );
  const pid = Number(await cluster.docker('m1', 'inspect', '-f', '{{.State.Pid}}', id));
  return `${readFileSync(`/proc/${pid}/oom_score_adj`, 'utf8').trim()}${hasLowCpuWeight(pid) ? ' low' : ''}`;
}

async function prioritiesOf(cluster: E2eCluster, stack: string, names: readonly string[]): Promise<string[]> {
  const job = await waitFor('the job has written', () =>
    cluster.docker('m1', 'service', 'logs', '--raw', `${stack}_job`).then((out) => out || undefined),
  );
  return [job, ...(await Promise.all(names.map((name) => priorityOf(cluster, `${stack}_${name}`))))];
}

test.serial(
  'priorities: previews yield to tasks without data, and those to databases; explicit scores win',
  (t) =>
    withCluster(t, { managers: 1, workers: 0 }, async (cluster) => {
      await buildWebImage(cluster, 'm1', '1');
      writeFileSync(join(cluster.folder, 'compose.yaml'), JSON.stringify(PROJECT));
      await cluster.shoal('m1', ['project', 'update', 'default', '--preview-domain', 'preview.test']);
      await Promise.all([
        deployShop(cluster, cluster.folder),
        deployShop(cluster, cluster.folder, '--preview', 'a'),
      ]);
      const names = ['db', 'web', 'off', 'chosen'];
      t.deepEqual(await prioritiesOf(cluster, 'shop', names), ['500', '0', '500', '0', '77']);
      t.deepEqual(await prioritiesOf(cluster, 'shop-a', names), [
        '900',
        '900 low',
        '900 low',
        '900 low',
        '77 low',
      ]);

      const file = join(cluster.folder, 'stack.yaml');
      writeFileSync(file, JSON.stringify({ services: { web: { image: 'web:1' }, job: JOB } }));
      await cluster.docker('m1', 'stack', 'deploy', '--detach=true', '-c', file, 'old');
      t.deepEqual(await prioritiesOf(cluster, 'old', ['web']), ['0', '0']);
    }),
);
