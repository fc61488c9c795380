import { readdirSync, readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import test from 'ava';
import type { BuildRequest } from '#agent/core/build/builder.ts';
import { askSshAgent } from '#test/support/servers/ssh-agent.ts';
import { temporaryFolder } from '../core/image/support.ts';
import { folderWith, openBuildServer } from './build-server.ts';

/*
 * The real docker client with its plugin buildx, and a builder that only shows what it got.
 */

const DOCKERFILE = 'FROM busybox\nCOPY . /app\nRUN make\n';

test('build: the builder gets the Dockerfile, options and files, the client the image', async (t) => {
  const requests: BuildRequest[] = [];
  const files: string[] = [];
  const server = await openBuildServer(t, async (request, { images }) => {
    requests.push(request);
    const folder = await request.sources.context(undefined);
    files.push(...readdirSync(folder, { recursive: true }).map(String).sort());
    t.is(readFileSync(join(folder, 'src/one.txt'), 'utf8'), 'one\n');
    const instruction = {
      id: 0,
      text: 'RUN make',
      stage: undefined,
      number: 1,
      total: 1,
      inputs: [],
      line: 3,
    };
    request.report.planned([instruction]);
    const shown = await request.report.begin(instruction);
    await shown.output('stdout', 'made it\n');
    const image = images.store.find('busybox');
    await shown.completed(image);
    return image;
  });
  const folder = folderWith(t, {
    Dockerfile: DOCKERFILE,
    '.dockerignore': '*.log\n',
    'src/one.txt': 'one\n',
    'src/large.bin': Buffer.alloc(300_000, 'x'),
    'debug.log': 'no',
  });
  const args = ['buildx', 'build', '--progress=plain', '-t', 'example/x', '--build-arg', 'A=1', folder];
  const { code, err } = await server.docker(args);
  t.is(code, 0, err);
  t.regex(err, /\[1\/1\] RUN make/);
  t.regex(err, /made it/);
  t.regex(err, /naming to docker.io\/example\/x:latest done/);
  t.is(requests[0]?.text, DOCKERFILE);
  t.is(requests[0]?.options.buildArgs.get('A'), '1');
  t.deepEqual(files, ['.dockerignore', 'Dockerfile', 'src', 'src/large.bin', 'src/one.txt']);
  t.is(server.store.find('example/x').id, server.base.id);
});

/** An answer of the SSH agent protocol: length, type, and the number of keys. */
const NO_KEYS = Buffer.from('000000050c00000000', 'hex');

test('secrets and ssh agent: the builder reaches those of the client, and learns of missing ones', async (t) => {
  const found: unknown[] = [];
  const server = await openBuildServer(t, async ({ sources }, { images }) => {
    found.push(String(await sources.secret('token')), await sources.secret('other'));
    const answer = await askSshAgent((await sources.sshAgent('default')) ?? '');
    found.push(answer, await sources.sshAgent('other'));
    return images.store.find('busybox');
  });
  const agent = join(temporaryFolder(t), 'agent');
  const listener = createServer((socket) => socket.on('data', () => socket.write(NO_KEYS)));
  t.teardown(() => listener.close());
  await new Promise<void>((resolve) => void listener.listen(agent, resolve));
  const folder = folderWith(t, { Dockerfile: DOCKERFILE, secret: 'seesaw' });
  const offers = ['--ssh', `default=${agent}`, '--secret', `id=token,src=${folder}/secret`];
  const { code, err } = await server.docker(['buildx', 'build', '--progress=plain', ...offers, folder]);
  t.is(code, 0, err);
  t.deepEqual(found, ['seesaw', undefined, NO_KEYS, undefined]);
});
