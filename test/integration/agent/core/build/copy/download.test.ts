import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import test from 'ava';
import { buildkitFileName, download } from '#agent/core/build/instructions/download.ts';
import { HttpClient } from '#agent/core/registry/http.ts';
import { temporaryFolder } from '../../image/support.ts';

test('ADD of a URL: BuildKit names the file after the last part of the path', (t) => {
  const names = {
    '/a/b.txt?c=d': 'b.txt',
    '/a/': 'a',
    '/a%2Fb%20c': 'b c',
    '/?x': '__unnamed__',
    '/a%2F..': '__unnamed__',
  };
  for (const [path, name] of Object.entries(names))
    t.is(buildkitFileName(`http://localhost${path}`), name, path);
});

test("ADD of a URL: only the secrets for the URL's host become its Authorization header", async (t) => {
  const server = createServer(
    (request, response) => void response.end(request.headers.authorization ?? 'none'),
  );
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => server.close());
  using http = new HttpClient();
  const sentWith = async (id: string): Promise<string> => {
    const folder = join(temporaryFolder(t), 'download');
    const secrets = {
      secret: (wanted: string) => Promise.resolve(wanted === id ? Buffer.from('key\n') : undefined),
    };
    const opts = { http, folder, secrets, progress: () => undefined, signal: new AbortController().signal };
    await download(`http://127.0.0.1:${(server.address() as AddressInfo).port}/file`, opts);
    return readFileSync(join(folder, 'file'), 'utf8');
  };
  t.is(await sentWith('HTTP_AUTH_TOKEN_127.0.0.1'), 'Bearer key');
  t.is(await sentWith('HTTP_AUTH_HEADER_127.0.0.1'), 'key');
  t.is(await sentWith('HTTP_AUTH_TOKEN_localhost'), 'none');
});
