import { execFileSync } from 'node:child_process';
import { lstatSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { nameOf, pathOf } from '#proto/image/tar-entry.ts';
import { temporaryFolder } from '../core/image/support.ts';
import { folderWith, openBuildServer } from './build-server.ts';

const at = (folder: string, name: string): Buffer => pathOf(`${nameOf(folder)}/${name}`);

test('context: pipes and names that are not UTF-8 reach the output, and leave it with the next build', async (t) => {
  const server = await openBuildServer(t);
  const context = folderWith(t, {
    Dockerfile: 'FROM scratch\nCOPY . /\n',
    '.dockerignore': 'Dockerfile\n.*',
  });
  mkdirSync(at(context, 'caf\xe9'));
  writeFileSync(at(context, 'caf\xe9/\xfc'), 'content');
  symlinkSync(pathOf('caf\xe9/\xfc'), at(context, 'link'));
  execFileSync('mkfifo', [join(context, 'pipe')]);
  const build = async (): Promise<string> => {
    const output = temporaryFolder(t);
    const { code, err } = await server.docker(['buildx', 'build', '-o', output, context]);
    t.is(code, 0, err);
    return output;
  };
  const first = await build();
  t.is(readFileSync(at(first, 'link'), 'utf8'), 'content');
  t.true(lstatSync(at(first, 'pipe')).isFIFO());
  rmSync(at(context, 'caf\xe9'), { recursive: true });
  t.deepEqual(readdirSync(await build()).sort(), ['link', 'pipe']);
});

test('context: a .dockerignore with thousands of lines applies', async (t) => {
  const server = await openBuildServer(t);
  const lines = Array.from({ length: 3_000 }, (_, number) => `file-${number}`);
  const context = folderWith(t, {
    Dockerfile: 'FROM scratch\nCOPY file-* /\n',
    '.dockerignore': lines.join('\n'),
    'file-2999': '',
    'file-3000': '',
  });
  const output = temporaryFolder(t);
  const { code, err } = await server.docker(['buildx', 'build', '-o', output, context]);
  t.is(code, 0, err);
  t.deepEqual(readdirSync(output), ['file-3000']);
});

for (const [source, name] of [
  ['q[?]', 'q?'],
  ['st[*]r', 'st*r'],
  ['!bang', '!bang'],
  ['a^b*', 'a^bc'],
  ['a**c', 'a-c'],
  [' first', ' first'],
  ['last ', 'last '],
] as const)
  test(`context: the source "${source}" is copied, although .dockerignore would read it differently`, async (t) => {
    const server = await openBuildServer(t);
    const context = folderWith(t, {
      Dockerfile: `FROM scratch\nCOPY ${JSON.stringify([source, '/'])}\n`,
      ...Object.fromEntries([name, 'qx', 'star', 'bang'].map((file) => [file, ''])),
    });
    const output = temporaryFolder(t);
    const { code, err } = await server.docker(['buildx', 'build', '-o', output, context]);
    t.is(code, 0, err);
    t.deepEqual(readdirSync(output), [name]);
  });
