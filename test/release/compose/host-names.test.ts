import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* The names and addresses by which the services of a Compose project are reached. */

const IDLE = { image: 'web:1', init: true, command: 'sleep 999', stop_grace_period: '1s', restart: 'always' };
const AT_HOST_NAME = { ...IDLE, command: ['sh', '-c', 'exec httpd -f -h /etc -p $$(hostname -i):3000'] };

async function deploy(cluster: E2eCluster, services: object): Promise<void> {
  const file = join(cluster.folder, 'names.yaml');
  writeFileSync(file, JSON.stringify({ services }));
  await cluster.shoal('m1', ['deploy', '-f', file, '--observe', '0s', 'shop']);
}

async function inside(cluster: E2eCluster, service: string, script: string): Promise<string> {
  return (await cluster.shoal('m1', ['service', 'exec', `shop_${service}`, '--', 'sh', '-c', script])).trim();
}

test.serial('host names: ports and names reach a program that listens at its host name', async (t) => {
  await withSharedPair(t, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    const deployed = { placement: { constraints: ['node.hostname==m1'] } };
    const services = {
      web: { ...AT_HOST_NAME, ports: ['8080:3000'] },
      local: { ...AT_HOST_NAME, ports: [{ target: 3000, published: 8081, mode: 'host' }], deploy: deployed },
      admin: AT_HOST_NAME,
      node: { ...IDLE, network_mode: 'host', deploy: deployed },
    };
    const ask = (from: string, at: string) =>
      inside(cluster, from, `timeout 9 wget -qO- http://${at}/hostname`);
    await deploy(cluster, services);
    for (const { address } of cluster.nodes) t.is(await ask('node', `${address}:8080`), 'shop-web-1');
    t.is(await ask('node', `${cluster.nodes[0]?.address}:8081`), 'shop-local-1');
    const admin = { ...AT_HOST_NAME, ports: ['127.0.0.1:8082:3000'] };
    await deploy(cluster, { ...services, admin, web: { ...services.web, environment: ['VERSION=2'] } });
    for (const name of ['web', 'shop-web-1']) t.is(await ask('admin', `${name}:3000`), 'shop-web-1');
    t.is(await waitFor('the added port answers', () => ask('node', '127.0.0.1:8082')), 'shop-admin-1');
  });
});

test.serial(
  "host names: `tasks.NAME`, a replica's name and dnsrr give the address that peers see",
  async (t) => {
    await withSharedPair(t, async (cluster) => {
      await buildWebImage(cluster, 'm1', '1');
      const script = `printf '#!/bin/sh\\necho; echo $$REMOTE_ADDR' >/cgi-bin/peer; chmod +x /cgi-bin/peer`;
      await deploy(cluster, {
        agent: {
          ...IDLE,
          command: ['sh', '-c', `mkdir -p /cgi-bin; ${script}; exec httpd -f -h / -p 0.0.0.0:80`],
        },
        usual: IDLE,
        direct: { ...IDLE, deploy: { endpoint_mode: 'dnsrr' } },
      });
      const isAllowed = async (client: string, name: string): Promise<boolean> => {
        const seen = await inside(cluster, client, 'wget -qO- http://agent/cgi-bin/peer');
        return (await inside(cluster, 'agent', `nslookup -type=a ${name}.`)).split(/\s+/).includes(seen);
      };
      t.false(await isAllowed('usual', 'usual'));
      for (const name of ['tasks.usual', 'shop-usual-1']) t.true(await isAllowed('usual', name), name);
      t.true(await isAllowed('direct', 'direct'));
    });
  },
);
