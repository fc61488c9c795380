import { once } from 'node:events';
import type { AddressInfo } from 'node:net';
import { connect, createServer } from 'node:tls';
import test from 'ava';
import { certificateWarnings } from '#manager/control/certificates/status.ts';
import { Certificates } from '#manager/ingress/certificates/control.ts';
import { DEFAULT_HOST, servedPemOf } from '#manager/orchestrator/certificates/served.ts';
import { systemRandom } from '#proto/base/random.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { CertificateLab, removed, routed } from './lab.ts';

const DAY_MS = 24 * 3_600_000;

function controlOf({ store, clock }: CertificateLab): Certificates {
  return new Certificates({ store, clock, random: systemRandom });
}

/** Resolves if a TLS client that trusts only `root` accepts a server with this chain and key. */
async function handshake(pem: string | undefined, servername: string, root: string): Promise<void> {
  const server = createServer({ cert: pem, key: pem }, (socket) => socket.end());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const client = connect({
    host: '127.0.0.1',
    port: (server.address() as AddressInfo).port,
    servername,
    ca: root,
  });
  try {
    await once(client, 'secureConnect');
  } finally {
    client.destroy();
    server.close();
  }
}

test('private names: clients that trust the root, printed before any route, accept their certificates', async (t) => {
  await using lab = await CertificateLab.open();
  await lab.lead();
  const root = await controlOf(lab).root();
  const hosts = [
    'localhost',
    'a.localhost',
    '*.apps.internal',
    'nas',
    'a.test',
    `${'x'.repeat(63)}.home.arpa`,
  ];
  await lab.write(routed('web', { host: hosts.join() }));
  for (const host of hosts) {
    await lab.valid(host);
    await handshake(servedPemOf(lab.row(host)), host.replace('*', 'any'), root);
  }
  await t.throwsAsync(handshake(servedPemOf(lab.row(DEFAULT_HOST)), 'a.localhost', root), {
    message: /altnames/,
  });
  t.is(lab.store.view().issuers.get('acme'), undefined);
});

test('a cluster without routes stores nothing, and routes without TLS of their own get no certificate', async (t) => {
  await using lab = await CertificateLab.open();
  await lab.lead();
  await lab.write(routed('plain', {}));
  t.is(lab.store.view().certificates.size + lab.store.view().issuers.size, 0);
  await lab.write(
    routed('a', { host: 'a.test', https: 'off' }),
    routed('b', { host: 'b.test', protocol: 'tls' }),
  );
  await waitFor('the default certificate', () => lab.row(DEFAULT_HOST));
  t.deepEqual([lab.store.view().certificates.size, lab.status('a.test')], [1, undefined]);
  await lab.write(removed('a'), removed('b'));
  await waitFor('no certificate is left', () => lab.store.view().certificates.size === 0);
});

test('renewal: at two thirds of the lifetime, also by a new leader, and on request', async (t) => {
  await using lab = await CertificateLab.open({}, routed('web', { host: 'a.localhost' }));
  await lab.lead();
  const first = await lab.valid('a.localhost');
  t.is(lab.status('a.localhost')?.renewAtMs, first.notBeforeMs + 60 * DAY_MS);
  await lab.lead();
  lab.skipTo(first.notBeforeMs + 60 * DAY_MS);
  const second = await lab.valid('a.localhost', first);
  t.not(second.key, first.key);
  await controlOf(lab).renew('a.localhost');
  await lab.valid('a.localhost', second);
  await t.throwsAsync(controlOf(lab).renew('b.localhost'), { code: 'NOT_FOUND' });
});

test('many hosts: are issued in several transactions', async (t) => {
  const hosts = Array.from({ length: 30 }, (_item, index) => `h${index}.internal`);
  await using lab = await CertificateLab.open({}, ...hosts.map((host) => routed(host, { host })));
  await lab.lead();
  for (const host of hosts) await lab.valid(host);
  t.is(new Set(hosts.map((host) => lab.row(host)?.version)).size, 2);
});

test('terms not accepted: the host gets a provisional certificate, and status and warning say why', async (t) => {
  const web = routed('web', { host: 'a.test', issuer: 'acme' });
  await using lab = await CertificateLab.open({ 'shoal.acme.directory': 'https://127.0.0.1:1/dir' }, web);
  await lab.lead();
  await waitFor('a provisional certificate', () => lab.status('a.test')?.isProvisional);
  const reason = /terms of https:\/\/127.0.0.1:1\/dir are not accepted.*accept-terms=true/;
  t.like(await lab.says('a.test', reason), { state: 'failed', source: 'acme' });
  t.regex(certificateWarnings(lab.store.view(), web.service.spec, Date.now()).join(), reason);
  await t.throwsAsync(controlOf(lab).renew('a.test'), { message: reason });
  t.is(lab.store.view().issuers.get('acme'), undefined);
});

test('a DNS hook that does not exist: the status of a wildcard names it', async (t) => {
  const labels = {
    'shoal.acme.directory': 'https://127.0.0.1:1/dir',
    'shoal.acme.accept-terms': 'true',
    'shoal.acme.dns-hook': 'hook',
  };
  await using lab = await CertificateLab.open(labels, routed('web', { host: '*.shop.test' }));
  await lab.lead();
  await t.notThrowsAsync(lab.says('*.shop.test', /^service hook, which .*dns-hook names, does not exist/));
});

test('a wildcard with one label after the star: is warned of, because clients refuse it', async (t) => {
  await using lab = await CertificateLab.open();
  const { spec } = routed('web', { host: '*.localhost' }).service;
  t.regex(certificateWarnings(lab.store.view(), spec, Date.now()).join(), /such as \*\.apps\.localhost/);
});
