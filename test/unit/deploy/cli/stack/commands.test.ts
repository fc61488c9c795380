import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempDisposableSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { changeLines } from '#proto/text/plans/stack-plan-lines.ts';
import { type DockerAnswer, DockerCli } from '#test/support/docker-cli.ts';

const SHOAL = join(import.meta.dirname, '../../../../../deploy/bin/shoal');

/** Runs `shoal ARGS…` against a server without routes. Also returns the changes that it was sent. */
async function withEmptyDaemon(...args: string[]): Promise<DockerAnswer & { readonly changes: string[] }> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-empty-'));
  using cli = new DockerCli('empty');
  const changes: string[] = [];
  await using server = createServer(({ method, url = '' }, response) => {
    const target = url.replace(/^\/v[\d.]+/, '');
    if (method === 'POST') changes.push(target);
    response.writeHead(404).end(JSON.stringify({ message: 'page not found' }));
  });
  const socket = join(folder.path, 'docker.sock');
  await once(server.listen(socket), 'listening');
  return { ...(await cli.runShoal(socket, args)), changes };
}

test('a route that the daemon lacks is named with the release that has it, and is not taken for a missing object', async (t) => {
  const { code, err } = await withEmptyDaemon('service', 'load', 'web');
  t.is(code, 1);
  t.regex(err, /GET \/shoal\/services\/web\/load is unknown there: expected Shoal \d.*"shoal upgrade plan"/);
  t.notRegex(err, /earlier load/);
});

test('wait: the exit status stays true if nothing reads the standard error', async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-closed-'));
  const status = { Stack: 'shop', Deployment: 1, Stage: 'observing', Services: [] };
  const replies = [{ Swarm: { LocalNodeState: 'active', ControlAvailable: true } }, status, status];
  await using server = createServer((_request, response) => {
    response.end(JSON.stringify(replies.shift() ?? { ...status, Result: 'succeeded' }));
  });
  const socket = join(folder.path, 'docker.sock');
  await once(server.listen(socket), 'listening');
  const args = ['-H', `unix://${socket}`, 'stack', 'wait', 'shop', '--json'];
  const child = spawn(SHOAL, args, { stdio: ['ignore', 'ignore', 'pipe'], timeout: 60_000 });
  child.stderr.destroy();
  t.deepEqual(await once(child, 'exit'), [0, null]);
});

test('run: options after the first word of the command belong to the command, but --context is refused there', async (t) => {
  const late = await withEmptyDaemon('run', 'web', 'migrate', '--context', 'staging');
  t.deepEqual([late.code, late.changes], [125, []]);
  t.regex(late.err, /put --context before the service/);
  t.deepEqual((await withEmptyDaemon('run', 'web', '-T', 'ls', '-l')).changes, ['/shoal/services/web/run']);
  const { changes } = await withEmptyDaemon('run', 'web', '-e', 'A=1', '--', 'grep', '-e', '--', 'file');
  t.deepEqual(changes, ['/shoal/services/web/run']);
});

test('plan: a line for each service and field, and for each task that finds no node', (t) => {
  const replaced = (To: string) => ({ Name: 'shop_web.1', Action: 'replace', From: 'm1', To }) as const;
  const lines = changeLines({
    Objects: [{ Kind: 'config', Name: 'shop_page', Action: 'update' }],
    Services: [
      { Name: 'shop_db', Action: 'update', Tasks: [], Kept: 1 },
      {
        Name: 'shop_web',
        Action: 'update',
        Kept: 0,
        Tasks: [
          replaced('w1'),
          replaced('m1'),
          { Name: 'shop_web.3', Action: 'create', Reason: 'no memory' },
        ],
      },
    ],
    Fields: {
      shop_web: [
        { Field: 'TaskTemplate.ContainerSpec.Image', Removed: [`a@sha256:${'1'.repeat(64)}`], Added: ['b'] },
      ],
    },
    Jobs: ['shop_migrate'],
    Complete: true,
    Problems: [],
    Dangers: [],
    Unchanged: false,
  });
  t.deepEqual(lines, [
    'config shop_page: update',
    'service shop_db: update, no task restarts',
    'service shop_web: update, replace 2 tasks (m1)',
    '  - image: a@sha256:111111111111',
    '  + image: b',
    '  shop_web.3: create, finds no node: no memory',
    'job shop_migrate: run',
  ]);
});
