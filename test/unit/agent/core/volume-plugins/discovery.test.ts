import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import test from 'ava';
import { addressOf, findPluginFile, pluginNames } from '#agent/core/volume-plugins/discovery.ts';
import { codeOf } from '#proto/base/errors.ts';
import fc from '#test/support/fast-check.ts';

const folder = mkdtempSync(join(tmpdir(), 'shoal-test-discovery-'));
test.after.always(() => rmSync(folder, { recursive: true }));

function write(name: string, text = ''): string {
  const path = join(folder, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
  return path;
}

const read = (name: string, text: string): unknown => addressOf({ path: write(name, text), version: '' });

test('discovery: finds files in the folders and in subfolders of their name, and nothing outside', (t) => {
  const folders = ['first', 'missing', 'second'].map((name) => join(folder, name));
  const files = ['first/a.json', 'second/a.spec', 'second/b/b.spec', 'first/local.spec', 'outside.spec'];
  for (const file of [...files, 'first/plain.sock', 'first/README']) write(file);
  t.deepEqual(pluginNames(folders), ['a', 'b']);
  t.is(findPluginFile(folders, 'a')?.path, join(folder, 'first/a.json'));
  for (const name of ['../outside', '', 'x'.repeat(5_000), 'a\0'])
    t.is(findPluginFile(folders, name), undefined);
});

test('spec files: give a socket, a TCP address or TLS settings', (t) => {
  t.deepEqual(read('p.spec', '\ufeffunix:///run/p.sock\r\n'), { socketPath: '/run/p.sock' });
  t.deepEqual(read('p.spec', 'tcp://[::1]:8080'), { host: '::1', port: 8080 });
  t.deepEqual(read('p.json', '{"addr": "tcp://localhost:80", "TLSConfig": null}'), {
    host: 'localhost',
    port: 80,
  });
  t.like(read('p.json', '{"Addr": "https://localhost"}'), { port: 443, tls: { verifies: true } });
  const config = { CAFile: '/ca.pem', InsecureSkipVerify: true };
  t.like(read('p.json', JSON.stringify({ Addr: 'tcp://localhost:1', TLSConfig: config })), {
    tls: { caFile: '/ca.pem', verifies: false },
  });
});

test('spec files: an invalid one is named in the error, whatever it contains', async (t) => {
  t.throws(() => read('p.spec', 'tcp://localhost'), {
    message: /p\.spec: found the address .*, expected unix/,
  });
  t.throws(() => read('p.json', '{'), { message: /p\.json: expected a JSON object/ });
  const text = fc.oneof(
    fc.json(),
    fc.string().map((rest) => `tcp://${rest}`),
  );
  await fc.assert(
    fc.property(fc.constantFrom('p.spec', 'p.json'), text, (name, content) => {
      try {
        return typeof read(name, content) === 'object';
      } catch (error) {
        return codeOf(error) === 'FAILED_PRECONDITION';
      }
    }),
  );
});
