import { copyFileSync, cpSync } from 'node:fs';
import { join } from 'node:path';
import type { StatusView } from '#proto/api/observing.ts';
import type { E2eCluster } from '../e2e/e2e-cluster.ts';
import { waitFor } from '../wait-for.ts';

/** The stacks in test/data/console name these nodes. */
export const SAMPLE_NODES = { managers: 1, workers: 3 };

const STACKS = join(import.meta.dirname, '../../data/console');
const SHOP = { DB_PASSWORD: 'only for the sample' };

/** Deploys three stacks, with a database, a migration, a scheduled job, routes with requests, and a history. */
export async function deploySample(cluster: E2eCluster): Promise<void> {
  await cluster.shoal('m1', ['project', 'create', 'shop', '--stack', 'shop']);
  await deploySampleStack(cluster, 'shop', 'Open the shop', { ...SHOP, VERSION: '2.3.0', REPLICAS: '2' });
  await Promise.all([
    deploySampleStack(cluster, 'blog', 'Move the blog here', { VERSION: '5.1' }),
    deploySampleStack(cluster, 'ops', 'Watch the shop', { INGRESS: cluster.node('m1').address }),
  ]);
  await deploySampleStack(cluster, 'shop', 'Add gift cards', { ...SHOP, VERSION: '2.4.0', REPLICAS: '6' });
}

/** Causes a crash loop, a deployment that is rolled back, and the loss of a node that has a volume. */
export async function breakSample(cluster: E2eCluster): Promise<void> {
  const fault = ['--env', 'FAULT=the setting SMTP_URL is missing'];
  await cluster.docker(
    ...['m1', 'service', 'create', '--detach', '--name', 'mailer', '--restart-delay', '10s'],
    ...[...fault, 'ops:1.2', 'worker'],
  );
  await deploySampleStack(
    cluster,
    'blog',
    'Try the new theme',
    { VERSION: '5.2', FAULT: 'theme "dusk" not found' },
    { mustFail: true },
  );
  await cluster.kill('w3');
  await waitFor('the status has all three faults', async () => {
    const { Problems } = await cluster.get<StatusView>('m1', '/shoal/status');
    return ['crash-loop', 'rolled-back', 'node-down'].every((kind) =>
      Problems.some(({ Kind }) => Kind === kind),
    );
  });
}

/** Deploys one of the stacks in test/data/console. `options` are further ones of `shoal deploy`. */
export async function deploySampleStack(
  cluster: E2eCluster,
  stack: string,
  message: string,
  env: Readonly<Record<string, string>>,
  { mustFail = false, options = [] as readonly string[] } = {},
): Promise<void> {
  const folder = join(cluster.folder, stack);
  cpSync(STACKS, folder, { recursive: true });
  copyFileSync('/bin/busybox', join(folder, 'busybox'));
  const args = ['deploy', '--yes', '--file', `${stack}.yaml`, '--message', message, ...options];
  const { code, out, err } = await cluster.tryShoal('m1', args, env, folder);
  if ((code !== 0) !== mustFail) throw new Error(`shoal deploy of ${stack}: exit ${code}: ${err}${out}`);
}
