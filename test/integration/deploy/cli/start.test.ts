import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';

/* The client's start takes time in proportion to the modules that it loads. */

const BIN = join(import.meta.dirname, '../../../../deploy/bin');
const RECORDER = `
  import { appendFileSync } from 'node:fs';
  import { registerHooks } from 'node:module';
  registerHooks({ resolve(name, context, next) {
    const found = next(name, context);
    appendFileSync('modules', found.url + '\\n');
    return found;
  } });
`;

/** To stay below a limit, import a module in the action that needs it. */
const MODULES_MAX = {
  'service ls': 50,
  'service ps web': 65,
  'node ls': 70,
  'stack ls': 75,
  'volume ls': 75,
  status: 50,
  'logs web': 65,
  'exec web true': 65,
  'cp web:/etc/hosts hosts': 75,
};

for (const [line, modulesMax] of Object.entries(MODULES_MAX))
  test.serial(
    `start: shoal ${line} loads at most ${modulesMax} modules, and no package but commander`,
    async (t) => {
      const cwd = mkdtempSync(join(tmpdir(), 'start-'));
      let requests = 0;
      const daemon = createServer((_request, response) => {
        requests++;
        response.end('[]');
      });
      t.teardown(() => {
        daemon.close().closeAllConnections();
        rmSync(cwd, { recursive: true });
      });
      await once(daemon.listen(join(cwd, 'api.sock')), 'listening');
      const preloads = [
        join(BIN, 'plain-modules.mjs'),
        `data:text/javascript,${encodeURIComponent(RECORDER)}`,
      ];
      const args = [
        ...preloads.flatMap((url) => ['--import', url]),
        join(BIN, 'shoal.ts'),
        ...line.split(' '),
      ];
      const env = { SHOAL_HOST: `unix://${cwd}/api.sock` };
      // The daemon has no objects, so some commands fail after their first requests.
      await new Promise((ended) => execFile(process.execPath, args, { cwd, env }, ended));
      const urls = [...new Set(readFileSync(join(cwd, 'modules'), 'utf8').trim().split('\n'))];
      t.true(requests > 0);
      t.deepEqual(
        urls.filter((url) => /\/node_modules\/(?!commander\/)/.test(url)),
        [],
      );
      t.true(urls.length <= modulesMax, `${urls.length} modules:\n${urls.join('\n')}`);
    },
  );
