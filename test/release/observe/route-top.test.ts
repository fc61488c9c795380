import test from 'ava';
import { runCommand } from '#deploy/local/lan.ts';
import type { RequestRowView } from '#proto/api/ingress.ts';
import { clusterSite, untilServed } from '#test/support/e2e/https/routes.ts';
import { withSharedNode } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { waitFor } from '#test/support/wait-for.ts';

const HOST = 'top.test';

test.serial('route top: counts the requests that the proxies of all nodes have served', (t) =>
  withSharedNode(t, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    const labels = [`--label=shoal.http.host=${HOST}`, '--label=shoal.http.port=80'];
    await cluster.docker('m1', 'service', 'create', '--detach', '--name=top', ...labels, 'web:1');
    await untilServed(cluster, await clusterSite(cluster, HOST));
    for (const [node, path] of [
      ['m1', 'orders/1'],
      ['w1', 'orders/22'],
      ['w1', 'index.html?token=1'],
    ] as const) {
      const to = `--connect-to=::${cluster.node(node).address}:`.split('=');
      await runCommand([
        'curl',
        '--silent',
        '--insecure',
        '--noproxy',
        '*',
        ...to,
        `https://${HOST}/${path}`,
      ]);
    }
    const counted = async (): Promise<string[]> =>
      (JSON.parse(await cluster.shoal('m1', ['route', 'top', '--json', HOST])) as RequestRowView[])
        .filter(({ Path }) => Path !== '/')
        .map(({ Path, Requests, ClientErrors }) => `${Path} ${Requests} ${ClientErrors}`);
    await waitFor(
      'all requests are counted',
      async () => (await counted()).join() === '/orders/:id 2 2,/index.html 1 0',
    );
    const table = await cluster.shoal('m1', ['route', 'top', 'top']);
    t.log(table);
    t.regex(table, /^top +2 +2 +0 +[\d.]+m?s +[\d.]+m?s +\/orders\/:id$/m);
  }),
);
