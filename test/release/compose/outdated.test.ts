import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import type { ImageTagView } from '#proto/api/releases.ts';
import { withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { inNode, push, REGISTRY, setPassword, startRegistries } from '#test/support/e2e/node-registries.ts';
import { containerOf } from '#test/support/e2e/two-projects.ts';
import { waitFor } from '#test/support/wait-for.ts';

const SLEEP = {
  command: ['/busybox', 'sleep', '600'],
  stop_signal: 'KILL',
  restart: 'always',
  deploy: { update_config: { monitor: '1s' } },
};

test('image outdated: names moved tags and bases, and its commands update them', (t) =>
  withCluster(t, { managers: 1, workers: 0 }, async (cluster) => {
    const cwd = join(cluster.folder, 'shop');
    const services = {
      web: { ...SLEEP, build: { dockerfile_inline: `FROM ${REGISTRY}/app:base\nENV A=1` } },
      db: { ...SLEEP, image: `${REGISTRY}/app:db`, pull_policy: 'missing' },
    };
    mkdirSync(cwd);
    writeFileSync(join(cwd, 'compose.yaml'), JSON.stringify({ services }));
    const shoal = async (line: string, code = 0): Promise<string> => {
      const answer = await cluster.tryShoal('m1', line.split(' ').slice(1), {}, cwd);
      t.is(answer.code, code, `${line}: ${answer.err}${answer.out}`);
      return answer.out;
    };
    const versionOf = async (service: string): Promise<string> =>
      cluster.docker('m1', 'exec', await containerOf(cluster, service), '/busybox', 'cat', '/version');
    setPassword(cluster, 'first');
    {
      await using _ = await startRegistries(cluster, [inNode(cluster, 'm1')]);
      for (const tag of ['base', 'db']) await push(cluster, tag, 'old');
      await cluster.docker('m1', 'login', '-u', 'ci', '-p', 'first', REGISTRY);
      await shoal('shoal deploy --observe=0s');
      await shoal(
        `shoal service create --with-registry-auth --name lone --stop-signal KILL ${REGISTRY}/app:db /busybox sleep 600`,
      );
      t.is(await shoal('shoal image outdated --exit-code'), 'No image is outdated: 2 tags checked.\n');

      for (const tag of ['base', 'db']) await push(cluster, tag, 'new');
      const text = await shoal('shoal image outdated --exit-code', 2);
      t.log(text);
      t.regex(text, /^shop_web +\S+app:base \(base image\) +outdated/m);
      await shoal('shoal status');
      await shoal('shoal cluster update --label-add shoal.image-check=daily');
      t.regex(
        await shoal('shoal status', 1),
        /stack shop has outdated images.*next: +shoal deploy --only db,web /s,
      );
      for (const [command] of text.matchAll(/(?<=^ {2})shoal .*/gm)) await shoal(command);
      for (const name of ['shop_web', 'shop_db', 'lone'])
        await waitFor(`${name} has the new image`, async () => (await versionOf(name)) === 'new');
      await shoal('shoal status');
      await shoal('shoal image outdated --exit-code');
      await shoal('shoal stack plan --exit-code');
    }
    const tags = JSON.parse(await shoal('shoal image outdated --exit-code --json', 3)) as ImageTagView[];
    t.deepEqual(
      tags.map(({ State }) => State),
      ['unknown', 'unknown', 'unknown'],
    );
    t.regex(tags[0]?.Reason ?? '', /is unreachable/);
  }));
