import { chownSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { randomId } from '#agent/core/names.ts';
import { systemRandom } from '#proto/base/random.ts';
import type { ApiServer } from '#proto/http/server.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { EngineLab, leftoversOf } from '#test/support/engine/engine-lab.ts';
import { serveEngine } from '#test/support/engine/engine-server.ts';

/*
 * Details that the test suites of Docker's clients check, through the unmodified docker command.
 */

let lab: EngineLab;
let server: ApiServer;
const cli = new DockerCli('details');

test.before(async () => {
  lab = await EngineLab.open('detail');
  server = await serveEngine(lab.engine, [{ kind: 'unix', path: join(lab.folder, 'd.sock') }]);
});

test.after.always(async (t) => {
  await server[Symbol.asyncDispose]();
  await lab[Symbol.asyncDispose]();
  cli[Symbol.dispose]();
  t.deepEqual(leftoversOf(lab.instance), [], 'nothing is left on the machine');
});

/** Returns the output of a docker command; throws if it fails. */
function docker(...args: readonly string[]): Promise<string> {
  return cli.output(join(lab.folder, 'd.sock'), args);
}

test('run --init: uses docker-init as the first process', async (t) => {
  const firstProcess = await docker(
    'run',
    '--rm',
    '--init',
    '--network',
    'none',
    'busybox',
    'cat',
    '/proc/1/comm',
  );
  t.is(firstProcess, 'docker-init');
});

test('exec: the command has the ulimits of the container', async (t) => {
  await docker(
    ...['run', '-d', '--name', 'limited', '--network', 'none', '--ulimit', 'nofile=123:456'],
    ...['busybox', 'sleep', '1000'],
  );
  t.is(await docker('exec', 'limited', 'sh', '-c', 'ulimit -n; ulimit -Hn'), '123\n456');
});

test("cp: keeps the owner of a file; with -a the container's user becomes the owner", async (t) => {
  const file = join(lab.folder, 'file');
  writeFileSync(file, 'x');
  chownSync(file, 1234, 1234);
  await docker(
    'run',
    '-d',
    '--name',
    'owner',
    '--network',
    'none',
    '--user',
    '7:8',
    'busybox',
    'sleep',
    '1000',
  );
  await docker('cp', '-a', file, 'owner:/tmp/own');
  await docker('cp', file, 'owner:/tmp/kept');
  t.is(await docker('exec', 'owner', 'stat', '-c', '%u:%g', '/tmp/own', '/tmp/kept'), '7:8\n1234:1234');
});

test('volumes: a volume that is a bind mount is filled from the image like any other', async (t) => {
  const folder = join(lab.folder, 'bound');
  mkdirSync(folder);
  const options = ['type=none', 'o=bind', `device=${folder}`].flatMap((option) => ['-o', option]);
  await docker('volume', 'create', ...options, 'bound');
  await docker('create', '--network', 'none', '-v', 'bound:/bin', 'busybox', 'true');
  t.true(existsSync(join(folder, 'busybox')));
});

test('volumes: docker info warns of an unknown shoal.* label', async (t) => {
  await docker('volume', 'create', '--label', 'shoal.backup=daily', 'labelled');
  t.regex(await docker('info', '-f', '{{.Warnings}}'), /volume labelled: unknown volume label shoal.backup/);
});

interface Inspected {
  readonly Mounts: readonly { readonly Destination: string }[];
  readonly Config: { readonly Entrypoint: readonly string[] | null; readonly Env: readonly string[] };
  readonly HostConfig: { readonly Runtime: string };
  readonly NetworkSettings: { readonly Networks: Record<string, { readonly MacAddress: string }> };
}

test('inspect: returns the options of create unchanged', async (t) => {
  await docker(
    ...['create', '--name', 'given', '--tmpfs', '/t', '--mount', 'type=tmpfs,dst=/m', '-e', 'ONLY_NAME'],
    ...['--entrypoint', '', '--mac-address', '02:42:ac:11:00:0a', 'busybox', 'sh'],
  );
  const [{ Mounts, Config, NetworkSettings, HostConfig }] = JSON.parse(await docker('inspect', 'given')) as [
    Inspected,
  ];
  t.deepEqual(
    Mounts.map(({ Destination }) => Destination),
    ['/m'],
  );
  t.is(Config.Entrypoint, null);
  t.true(Config.Env.includes('ONLY_NAME'));
  t.is(NetworkSettings.Networks['bridge']?.MacAddress, '02:42:ac:11:00:0a');
  t.is(HostConfig.Runtime, 'runc');
});

test('build: the container of a failed instruction is kept with its files', async (t) => {
  const id = randomId(systemRandom);
  const [upper, work] = [join(lab.folder, 'step', 'upper'), join(lab.folder, 'step', 'work')];
  for (const folder of [upper, work]) mkdirSync(folder, { recursive: true });
  const { exitCode } = await lab.engine.instructions.run({
    ...{ id, upper, work, lowers: [join(lab.folder, 'busybox')], workdir: '/', user: '', network: 'none' },
    ...{
      style: 'classic',
      sockets: [],
      host: {},
      mounts: [],
      files: [],
      env: ['PATH=/bin'],
      output: async () => undefined,
      signal: new AbortController().signal,
    },
    image: { id: 'sha256:busybox', config: { Labels: { of: 'build' } } },
    args: ['sh', '-c', 'echo made > /made; exit 3'],
  });
  t.is(exitCode, 3);
  const listed = await docker(
    'ps',
    '-a',
    '--no-trunc',
    '--filter',
    'label=of=build',
    '--format',
    '{{.ID}} {{.Status}}',
  );
  t.regex(listed, new RegExp(`^${id} Exited \\(3\\)`));
  await docker('cp', `${id}:/made`, join(lab.folder, 'copied'));
  t.is(readFileSync(join(lab.folder, 'copied'), 'utf8'), 'made\n');
  await docker('rm', id);
});

test('network disconnect -f: fails for a container that is not on the network', async (t) => {
  await docker('network', 'create', 'left');
  await docker('create', '--name', 'leaver', '--network', 'left', 'busybox', 'true');
  await docker('network', 'disconnect', '-f', 'left', 'leaver');
  await t.throwsAsync(docker('network', 'disconnect', '-f', 'left', 'leaver'), {
    message: /is not connected to network left/,
  });
});
