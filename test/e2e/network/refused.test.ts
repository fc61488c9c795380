import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { withSharedNode } from '#test/support/e2e/shared-cluster.ts';
import { containerOf } from '#test/support/e2e/two-projects.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { releaseTest } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';

const SERVICE = { image: 'web:1', stop_signal: 'SIGKILL' };

releaseTest('network refused: lists a refusal, and the labels that it suggests allow the connection', (t) =>
  withSharedNode(t, async (cluster) => {
    const file = join(cluster.folder, 'compose.yaml');
    const deploy = async (web: object, db: object): Promise<void> => {
      const services = { web: { ...SERVICE, deploy: web }, db: { ...SERVICE, deploy: db } };
      writeFileSync(file, JSON.stringify({ services }));
      await cluster.docker('m1', 'stack', 'deploy', '-d', '--resolve-image=never', '-c', file, 'shop');
    };
    const network = async (line: string) => {
      const answer = await cluster.tryShoal('m1', ['network', ...line.split(' ')], {
        COMPOSE_PROJECT_NAME: 'shop',
      });
      t.log(`${line}\n${answer.out}${answer.err}`);
      return answer;
    };
    await buildWebImage(cluster, 'm1', '1');
    await deploy(
      { labels: { 'shoal.network.allow-to': 'pay.test:443' } },
      { labels: { 'shoal.network.allow-from': 'none' } },
    );
    const [web] = await Promise.all(['shop_web', 'shop_db'].map((name) => containerOf(cluster, name)));
    const fetch = () =>
      cluster.try('m1', 'exec', web as string, 'timeout', '5', 'wget', '-qO-', 'http://db/');
    await waitFor('the connection is refused', async () => {
      await fetch();
      return (await cluster.get<{ Refusals: [] }>('m1', '/shoal/network/refused')).Refusals.length > 0;
    });

    t.regex(
      (await network('refused web')).out,
      /^shop_web +shop_db:80 +allow-to of shop_web +refused +\d+ .* ago +m1/m,
    );
    t.like(await network('check web db:80'), { code: 1 });
    const { services } = parse((await network('refused --suggest')).out);
    t.deepEqual(services, {
      db: { labels: { 'shoal.network.allow-from': 'web:80' } },
      web: { labels: { 'shoal.network.allow-to': 'pay.test:443, db:80' } },
    });
    await deploy(services.web, services.db);
    await waitFor('the same task reaches db', async () => (await fetch()).code === 0);
    const { code, out } = await network('check web db:80');
    t.is(code, 0);
    t.regex(out, /^allowed: shop_web to shop_db:80\n.*shop_default\n.*"db:80"\n.*"web:80"\n$/);
  }),
);
