import { execFile, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test from 'ava';
import { clientArchive } from '#deploy/node/client/archive.ts';
import { SHOAL_VERSION } from '#proto/types/version.ts';

const BIN = join(import.meta.dirname, '../../../deploy/bin');
const MEGABYTES_MAX = 20;
const folder = mkdtempSync(join(tmpdir(), 'shoal-client-'));
const client = join(folder, 'package');

test.before(async () => {
  execFileSync('tar', ['-xz', '-C', folder], { input: await clientArchive() });
});
test.after.always(() => rmSync(folder, { recursive: true, force: true }));

/** Runs the client as on a Mac. `ssh` stands for a login that prints a greeting, at a server with only Shoal. */
function shoal(...args: string[]): Promise<{ stdout: string; stderr: string }> {
  const asMac = 'data:text/javascript,Object.defineProperty(process,"platform",{value:"darwin"})';
  const env = { PATH: `${folder}/bin:/usr/bin:/bin`, HOME: folder };
  return promisify(execFile)(
    process.execPath,
    ['--import', asMac, join(client, 'deploy/bin/shoal.mjs'), ...args],
    { env },
  );
}

test('client package: is small, has no part of the daemon, and each of its modules loads', async (t) => {
  t.true(Number.parseInt(execFileSync('du', ['-sm', client], { encoding: 'utf8' }), 10) <= MEGABYTES_MAX);
  t.deepEqual(
    ['agent', 'deploy/node/daemon.js', 'node_modules/koffi', 'node_modules/@biomejs'].filter((path) =>
      existsSync(join(client, path)),
    ),
    [],
  );
  t.is((await shoal('--version')).stdout, `${SHOAL_VERSION}\n`);
  const load = `for (const file of fs.globSync('deploy/{cli,machine}/**/*.js')) await import(path.resolve(file))`;
  t.is(
    execFileSync(
      process.execPath,
      ['--input-type=module', '-e', `import fs from 'fs'; import path from 'path'; ${load}`],
      { cwd: client, encoding: 'utf8' },
    ),
    '',
  );
});

test('client package: commands of a server say so', async (t) => {
  for (const command of [['doctor'], ['up'], ['raft', 'dump'], ['import-docker']])
    await t.throwsAsync(shoal(...command), {
      message: new RegExp(`"shoal ${command[0]}" works on the machine where it runs, .* found darwin`),
    });
});

test('ssh: all requests of a command share one connection, and a missing daemon is named', async (t) => {
  const [socket, logins] = [join(folder, 'daemon.sock'), join(folder, 'logins')];
  mkdirSync(join(folder, 'bin'));
  const ssh = `echo >>${logins}; echo Welcome; while [ "$1" != -- ]; do shift; done; shift 2; PATH=${BIN}:$PATH exec sh -c "$*"`;
  writeFileSync(join(folder, 'bin/ssh'), `#!/bin/sh\n${ssh}\n`, { mode: 0o755 });
  const large = 'x'.repeat(1 << 16);
  const daemon = createServer(({ url }, response) => response.end(JSON.stringify({ url, large })));
  await once(daemon.listen(socket), 'listening');
  t.teardown(() => void daemon.close());
  const names = Array.from({ length: 12 }, (_, at) => `node${at}`);
  const nodes: { url: string }[] = JSON.parse(
    (await shoal('-H', `ssh://server.invalid${socket}`, 'node', 'inspect', ...names)).stdout,
  );
  t.deepEqual(
    nodes.map(({ url }) => url.split('/').at(-1)),
    names,
  );
  t.is(readFileSync(logins, 'utf8'), '\n');
  await t.throwsAsync(shoal('-H', `ssh://server.invalid${socket}-none`, 'info'), {
    message: /cannot reach the Shoal daemon on server.invalid \(ENOENT\)/,
  });
});
