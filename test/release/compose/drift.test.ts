import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { launchBrowser, openConsole } from '#test/support/console/browser.ts';
import { enableAccess } from '#test/support/e2e/access.ts';
import { withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';

function composeOf(environment: object = {}): string {
  const labels = { 'shoal.http.host': 'shop.test', 'shoal.http.port': '80', 'shoal.http.https': 'off' };
  const update_config = { monitor: '1s' };
  const services = {
    web: { image: 'web:1', environment, secrets: ['key'], deploy: { labels, update_config } },
    db: { image: 'web:1', restart: 'always', volumes: ['data:/data'], deploy: { update_config } },
  };
  return JSON.stringify({ services, secrets: { key: { file: 'key' } }, volumes: { data: {} } });
}

test('drift: status and the console name a change by hand, and none of the daily commands', (t) =>
  withCluster(t, { managers: 1, workers: 0 }, async (cluster) => {
    using access = await enableAccess(cluster);
    const cwd = join(cluster.folder, 'shop');
    mkdirSync(cwd);
    await buildWebImage(cluster, 'm1', '1');
    const files = { 'compose.yaml': composeOf(), key: 'first', next: 'second' };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(cwd, name), text);
    const shoal = async (line: string, code = 0): Promise<string> => {
      const answer = await cluster.tryShoal('m1', line.split(' '), {}, cwd);
      t.is(answer.code, code, `${line}: ${answer.err}${answer.out}`);
      return answer.out;
    };
    await shoal('deploy --observe=0s');
    await cluster.docker('m1', 'service', 'update', '-q', '--force', 'shop_db');
    const decisions = [
      'service update --http-maintenance true shop_web',
      'secret rotate shop_key next',
      'stop db',
    ];
    for (const line of decisions) await shoal(line);
    await shoal('stack plan --exit-code');
    await cluster.docker('m1', 'service', 'scale', '-d', 'shop_web=2');
    await shoal('stack plan --exit-code', 2);
    t.notRegex(await shoal('status'), /Drift/);

    const ann = await access.user('ann', 'administrator');
    await ann.docker(['service', 'update', '-q', '--env-add=PASSWORD=planted', '--replicas=1', 'shop_web']);
    const text = 'shop_web was changed by ann since deployment 1: Env';
    t.regex(await shoal('status'), new RegExp(`^No problems.*^Drift: +${text}$`, 'ms'));
    await shoal('stack plan --exit-code', 2);
    await using browser = await launchBrowser(cluster);
    const token = await access.token('viewer', { default: 'viewer' });
    const { page, visit } = await openConsole(browser, `https://${access.address()}`, { token });
    await visit('/stacks/shop');
    await page.getByText(text).waitFor();
    t.notRegex(await page.content(), /planted/);

    writeFileSync(join(cwd, 'compose.yaml'), composeOf({ PASSWORD: 'planted' }));
    await shoal('stack plan --exit-code');
    const tasks = (): Promise<string> => cluster.docker('m1', 'ps', '-q', '-f', 'name=shop_web');
    const before = await tasks();
    t.log(await shoal('deploy --observe=0s'));
    await page.getByText(text).waitFor({ state: 'detached' });
    t.is(await tasks(), before);
  }));
