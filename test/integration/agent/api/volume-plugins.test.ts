import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { isAlive, signalProcess } from '#agent/core/linux/processes/process.ts';
import type { ApiServer } from '#proto/http/server.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { EngineLab, leftoversOf } from '#test/support/engine/engine-lab.ts';
import { serveEngine } from '#test/support/engine/engine-server.ts';
import { MockPlugin } from '#test/support/engine/mock-plugin.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* The docker CLI, real containers and a volume plugin that starts after the engine. */

const SIGKILL = 9;
const cli = new DockerCli('plugins');
let lab: EngineLab;
let server: ApiServer;
let plugin: MockPlugin;

const socket = (): string => join(lab.folder, 'd.sock');
const pluginSocket = (): string => join(lab.folder, 'plugins/mock.sock');
const docker = (line: string, ...more: string[]): Promise<string> =>
  cli.output(socket(), [...line.split(' '), ...more]);

test.before(async () => {
  lab = await EngineLab.open('plugins');
  server = await serveEngine(lab.engine, [{ kind: 'unix', path: socket() }]);
  plugin = await new MockPlugin(join(lab.folder, 'storage')).listen(pluginSocket());
});

test.after.always(async (t) => {
  await server[Symbol.asyncDispose]();
  await lab[Symbol.asyncDispose]();
  await plugin[Symbol.asyncDispose]();
  cli[Symbol.dispose]();
  t.deepEqual(leftoversOf(lab.instance), [], 'nothing is left on the machine');
});

test.serial('docker volume: creates, lists, inspects and removes; prune keeps the volume', async (t) => {
  await docker('volume create --driver mock --opt size=1G --label a=b made');
  t.is(await docker('info --format {{.Plugins.Volume}}'), '[local mock]');
  t.is(await docker('volume ls --filter driver=mock --format {{.Driver}}/{{.Name}}'), 'mock/made');
  t.like(JSON.parse(await docker('volume inspect made')), [
    { Scope: 'global', Labels: { a: 'b' }, Options: { size: '1G' }, Status: { options: { size: '1G' } } },
  ]);
  await docker('volume prune --force');
  t.true(existsSync(plugin.path('made')));
  await docker('volume rm made');
  t.false(existsSync(plugin.path('made')));
});

test.serial(
  "docker run: a new volume gets the image's files, and -v finds it without the driver",
  async (t) => {
    const run = 'run --rm --network none';
    await docker(`${run} --mount src=kept,dst=/data,volume-driver=mock busybox sh -c`, 'echo one >/data/own');
    t.is(
      await docker(`${run} -v kept:/mnt busybox cat /mnt/own /mnt/from-image`),
      'one\ncontent of the image',
    );
    t.is(readFileSync(join(plugin.path('kept'), 'own'), 'utf8'), 'one\n');
    t.false(existsSync(join(lab.folder, 'data/volumes/kept')));
    await waitFor('all is unmounted', () => plugin.mounts.size === 0);
  },
);

test.serial(
  'docker cp reaches the volume of a stopped container; rm -v removes an anonymous one',
  async (t) => {
    await docker('create --name copied --network none --volume-driver mock -v /mnt busybox');
    const name = await docker('inspect copied --format', '{{(index .Mounts 0).Name}}');
    writeFileSync(join(lab.folder, 'note'), 'text');
    await docker('cp', join(lab.folder, 'note'), 'copied:/mnt');
    t.is(readFileSync(join(plugin.path(name), 'note'), 'utf8'), 'text');
    await t.throwsAsync(docker('volume rm --force', name), { message: /volume is in use/ });
    await docker('rm -v copied');
    await waitFor('the volume is removed', () => !existsSync(plugin.path(name)));
  },
);

test.serial('an unknown driver, or a folder that the daemon cannot see: the error says so', async (t) => {
  await t.throwsAsync(docker('create --pull never --volume-driver nosuch -v other:/mnt busybox'), {
    message: /plugin "nosuch" not found: start it/,
  });
  plugin.faults.set('Mount', (response, perform) => {
    perform();
    response.end(JSON.stringify({ Mountpoint: join(lab.folder, 'unseen') }));
  });
  t.teardown(() => plugin.faults.clear());
  await t.throwsAsync(docker('create -v kept:/mnt busybox'), { message: /unseen, which does not exist/ });
  await waitFor('all is unmounted', () => plugin.mounts.size === 0);
});

test.serial(
  'restart of the engine while the plugin hangs: each Mount gets its Unmount in the end',
  async (t) => {
    const run = (): Promise<string> => lab.run({ Cmd: ['sleep', '1000'] }, { Binds: ['kept:/mnt'] });
    const [staying, ending] = [await run(), await run()];
    const { spec, run: state } = lab.engine.containers.find(ending);
    const { init } = state;
    if (init === undefined) return t.fail();
    t.like(spec.mounts, [{ driver: 'mock', source: plugin.path('kept') }]);
    t.is(plugin.mounts.size, 2);

    await lab.engine[Symbol.asyncDispose]();
    signalProcess(init, SIGKILL);
    await waitFor('the container has ended', () => !isAlive(init));
    const held: (() => void)[] = [];
    plugin.faults.set('Unmount', (response, perform) =>
      held.push(() => response.end(JSON.stringify(perform()))),
    );
    const { containers } = await lab.openEngine();
    t.is((await lab.shell('cat /data/from-image', {}, { Binds: ['plain:/data'] })).code, 0);

    const answer = await waitFor('Unmount is called', () => held[0]);
    plugin.faults.clear();
    answer();
    t.is(plugin.mounts.size, 1);
    await containers.remove(staying, { force: true });
    await waitFor('all is unmounted', () => plugin.mounts.size === 0);
    const count = (method: string): number => plugin.calls.filter((call) => call === method).length;
    t.is(count('Unmount'), count('Mount'));
  },
);
