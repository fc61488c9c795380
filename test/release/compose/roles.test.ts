import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { waitFor } from '#test/support/wait-for.ts';

const BASE = 'image: "web:1", init: true, environment: [V]';
/** No service has `restart`, a port or a route. The script shares the network of the server. */
const PROJECT = `services:
  api: {${BASE}}
  queue: {${BASE}, command: sleep 999}
  script: {${BASE}, command: sleep 2, network_mode: "service:api"}
`;

test.serial('roles: only the service that listens is a server, and is restarted', async (t) => {
  t.timeout(300_000);
  await withSharedPair(t, async (cluster) => {
    const folder = join(cluster.folder, 'shop');
    mkdirSync(folder);
    writeFileSync(join(folder, 'compose.yaml'), PROJECT);
    await buildWebImage(cluster, 'm1', '1');
    const shoal = async (args: string[], V = '1'): Promise<string> => {
      const { code, out, err } = await cluster.tryShoal('m1', args, { V }, folder);
      return `${err}${out}exit ${code}`;
    };
    const states = async (name: string): Promise<string> =>
      await cluster.docker('m1', 'service', 'ps', `shop_${name}`, '--format', '{{.CurrentState}}');

    t.regex(await shoal(['deploy']), /not restarted, as with Compose.*: api, queue, script\..*exit 0$/s);
    const roles = 'roles: server shop_api; step shop_script; worker shop_queue';
    await waitFor('the roles are known', async () =>
      (await shoal(['deploy', '--dry-run'], '2')).includes(roles),
    );

    await shoal(['exec', 'queue', 'killall', 'sleep']);
    await shoal(['exec', 'api', 'killall', 'httpd']);
    await waitFor('the server runs again', async () => /^Running.*^Failed/ms.test(await states('api')));
    await waitFor('status reports the worker', async () =>
      /shop_queue runs 0 of 1/.test(await shoal(['status'])),
    );
    t.regex(await states('queue'), /^Failed[^\n]*\n?$/);
    t.regex(await states('script'), /^Complete[^\n]*\n?$/);
  });
});
