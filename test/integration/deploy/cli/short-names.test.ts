import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { STACK_LABEL } from '#proto/types/stacks.ts';

/* A manager that has no leader while the name is looked up, and has one again for the command. */

const SHOAL = join(import.meta.dirname, '../../../../deploy/bin/shoal');
const BY_FILTER: Record<string, object[]> = {
  label: [{ ID: 'x1', Spec: { Name: 'shop_db', Labels: { [STACK_LABEL]: 'shop' } } }],
  id: [{ ID: 'db7', Spec: { Name: 'mail', Labels: {} } }],
};
const WITHOUT_LEADER = {
  refuses: (response: ServerResponse) => void response.writeHead(503).end('{"message":"no leader"}'),
  waits: () => undefined,
};

for (const [behaviour, respond] of Object.entries(WITHOUT_LEADER))
  test(`short names: do not select a service by its id while the manager ${behaviour}`, async (t) => {
    const cwd = mkdtempSync(join(tmpdir(), 'short-names-'));
    const removed: string[] = [];
    const manager = createServer(({ method, url = '' }, response) => {
      const { pathname, searchParams } = new URL(url, 'http://localhost');
      const [filter = ''] = Object.keys(JSON.parse(searchParams.get('filters') ?? '{}'));
      response.setHeader('content-type', 'application/json');
      if (method === 'DELETE') removed.push(pathname);
      if (filter === 'name' && !searchParams.has('stale')) respond(response);
      else response.end(JSON.stringify(BY_FILTER[filter] ?? []));
    });
    t.teardown(() => {
      manager.close().closeAllConnections();
      rmSync(cwd, { recursive: true });
    });
    await once(manager.listen(join(cwd, 'api.sock')), 'listening');
    const env = { PATH: process.env['PATH'], SHOAL_HOST: `unix://${cwd}/api.sock` };
    const errors = await new Promise<string>((resolve) => {
      execFile(SHOAL, ['service', 'rm', 'db'], { cwd, env }, (_error, _stdout, stderr) => resolve(stderr));
    });
    t.deepEqual(removed, []);
    t.regex(errors, /the start of the id of mail: give the full name/);
  });
