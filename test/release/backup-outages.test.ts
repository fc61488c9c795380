import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { globSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { basename, join } from 'node:path';
import test from 'ava';
import { systemClock } from '#proto/base/clock.ts';
import { BackupLab } from '#test/support/engine/backup-lab.ts';
import { createRepository } from '#test/support/engine/restic-repository.ts';
import { timeLimit } from '#test/support/wait-for.ts';

/* An intact repository behind a REST server that fails, with the restic that is first in PATH. */

const ALL = { number: 1, of: 1 };
const PHOTO_BYTES = 400_000;
/** restic 0.17 and later repeat a request until Shoal gives up after five minutes. During a fault, those pass faster. */
const SPEED = 4;

/** `cut` ends the connection in the middle of a file. */
type Fault = (path: string, bytes: number) => 'cut' | 'unavailable' | undefined;

/** Serves a repository for reading. Every repair begins by writing a lock, which `writes` records. */
class FaultyServer implements AsyncDisposable {
  fault: Fault | undefined;
  readonly lab = new BackupLab({
    clock: { ...systemClock, timer: (ms, fire) => systemClock.timer(this.fault ? ms / SPEED : ms, fire) },
  });
  readonly writes: string[] = [];
  readonly #folder = this.lab.access.repository;
  readonly #server = createServer((request, response) => this.#answer(request, response));

  async start(): Promise<BackupLab> {
    const { lab } = this;
    createRepository(this.#folder, lab.access.password);
    writeFileSync(join(lab.dataPath, 'photo'), randomBytes(PHOTO_BYTES));
    await lab.backUp();
    await once(this.#server.listen(0, '127.0.0.1'), 'listening');
    const { port } = this.#server.address() as AddressInfo;
    lab.access = { ...lab.access, repository: `rest:http://127.0.0.1:${port}` };
    return lab;
  }

  #answer({ method, url = '', headers }: IncomingMessage, response: ServerResponse): unknown {
    if (method !== 'GET' && method !== 'HEAD') return this.writes.push(url) && response.writeHead(403).end();
    const files = globSync(join(this.#folder, url.replace(/^\/data\//, '/data/*/').replace(/\/$/, '/*')));
    const list = files.map((file) => ({ name: basename(file), size: statSync(file).size }));
    const whole = url.endsWith('/') ? Buffer.from(JSON.stringify(list)) : readFileSync(files[0] ?? '');
    const [, first = '0', last = whole.length] = /(\d+)-(\d+)?/.exec(headers.range ?? '') ?? [];
    const body = whole.subarray(Number(first), Number(last) + 1);
    const fault = this.fault?.(url, whole.length);
    if (fault === 'unavailable') return response.writeHead(503).end();
    response.writeHead(200, {
      'content-type': 'application/vnd.x.restic.rest.v2',
      'content-length': body.length,
    });
    if (fault === undefined) return response.end(body);
    return response.write(body.subarray(0, body.length / 2), () => response.destroy());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.close().closeAllConnections();
    await this.lab[Symbol.asyncDispose]();
  }
}

const cutsPhoto: Fault = (_path, bytes) => (bytes > PHOTO_BYTES ? 'cut' : undefined);

for (const [what, fault] of Object.entries<Fault>({
  'a download of data is cut': cutsPhoto,
  'a download of the index is cut': (path) => (/^\/index\/./.test(path) ? 'cut' : undefined),
  'the list of data is unavailable': (path) => (path === '/data/' ? 'unavailable' : undefined),
}))
  test(`verify: if ${what}, the repository is unreachable, and is not repaired`, async (t) => {
    await using server = new FaultyServer();
    const lab = await server.start();
    server.fault = fault;
    await t.throwsAsync(lab.repositories.verify(lab.access, ALL, timeLimit()), { message: /is unreachable/ });
    server.fault = undefined;
    t.deepEqual([await lab.repositories.verify(lab.access, ALL, timeLimit()), server.writes], [{}, []]);
  });

test('restore: if a download is cut, the repository is unreachable', async (t) => {
  await using server = new FaultyServer();
  const lab = await server.start();
  server.fault = cutsPhoto;
  await t.throwsAsync(lab.restore(lab.job()), { message: /is unreachable/ });
});

for (const [what, fault] of Object.entries<Fault>({
  'the list of snapshots is unavailable': (path) => (path === '/snapshots/' ? 'unavailable' : undefined),
  'a download of a snapshot is cut': (path) => (/^\/snapshots\/./.test(path) ? 'cut' : undefined),
}))
  test(`listing: if ${what}, the repository is unreachable, and not empty`, async (t) => {
    await using server = new FaultyServer();
    const lab = await server.start();
    server.fault = fault;
    await t.throwsAsync(lab.ids(), { message: /is unreachable/ });
  });
