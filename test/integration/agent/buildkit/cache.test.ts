import test, { type ExecutionContext } from 'ava';
import { type BuildServer, folderWith, openBuildServer } from './build-server.ts';

/*
 * `docker buildx du` and `docker buildx prune` with the real client.
 */

const DOCKERFILE = [
  'FROM busybox',
  'RUN --mount=type=cache,target=/cache echo 1 > /cache/file',
  'RUN echo 22 > /two',
  'RUN echo 333 > /three',
  '',
].join('\n');

async function build(t: ExecutionContext, server: BuildServer, ...args: readonly string[]): Promise<string> {
  const folder = folderWith(t, { Dockerfile: DOCKERFILE });
  const { code, err } = await server.docker(['buildx', 'build', '--progress=plain', ...args, folder]);
  t.is(code, 0, err);
  return err;
}

test('du: lists instructions and cache folders with size and use', async (t) => {
  const server = await openBuildServer(t);
  await build(t, server, '-t', 'example/x');
  await build(t, server, '-t', 'example/x');
  const { out, err } = await server.docker(['buildx', 'du', '--verbose']);
  t.regex(out, /Usage count:\s+2[\s\S]*Type:\s+regular/, err);
  t.regex(out, /Size:\s+2B\nDescription:\s+cached mount \/cache\n[\s\S]*?Type:\s+exec.cachemount/);
  const filtered = await server.docker(['buildx', 'du', '--filter', 'type=exec.cachemount']);
  t.regex(filtered.out, /^\w+\*\s+true\s+2B/m);
  t.notRegex(filtered.out, /3B/);
});

test('prune: keeps instructions that a named image contains, unless --all is given', async (t) => {
  const server = await openBuildServer(t);
  await build(t, server, '-t', 'example/x');
  const pruned = await server.docker(['buildx', 'prune', '--force']);
  t.regex(pruned.out, /Total:\s+2B/, pruned.err);
  t.regex(await build(t, server), /RUN echo 22 > \/two\n#\d+ CACHED/);
  await server.docker(['buildx', 'prune', '--force', '--all']);
  t.notRegex(await build(t, server), /CACHED/);
});

test('prune --filter until: keeps what was used lately', async (t) => {
  const server = await openBuildServer(t);
  await build(t, server);
  const { out } = await server.docker(['buildx', 'prune', '--force', '--all', '--filter', 'until=1h']);
  t.regex(out, /Total:\s+0B/);
  t.regex(await build(t, server), /CACHED/);
});
