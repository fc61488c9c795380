import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { proxiesOf, readFlags } from '#deploy/node/config/flags.ts';

test('proxies: a setting counts before the environment, and HTTP_PROXY before http_proxy', (t) => {
  const environment = { HTTP_PROXY: 'upper', http_proxy: 'lower', https_proxy: 'lower', NO_PROXY: 'all' };
  t.deepEqual(proxiesOf({ http: undefined, https: undefined, no: 'own' }, environment), {
    http: 'upper',
    https: 'lower',
    no: 'own',
  });
  t.deepEqual(proxiesOf({ http: undefined, https: undefined, no: '' }, {}), { http: '', https: '', no: '' });
});

test('daemon.json: the object "proxies" and the flags mean the same', (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-test-flags-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  const file = join(folder, 'daemon.json');
  const [http, https, no] = ['http://p.example:1', 'http://p.example:2', 'a.example,10.0.0.0/8'];
  writeFileSync(
    file,
    JSON.stringify({ proxies: { 'http-proxy': http, 'https-proxy': https, 'no-proxy': no } }),
  );
  const flags = ['--http-proxy', http, '--https-proxy', https, '--no-proxy', no];
  t.deepEqual(readFlags(['--config-file', file]).opts.proxies, { http, https, no });
  t.deepEqual(readFlags(flags).opts.proxies, { http, https, no });
});
