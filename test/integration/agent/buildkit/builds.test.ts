import { execFileSync } from 'node:child_process';
import { readFileSync, readlinkSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import test from 'ava';
import { fileIn, leftovers } from '../core/build/support.ts';
import { temporaryFolder } from '../core/image/support.ts';
import { folderWith, openBuildServer } from './build-server.ts';

/*
 * The real docker client with its plugin buildx, and the real builder.
 */

const PLAIN = ['buildx', 'build', '--progress=plain'];

test('build: runs the instructions and names the image; a second build uses the cache', async (t) => {
  const server = await openBuildServer(t);
  const folder = folderWith(t, {
    Dockerfile: 'FROM busybox AS base\nARG WHO\nCOPY src/ /src/\nRUN echo "hello $WHO" && cat /src/one.txt\n',
    'src/one.txt': 'one\n',
  });
  const args = [...PLAIN, '-t', 'example/x', '--build-arg', 'WHO=you', folder];
  const first = await server.docker(args);
  t.is(first.code, 0, first.err);
  t.regex(first.err, /\[base 2\/3\] COPY src\/ \/src\/[\s\S]*hello you\n.*one\n/);
  const { id } = server.store.find('example/x');
  const again = await server.docker(args);
  t.regex(again.err, /\[base 3\/3\] RUN .*\n#\d+ CACHED/);
  t.is(server.store.find('example/x').id, id);
});

test('failed command: the client shows its output, its line and the exit code', async (t) => {
  const server = await openBuildServer(t);
  const folder = folderWith(t, { Dockerfile: 'FROM busybox\nRUN echo before && exit 3\nRUN echo never\n' });
  const { code, err } = await server.docker([...PLAIN, folder]);
  t.is(code, 1);
  t.regex(err, /------\n > \[2\/3\] RUN echo before && exit 3:\n.* before\n------/);
  t.regex(err, /Dockerfile:2\n-+\n.*FROM busybox\n +2 \| >>> RUN echo before && exit 3/);
  t.regex(
    err,
    /ERROR: .*process "\/bin\/sh -c echo before && exit 3" did not complete successfully: exit code: 3/,
  );
});

test('unknown instruction: the client shows its line', async (t) => {
  const server = await openBuildServer(t);
  const folder = folderWith(t, { Dockerfile: 'FROM busybox\nRUNN echo\n' });
  const { code, err } = await server.docker([...PLAIN, folder]);
  t.is(code, 1);
  t.regex(err, /2 \| >>> RUNN echo[\s\S]*dockerfile parse error on line 2: unknown instruction: RUNN/);
});

test('frontend: that of Docker is built in, others are refused on their line', async (t) => {
  const server = await openBuildServer(t);
  const own = folderWith(t, { Dockerfile: '# syntax=docker/dockerfile:1.7\nFROM busybox\n' });
  t.is((await server.docker([...PLAIN, own])).code, 0);
  const other = folderWith(t, { Dockerfile: '# syntax=example/other:1\nFROM busybox\n' });
  const { code, err } = await server.docker([...PLAIN, other]);
  t.is(code, 1);
  t.regex(err, /1 \| >>> # syntax=example\/other:1[\s\S]*frontend example\/other:1 is not supported/);
  t.is((await server.docker([...PLAIN, '--build-arg=BUILDKIT_SYNTAX=dockerfile.v0', other])).code, 0);
});

test('secret: an instruction reads it, and the image has no file with it', async (t) => {
  const server = await openBuildServer(t);
  const folder = folderWith(t, {
    Dockerfile: 'FROM busybox\nRUN --mount=type=secret,id=token cat /run/secrets/token > /copy\n',
    'token.txt': 'seesaw',
  });
  const secret = ['--secret', `id=token,src=${folder}/token.txt`];
  const { code, err } = await server.docker([...PLAIN, '-t', 'example/x', ...secret, folder]);
  t.is(code, 0, err);
  const image = server.store.find('example/x');
  t.is(fileIn(server, image, 'copy'), 'seesaw');
  t.not(fileIn(server, image, 'run/secrets/token'), 'seesaw');
});

test('ONBUILD: the triggers of a base image get files that the Dockerfile does not name', async (t) => {
  const server = await openBuildServer(t);
  const base = folderWith(t, { Dockerfile: 'FROM busybox\nONBUILD COPY . /all/\n' });
  t.is((await server.docker([...PLAIN, '-t', 'example/base', base])).code, 0);
  const folder = folderWith(t, { Dockerfile: 'FROM example/base\nCOPY one /one\n', one: '1', two: '2' });
  const { code, err } = await server.docker([...PLAIN, '-t', 'example/x', folder]);
  t.is(code, 0, err);
  const image = server.store.find('example/x');
  t.deepEqual(
    ['all/two', 'one'].map((path) => fileIn(server, image, path)),
    ['2', '1'],
  );
});

test('build without files of the context: the client sends none', async (t) => {
  const server = await openBuildServer(t);
  const folder = folderWith(t, { Dockerfile: 'FROM busybox\nCOPY <<one /\n1\none\n', large: 'x' });
  const { code, err } = await server.docker([...PLAIN, '-t', 'example/x', folder]);
  t.is(code, 0, err);
  t.is(fileIn(server, server.store.find('example/x'), 'one'), '1\n');
  t.notRegex(err, /load build context/);
});

test('ssh agent: an instruction that does not run as root can use it if the mount names its user', async (t) => {
  const server = await openBuildServer(t);
  const agent = join(temporaryFolder(t), 'agent');
  const listener = createServer();
  t.teardown(() => listener.close());
  await new Promise<void>((resolve) => void listener.listen(agent, resolve));
  const run = 'RUN --mount=type=ssh,uid=101 test -w "$SSH_AUTH_SOCK"';
  const folder = folderWith(t, { Dockerfile: `FROM busybox\nUSER web\n${run}\n` });
  const { code, err } = await server.docker([...PLAIN, '--ssh', `default=${agent}`, folder]);
  t.is(code, 0, err);
});

test('--output: the files of the result go to a folder or an archive of the client', async (t) => {
  const server = await openBuildServer(t);
  const large = Buffer.alloc(3_000_000, 'large ');
  const folder = folderWith(t, {
    Dockerfile: 'FROM scratch\nCOPY large sub/one.txt /out/\nCOPY --from=busybox /bin /bin\n',
    'sub/one.txt': 'one\n',
    large,
  });
  const target = temporaryFolder(t);
  const toFolder = await server.docker([...PLAIN, '--output', join(target, 'tree'), folder]);
  t.is(toFolder.code, 0, toFolder.err);
  t.true(readFileSync(join(target, 'tree/out/large')).equals(large));
  t.is(readFileSync(join(target, 'tree/out/one.txt'), 'utf8'), 'one\n');
  t.is(readlinkSync(join(target, 'tree/bin/sh')), 'busybox');
  const toFile = await server.docker([...PLAIN, '--output', `type=tar,dest=${target}/all.tar`, folder]);
  t.is(toFile.code, 0, toFile.err);
  t.is(execFileSync('tar', ['-xOf', `${target}/all.tar`, 'out/one.txt']).toString(), 'one\n');
  t.deepEqual(leftovers(server), []);
});

test('question without an answer: refused, not answered by a build', async (t) => {
  const server = await openBuildServer(t);
  const folder = folderWith(t, { Dockerfile: 'FROM busybox\nRUN true\n' });
  const env = { BUILDX_EXPERIMENTAL: '1' };
  const { code, err } = await server.docker(['buildx', 'build', '--print=llb', folder], { env });
  t.is(code, 1);
  t.regex(err, /unsupported request frontend.llb|not supported/);
});
