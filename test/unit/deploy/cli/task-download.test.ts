import { once } from 'node:events';
import { mkdtempDisposableSync, readdirSync, readFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { EngineClient } from '#deploy/cli/engine-client.ts';
import { download } from '#deploy/cli/task/download.ts';
import { EMPTY_FILE_ENTRY, headerOf, paddingOf } from '#proto/image/tar-writer.ts';

const ENTRY = Buffer.concat([
  headerOf({ ...EMPTY_FILE_ENTRY, name: 'dump', mode: 0o644, size: 4 }),
  Buffer.from('rows'),
  paddingOf(4),
]);

/** Downloads /dump into a folder from a daemon that responds as given. */
async function downloadWith(folder: string, respond: (response: ServerResponse) => void): Promise<void> {
  const socket = join(folder, 'socket');
  const server = createServer((_, response) => respond(response));
  await once(server.listen(socket), 'listening');
  const archive = { client: new EngineClient(`unix://${socket}`), id: 'task' };
  await download(archive, '/dump', folder, {}).finally(() => server.close().closeAllConnections());
}

test('a download succeeds although tar ends before the response', async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-download-'));
  await downloadWith(folder.path, (response) => response.end(Buffer.concat([ENTRY, Buffer.alloc(2 ** 23)])));
  t.is(readFileSync(join(folder.path, 'dump'), 'utf8'), 'rows');
});

test('a download that breaks between two files fails, and leaves nothing', async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-download-'));
  const broken = downloadWith(
    folder.path,
    (response) => void response.write(ENTRY, () => response.destroy()),
  );
  await t.throwsAsync(broken, { message: /the connection was lost while \/dump was copied/ });
  t.deepEqual(
    readdirSync(folder.path).filter((name) => name !== 'socket'),
    [],
  );
});
