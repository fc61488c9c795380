import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { containerOf } from '#test/support/e2e/two-projects.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { releaseTest } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';

const PAGE = 'version 1';
const REFUSED = /Connection refused/;
const fetching = (url: string): string[] => ['sh', '-c', `timeout 20 wget -qO- ${url} 2>&1 || true`];
/** Fetches from `db` until its stop signal, and prints the result of each request. */
const CLIENT = `trap 'exit 0' TERM; while :; do wget -qO- db 2>&1; usleep 20000; done`;

function writeStack(cluster: E2eCluster, allowFrom: string, round = 1): string {
  const cwd = join(cluster.folder, 'shop');
  const on = (role: string) => ({ placement: { constraints: [`node.role==${role}`] } });
  const common = { image: 'web:1', environment: { ROUND: round } };
  const check = { test: ['CMD', 'wget', '-qO-', 'localhost'], interval: '1s' };
  const services = {
    db: {
      ...{ ...common, healthcheck: check, deploy: { ...on('worker'), replicas: 2 } },
      labels: {
        ...{ 'shoal.network.allow-from': allowFrom, 'shoal.network.allow-to': 'none' },
        ...{ 'shoal.http.host': 'db.test', 'shoal.http.https': 'off' },
      },
    },
    web: {
      ...{ ...common, command: ['sh', '-c', CLIENT], depends_on: { db: { condition: 'service_healthy' } } },
      deploy: { ...on('manager'), labels: { 'shoal.network.allow-to': 'db:80' } },
    },
    other: { image: 'web:1', deploy: on('manager') },
  };
  mkdirSync(cwd, { recursive: true });
  writeFileSync(join(cwd, 'compose.yaml'), JSON.stringify({ services }));
  return cwd;
}

releaseTest(
  'rules: a stack keeps them through a change of rules, a one-off task and an update under load',
  async (t) => {
    await withSharedPair(t, async (cluster) => {
      await buildWebImage(cluster, 'm1', '1');
      const deploy = (allowFrom: string, round?: number) =>
        cluster.tryShoal('m1', ['deploy', '--observe=1s'], {}, writeStack(cluster, allowFrom, round));
      const deployed = async (allowFrom: string, round?: number): Promise<void> => {
        const { code, out, err } = await deploy(allowFrom, round);
        t.is(code, 0, out + err);
      };
      const misspelt = await deploy('wbe');
      t.regex(misspelt.out + misspelt.err, /service wbe, which does not exist: did you mean web\?/);
      await deployed('web');
      const other = await containerOf(cluster, 'shop_other');
      const fromOther = (url: string) => cluster.docker('m1', 'exec', other, ...fetching(url));
      t.regex(await fromOther('db'), REFUSED);
      const route = `--header Host:db.test ${cluster.node('m1').address}`;
      await waitFor('the route responds', async () => (await fromOther(route)) === PAGE);
      const run = (url: string) => cluster.shoal('m1', ['run', 'shop_web', '--', ...fetching(url)]);
      t.is(await run('db'), PAGE);
      t.regex(await run('other'), REFUSED);

      const tasks = async () => (await cluster.lines('m1', 'stack', 'ps', '-q', 'shop')).sort();
      const before = await tasks();
      await deployed('web, other:80');
      await waitFor('the new rule holds', async () => (await fromOther('db')) === PAGE);
      t.deepEqual(await tasks(), before);

      await deployed('web', 2);
      const printed = await cluster.lines('m1', 'service', 'logs', '--raw', 'shop_web');
      t.deepEqual([...new Set(printed)], [PAGE]);
      t.regex(await fromOther('db'), REFUSED);
      await cluster.shoal('m1', ['stack', 'rm', '--yes', 'shop']);
    });
  },
);

releaseTest(
  "rules: Docker's clients set them as labels of containers, and are refused what cannot hold",
  async (t) => {
    await withSharedPair(t, async (cluster) => {
      await buildWebImage(cluster, 'm1', '1');
      const file = join(cluster.folder, 'stack.yaml');
      const deploy = (allowFrom: string) => {
        const labels = { 'shoal.network.allow-from': allowFrom };
        const common = { image: 'web:1', deploy: { placement: { constraints: ['node.role==manager'] } } };
        writeFileSync(file, JSON.stringify({ services: { db: { ...common, labels }, web: common } }));
        return cluster.docker('m1', 'stack', 'deploy', '-d', '-c', file, 'app');
      };
      await deploy('web');
      const [db, web] = [await containerOf(cluster, 'app_db'), await containerOf(cluster, 'app_web')];
      const fromWeb = () => cluster.docker('m1', 'exec', web, ...fetching('db'));
      await waitFor('db responds', async () => (await fromWeb()) === PAGE);
      await deploy('none');
      await waitFor('db refuses', async () => REFUSED.test(await fromWeb()));
      t.is(await containerOf(cluster, 'app_db'), db);
      t.is((await cluster.lines('m1', 'service', 'ps', '-q', 'app_db')).length, 1);

      const errorOf = async (...args: string[]) => (await cluster.try('m1', ...args)).err;
      const label = 'shoal.network.allow-to=wbe';
      t.regex(await errorOf('service', 'update', '-d', `--label-add=${label}`, 'app_db'), /did you mean web/);
      const onHost = [
        'service',
        'create',
        '-d',
        '--network=host',
        '--label=shoal.network.allow-to=none',
        'web:1',
      ];
      t.regex(await errorOf(...onHost), /network host, whose packets pass no rules/);
      t.regex(await errorOf('create', `--label=${label}`, 'web:1'), /applies only to services/);
      await cluster.shoal('m1', ['stack', 'rm', '--yes', 'app']);
    });
  },
);
