import { execFile } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import test, { type ExecutionContext } from 'ava';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { LoneDaemon } from '#test/support/engine/lone-daemon.ts';
import { uniqueName } from '#test/support/unique-name.ts';
import { timeLimit } from '#test/support/wait-for.ts';

/* The commands of docs/start/install.md for npm, on the last commit. npm fetches the dependencies from its registry. */

const REPO = join(import.meta.dirname, '../..');
const NOBODY = 65_534;

const folder = mkdtempSync(join(tmpdir(), 'shoal-npm-'));
const clone = join(folder, 'clone');

async function run(cwd: string, program: string, ...args: readonly string[]): Promise<string> {
  return (await promisify(execFile)(program, args, { cwd })).stdout.trim();
}

test.before(async () => {
  chmodSync(folder, 0o755);
  await run(folder, 'git', 'clone', '--quiet', REPO, clone);
});
test.after.always(() => rmSync(folder, { recursive: true, force: true }));

/** Runs a service with the installed commands in `bin`. */
async function runsService(t: ExecutionContext, bin: string): Promise<void> {
  const shoal = join(bin, 'shoal');
  const asUser = [`--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups'];
  t.regex(await run(folder, 'setpriv', ...asUser, shoal, '--version'), /^\d+\.\d+\.\d+$/);

  const name = uniqueName('npm');
  const daemon = new LoneDaemon(name);
  daemon.program = join(bin, 'shoald');
  t.teardown(() => daemon.down());
  await daemon.up(timeLimit());
  using docker = new DockerCli(name);
  const command = (...args: string[]): Promise<string> =>
    run(folder, shoal, '-H', `unix://${daemon.socket}`, ...args);
  await command('swarm', 'init', '--listen-addr', daemon.address);
  await docker.output(daemon.socket, ['build', '-t', 'app:1', busyboxContext(join(folder, 'context'))]);
  await command('service', 'create', '--name', 'app', 'app:1', 'sleep', '600');
  t.regex(await command('service', 'ls'), /app .* 1\/1/);
}

test.serial('npm pack in a fresh clone, then npm install -g: the commands run a service', async (t) => {
  const [packed, prefix] = [await run(clone, 'npm', 'pack'), join(folder, 'global')];
  await run(folder, 'npm', 'install', '-g', '--prefix', prefix, join(clone, packed));
  await runsService(t, join(prefix, 'bin'));
});

test.serial('npm install from a git+file address: the commands run a service', async (t) => {
  const prefix = join(folder, 'project');
  mkdirSync(prefix);
  await run(prefix, 'npm', 'install', '--prefix', prefix, `git+file://${clone}`);
  await runsService(t, join(prefix, 'node_modules/.bin'));
});
