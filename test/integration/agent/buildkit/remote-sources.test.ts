import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { temporaryFolder } from '../core/image/support.ts';
import { folderWith, openBuildServer } from './build-server.ts';

/* Build contexts with a name, and files that the daemon fetches from a web server, with the real client. */

/** Serves the files of a folder, and an archive of them as `/all.tgz`. Returns the address. */
async function serve(t: ExecutionContext, files: Readonly<Record<string, string>>): Promise<string> {
  const folder = folderWith(t, files);
  const server = createServer(({ url = '' }, response) => {
    if (url === '/all.tgz') response.end(execFileSync('tar', ['-czC', folder, '.']));
    else if (url.slice(1) in files) response.end(files[url.slice(1)]);
    else response.writeHead(404).end('no such file');
  });
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => server.close());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

test('--build-context NAME=URL: the file has its name in the URL, an archive is not unpacked', async (t) => {
  const server = await openBuildServer(t);
  const address = await serve(t, { 'sub/text': 'in the archive', single: 'a single file' });
  const dockerfile = 'FROM scratch\nCOPY --from=archive all.tgz /all.tgz\nCOPY --from=file single /\n';
  const folder = folderWith(t, { Dockerfile: dockerfile });
  const contexts = [
    '--build-context',
    `archive=${address}/all.tgz`,
    '--build-context',
    `file=${address}/single`,
  ];
  const target = temporaryFolder(t);
  const { code, err } = await server.docker(['buildx', 'build', ...contexts, '--output', target, folder]);
  t.is(code, 0, err);
  const archived = execFileSync('tar', ['-xzOf', join(target, 'all.tgz'), './sub/text'], {
    encoding: 'utf8',
  });
  t.is(archived, 'in the archive');
  t.is(readFileSync(join(target, 'single'), 'utf8'), 'a single file');
  const missing = ['--build-context', `archive=${address}/none`, folder];
  const refused = await server.docker(['buildx', 'build', ...missing]);
  t.regex(refused.err, /failed to GET http:.*\/none with status 404: no such file/);
});

test('--file URL and bake URL: the client reads the file through the daemon', async (t) => {
  const server = await openBuildServer(t);
  const context = folderWith(t, { Dockerfile: 'FROM none', text: 'x' });
  const address = await serve(t, {
    'web.Dockerfile': 'FROM scratch\nCOPY text /\n',
    'bake.hcl': 'target "default" { tags = ["example/baked"] }\n',
  });
  const built = await server.docker(['buildx', 'build', '--file', `${address}/web.Dockerfile`, context]);
  t.is(built.code, 0, built.err);
  const { code, out, err } = await server.docker(['buildx', 'bake', '--print', `${address}/bake.hcl`]);
  t.is(code, 0, err);
  t.deepEqual(JSON.parse(out).target.default.tags, ['example/baked']);
  const refused = await server.docker(['buildx', 'bake', '--print', `${address}/none`]);
  t.regex(refused.err, /status 404: no such file/);
});

test('--build-context NAME=oci-layout://FOLDER: an image in a folder of the client', async (t) => {
  const [first, second] = [await openBuildServer(t), await openBuildServer(t)];
  const layout = join(temporaryFolder(t), 'layout');
  const base = folderWith(t, { Dockerfile: 'FROM scratch\nCOPY text /\n', text: 'from the layout' });
  const saved = await first.docker([
    ...['buildx', 'build', '--output', `type=oci,tar=false,dest=${layout}`],
    base,
  ]);
  t.is(saved.code, 0, saved.err);
  const { manifests } = JSON.parse(readFileSync(join(layout, 'index.json'), 'utf8'));
  const context = `base=oci-layout://${layout}@${manifests[0].digest}`;
  const folder = folderWith(t, { Dockerfile: 'FROM base\nCOPY more /\n', more: '' });
  const target = temporaryFolder(t);
  const args = ['buildx', 'build', '--pull', '--build-context', context, '--output', target, folder];
  const { code, err } = await second.docker(args);
  t.is(code, 0, err);
  t.is(readFileSync(join(target, 'text'), 'utf8'), 'from the layout');
});

test('bake --pull: a target that another one starts from is not looked for in a registry', async (t) => {
  const server = await openBuildServer(t);
  const base = folderWith(t, { Dockerfile: 'FROM scratch\nCOPY text /\n', text: 'x' });
  const app = folderWith(t, { Dockerfile: 'FROM base\nCOPY more /\n', more: '' });
  const target = {
    base: { context: base },
    app: { context: app, contexts: { base: 'target:base' }, tags: ['example/app'] },
  };
  const file = join(folderWith(t, { 'bake.json': JSON.stringify({ target }) }), 'bake.json');
  const { code, err } = await server.docker(['buildx', 'bake', '--pull', '--file', file, 'app']);
  t.is(code, 0, err);
  t.is(server.store.layers(server.store.find('example/app').id).length, 2);
});
