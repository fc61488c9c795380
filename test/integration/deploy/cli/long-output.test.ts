import { once } from 'node:events';
import { mkdtempDisposableSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { DockerCli } from '#test/support/docker-cli.ts';

test('output: a pipe gets all of it, also if that is more than the pipe holds', async (t) => {
  const config = { Spec: { Data: 'x'.repeat(5_000_000) } };
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-output-'));
  using cli = new DockerCli('output');
  const socket = join(folder.path, 'api.sock');
  await using server = createServer((_request, response) => response.end(JSON.stringify(config)));
  await once(server.listen(socket), 'listening');
  const { out } = await cli.runShoal(socket, ['config', 'inspect', 'large']);
  t.is(out.length, `${JSON.stringify([config], null, 4)}\n`.length);
});
