import { copyFileSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { Images } from '#agent/core/image/images.ts';
import { noProgress } from '#agent/core/image/progress.ts';
import { push } from '#agent/core/registry/push.ts';
import { Registries, type RegistriesOpts } from '#agent/core/registry/registries.ts';
import { systemClock } from '#proto/base/clock.ts';
import { parseReference } from '#proto/image/reference.ts';
import { ProxyServer } from '#test/support/servers/proxy-server.ts';
import { makeImage, openStore, temporaryFolder } from '../image/support.ts';
import { makeAuthority } from './authority.ts';
import { startRegistry } from './registry-process.ts';

/*
 * Registries on loopback addresses are always insecure and never use a proxy. This name is known only to the test's
 * proxy, so that certificates and proxy settings take effect.
 */
const NAME = 'registry.test';
const PULL = { progress: noProgress };

interface Node {
  readonly images: Images;
  readonly registries: Registries;
}

async function openNode(t: ExecutionContext, opts: RegistriesOpts): Promise<Node> {
  const registries = new Registries(opts, { clock: systemClock, lookup: () => Promise.resolve([]) });
  t.teardown(() => registries[Symbol.dispose]());
  return { registries, images: new Images({ store: await openStore(t), registries }) };
}

async function pushNew(node: Node, name: string): Promise<string> {
  const { store } = node.images;
  const { id } = await makeImage(store, { files: [{ name: 'app', content: name }], name });
  await push(parseReference(name), PULL, { store, registries: node.registries });
  return id;
}

const UNKNOWN_AUTHORITY = { message: /certificate signed by unknown authority$/ };

test('certificate authorities: those of the machine and of certs.d are both trusted', async (t) => {
  const [ofMachine, ofRegistry] = [makeAuthority(t, 'machine'), makeAuthority(t, 'registry')];
  const one = await startRegistry(t, { tls: ofMachine.issue(NAME) });
  const two = await startRegistry(t, { tls: ofRegistry.issue('two.test') });
  await using proxy = await ProxyServer.open({ [`${NAME}:443`]: one.host, 'two.test:5000': two.host });
  const folder = temporaryFolder(t);
  const node = await openNode(t, {
    proxies: { https: proxy.address },
    authorities: { files: [join(folder, 'none'), ofMachine.certificate], folders: [] },
    certificateFolders: [folder],
  });
  const id = await pushNew(node, `${NAME}/app:1`);
  await t.throwsAsync(pushNew(node, 'two.test:5000/app:1'), UNKNOWN_AUTHORITY);

  for (const host of [NAME, 'two.test:5000']) {
    mkdirSync(join(folder, host));
    copyFileSync(ofRegistry.certificate, join(folder, host, 'ca.crt'));
  }
  await pushNew(node, 'two.test:5000/app:1');
  await node.images.pull(parseReference(`${NAME}/app:1`), PULL);
  t.is(node.images.store.resolve(`${NAME}/app:1`), id);
  t.is(new Set(proxy.asked).size, 2, 'both requests went through the proxy');
});

test('client certificate: certs.d/HOST/*.cert is sent with its key if the registry requires one', async (t) => {
  const authority = makeAuthority(t, 'both sides');
  const tls = { ...authority.issue(NAME), clientAuthority: authority.certificate };
  const registry = await startRegistry(t, { tls });
  await using proxy = await ProxyServer.open({ [`${NAME}:443`]: registry.host });
  const folder = join(temporaryFolder(t), NAME);
  const node = await openNode(t, {
    proxies: { https: `http://me:secret@${proxy.address}` },
    certificateFolders: [join(folder, '..')],
  });
  mkdirSync(folder);
  copyFileSync(authority.certificate, join(folder, 'ca.crt'));
  await t.throwsAsync(pushNew(node, `${NAME}/app:1`));

  const { certificate, key } = authority.issue('client');
  copyFileSync(certificate, join(folder, 'client.cert'));
  await t.throwsAsync(pushNew(node, `${NAME}/app:1`), {
    message: /missing key client\.key .* extension \.crt$/,
  });
  copyFileSync(key, join(folder, 'client.key'));
  await pushNew(node, `${NAME}/app:1`);
  rmSync(join(folder, 'client.cert'));
  await t.throwsAsync(pushNew(node, `${NAME}/app:1`), { message: /missing client certificate client\.cert/ });
  t.deepEqual([...proxy.credentials], [`Basic ${Buffer.from('me:secret').toString('base64')}`]);
});

test('proxy: requests to plain HTTP registries and other addresses use it, and its errors name it', async (t) => {
  const registry = await startRegistry(t);
  await using proxy = await ProxyServer.open({ [NAME]: registry.host });
  const proxies = { http: proxy.address, https: proxy.address };
  const node = await openNode(t, { proxies, insecure: [NAME] });
  const id = await pushNew(node, `${NAME}/app:1`);
  t.is(node.images.store.resolve(`${NAME}/app:1`), id);
  const response = await node.images.web.send({ method: 'GET', url: new URL(`http://${NAME}/v2/`) });
  response.drop();
  t.is(response.status, 200);
  await t.throwsAsync(node.images.pull(parseReference('other.test/app:1'), PULL), {
    message: `Get "https://other.test/v2/": Failed to establish tunnel to other.test:443 via http://${proxy.address}/: HTTP/1.1 502 Bad Gateway`,
  });
});
