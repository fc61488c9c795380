import test from 'ava';
import { checkSettings } from '#proto/types/settings/check.ts';
import { node } from '../../api/lab.ts';
import { A, DnsLab } from './lab.ts';

const PRIVATE = { a: '10.0.0.1', b: '10.0.0.2', c: '10.0.0.3' };
const IPV6 = '2001:db8::3';

function unlabel({ api }: DnsLab): Promise<void> {
  return api.write(
    ...Object.entries(PRIVATE).map(([id, addr]) => node(id, { status: { state: 'ready', addr } })),
  );
}

async function privateLab(labels: Record<string, string>): Promise<DnsLab> {
  const lab = await DnsLab.open();
  await unlabel(lab);
  await lab.enable();
  for (const [id, addresses] of Object.entries(labels)) await lab.setAddresses(id, addresses);
  await lab.pass(3);
  return lab;
}

test('dns: private A records follow the cluster beside a public AAAA record', async (t) => {
  await using lab = await privateLab({ c: IPV6 });
  await lab.changeNode('b', { spec: { ...lab.node('b').spec, availability: 'drain' } });
  await lab.enable();
  t.deepEqual([lab.records(), lab.problems], [[PRIVATE.a, IPV6], []]);
  t.regex((await lab.status()).Nodes[1]?.Waiting ?? '', /may have 10.0.0.2 until/);
});

test('dns: an address that a node should no longer have is waited for, or shown while it stays', async (t) => {
  await using lab = await privateLab({ b: 'none', c: IPV6 });
  await lab.setAddresses('a', 'none');
  await lab.pass(3);
  const [a, b] = (await lab.status()).Nodes;
  t.like(a, { Listed: false, Addresses: [PRIVATE.a] });
  t.regex(b?.Waiting ?? '', /may have 10.0.0.2 until/);
  t.deepEqual(lab.problems, ['warning: DNS keeps its last addresses']);
});

test('dns: after a mistaken public label, the advice leads back to the private addresses', async (t) => {
  await using lab = await privateLab({ c: A });
  await unlabel(lab);
  await lab.pass(70);
  t.deepEqual(lab.records(), [A]);
  await t.throwsAsync(lab.enable(), {
    message: /shoal.ingress.addresses.*private addresses, name them in that label/,
  });
  await lab.setAddresses('c', PRIVATE.c);
  await lab.pass(70);
  t.deepEqual([lab.records(), lab.problems], [Object.values(PRIVATE), []]);
});

test('dns: the label refuses addresses that no visitor can reach', (t) => {
  const check = (text: string) => () => checkSettings('node', { 'shoal.ingress.addresses': text }, {});
  for (const address of ['127.0.0.1', '224.0.0.1', '::1', 'fe80::1', 'ff02::1'])
    t.throws(check(`${A},${address}`), { message: /not loopback/ });
  t.notThrows(check('10.0.0.1,fd00::1'));
});
