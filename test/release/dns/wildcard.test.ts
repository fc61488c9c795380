import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { hostAddress, runCommand } from '#deploy/local/lan.ts';
import { NameServer } from '#test/support/dns/name-server.ts';
import { withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { acmeOptions } from '#test/support/e2e/https/authority.ts';
import { startPebble } from '#test/support/servers/pebble.ts';
import { eventually, waitFor } from '#test/support/wait-for.ts';

const PREVIEW = 'a.preview.shop.test';

test('the two commands of the manual give all previews an address and a trusted certificate', async (t) => {
  await withCluster(t, { managers: 1, workers: 0 }, async (cluster) => {
    const address = hostAddress(cluster.lan);
    await using dns = await NameServer.start({ program: 'bind', zones: ['shop.test'], address });
    await using pebble = await startPebble({ address, httpPort: 80, nameserver: dns.server });
    await cluster.shoal('m1', ['config', 'create', 'pebble', '-'], pebble.directoryRoot);
    await cluster.shoal('m1', [
      'swarm',
      'update',
      ...acmeOptions(pebble, 'pebble'),
      '--label-add=shoal.acme.accept-terms=true',
    ]);

    const labels = ['host=*.preview.shop.test', 'redirect-to=shop.test'].map(
      (label) => `--label=shoal.http.${label}`,
    );
    await cluster.shoal('m1', [
      'service',
      'create',
      '--name=previews',
      '--replicas=0',
      ...labels,
      'localhost/none',
    ]);
    await cluster.shoal(
      'm1',
      ['dns', 'enable', 'rfc2136', `--server=${dns.server}`, '--secret-file=-', '--yes'],
      dns.keyFile,
    );

    const root = join(cluster.folder, 'root.pem');
    writeFileSync(root, pebble.root);
    const options = [
      '--noproxy',
      '*',
      '--cacert',
      root,
      '--resolve',
      `${PREVIEW}:443:${await dns.values(PREVIEW, 'A')}`,
    ];
    const headers = await waitFor('a trusted response', () =>
      runCommand(['curl', '-sSI', ...options, `https://${PREVIEW}/`]),
    );
    t.regex(headers, /^location: https:\/\/shop.test\//m);
    await eventually(t, () => dns.values('_acme-challenge.preview.shop.test', 'TXT'), []);
  });
});
