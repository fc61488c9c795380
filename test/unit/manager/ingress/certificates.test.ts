import { X509Certificate } from 'node:crypto';
import test from 'ava';
import type { RootView } from '#proto/api/ingress.ts';
import { ApiLab, web } from '../api/lab.ts';

test('root: is created by the first request, and stays', async (t) => {
  await using lab = await ApiLab.open();
  const [first, second] = await Promise.all([1, 2].map(() => lab.get('/shoal/certificates/root')));
  t.deepEqual(first, second);
  t.true(new X509Certificate((first?.body as RootView | undefined)?.Certificate ?? '').ca);
  t.false(JSON.stringify(first).includes('PRIVATE'));
});

test('list and renew: name the hosts of routes, as users write them', async (t) => {
  await using lab = await ApiLab.open();
  await lab.create(web({ Labels: { 'shoal.http.host': 'b.localhost,*.apps.internal' } }));
  const pending = { State: 'pending', Source: 'cluster', Provisional: false };
  t.deepEqual((await lab.get('/shoal/certificates')).body, [
    { Host: '*.apps.internal', ...pending },
    { Host: 'b.localhost', ...pending },
  ]);
  const renew = async (host: string): Promise<number> =>
    (await lab.call('POST', `/shoal/certificates/${host}/renew`)).status;
  t.deepEqual(
    [await renew('B.localhost.'), await renew('*.apps.internal'), await renew('c.localhost')],
    [204, 204, 404],
  );
});
