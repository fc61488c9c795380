import { closeSync, existsSync, mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { listenOn, rawSocket, SOCKET_CONSTANTS, unixAddress } from '#agent/core/linux/sys.ts';
import { runCommand } from '#deploy/local/lan.ts';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { ServiceGroup } from '#test/support/e2e/service-group.ts';
import { LoneDaemon } from '#test/support/engine/lone-daemon.ts';
import { uniqueName } from '#test/support/unique-name.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

/* Operations on a single daemon: stop its service, reload its configuration, remove it. */

const name = uniqueName('dm');
const daemon = new LoneDaemon(name);
const cli = new DockerCli(name);
const service = new ServiceGroup(`shoal-${name}`);

const config = join(daemon.folder, 'daemon.json');

test.before(async () => {
  const flags = (): string[] => {
    writeFileSync(
      config,
      '{"labels": ["rack=1"], "default-ulimits": {"nofile": {"Soft": 100, "Hard": 200}}}',
    );
    return ['--config-file', config];
  };
  await service.run(() => daemon.up(timeLimit(), flags));
  await docker('build', '-q', '-t', 'busybox', busyboxContext(join(daemon.folder, 'context')));
});

test.after.always(async () => {
  cli[Symbol.dispose]();
  await daemon.down();
  await service[Symbol.asyncDispose]();
});

function docker(...args: readonly string[]): Promise<string> {
  return cli.output(daemon.socket, args);
}

test.serial(
  'service stopped: containers, their output and their exit codes outlive its control group',
  async (t) => {
    const script = 'echo before; while ! busybox test -e /go; do busybox sleep 0.1; done; echo after; exit 7';
    const id = await docker('run', '-d', 'busybox', 'sh', '-c', script);
    await waitFor('the first line', async () => (await docker('logs', id)) === 'before');
    await service.killAll();
    await service.run(() => daemon.start(timeLimit()));
    t.is(await docker('inspect', '-f', '{{.State.Status}} {{.RestartCount}}', id), 'running 0');
    // Detached, because the end of the container may kill the command before it exits.
    await docker('exec', '-d', id, 'busybox', 'touch', '/go');
    t.is(await docker('wait', id), '7');
    t.is(await docker('logs', id), 'before\nafter');
    await docker('rm', id);
  },
);

test.serial('daemon.json: defaults of containers are applied', async (t) => {
  t.is(await docker('run', '--rm', 'busybox', 'sh', '-c', 'ulimit -Sn; ulimit -Hn'), '100\n200');
  t.is(await docker('run', '--rm', '--ulimit', 'nofile=50', 'busybox', 'sh', '-c', 'ulimit -n'), '50');
});

test.serial(
  'commit: empty fields of the body keep their values; the filter ancestor finds the descendants',
  async (t) => {
    const parent = await docker('create', '-e', 'OWN=1', 'busybox', 'echo', 'parent');
    const body = { Cmd: null, Env: ['ADDED=2'], User: '' };
    await daemon.client.call('POST', '/commit', { query: { container: parent, repo: 'child' }, body });
    const child = await docker('create', 'child');
    t.regex(
      await docker('inspect', '-f', '{{.Config.Cmd}} {{.Config.Env}}', child),
      /^\[echo parent] \[ADDED=2 OWN=1/,
    );
    const idsOf = (image: string): Promise<string> =>
      docker('ps', '-aq', '--no-trunc', '-f', `ancestor=${image}`);
    t.is(await idsOf('docker.io/library/busybox'), `${child}\n${parent}`);
    t.is(await idsOf('child'), child);
    t.is(await idsOf('missing'), '');
    await docker('rm', parent, child);
  },
);

test.serial(
  'SIGHUP: the daemon loads its configuration again and emits an event; an invalid one is ignored',
  async (t) => {
    const labels = (): Promise<string> => docker('info', '-f', '{{json .Labels}} {{.Debug}}');
    const running = await docker('run', '-d', 'busybox', 'busybox', 'sleep', '1000');
    t.is(await labels(), '["rack=1"] false');
    writeFileSync(config, '\uFEFF{"labels": ["rack=2"], "debug": true}', 'utf16le');
    process.kill(daemon.pid, 'SIGHUP');
    await waitFor('the new labels', async () => (await labels()) === '["rack=2"] true');
    const format = '{{.Type}} {{.Action}} {{index .Actor.Attributes "labels"}}';
    const events = [
      'events',
      '--since',
      '1h',
      '--until',
      '0s',
      '--filter',
      'type=daemon',
      '--format',
      format,
    ];
    // Event times are cut to whole seconds by the client.
    await waitFor('the event', async () => (await docker(...events)) === 'daemon reload ["rack=2"]');
    writeFileSync(config, '{"labels": "rack=3"}');
    process.kill(daemon.pid, 'SIGHUP');
    await waitFor('the refusal', async () =>
      (await daemon.logEnd(3)).includes('labels is \\"rack=3\\": expected a list'),
    );
    t.is(await labels(), '["rack=2"] true');
    t.is(await docker('inspect', '-f', '{{.State.Running}}', running), 'true');
    writeFileSync(config, '{}');
  },
);

test.serial(
  'daemon.json: a ping names the recommended builder, and docker info the seccomp profile',
  async (t) => {
    const facts = async (): Promise<unknown[]> => [
      (await daemon.client.open('HEAD', '/_ping')).resume().headers['builder-version'],
      await docker('info', '-f', '{{index .SecurityOptions 0}}'),
    ];
    t.deepEqual(await facts(), ['2', 'name=seccomp,profile=builtin']);
    writeFileSync(config, '{"features": {"buildkit": false}, "seccomp-profile": "unconfined"}');
    await daemon.end('SIGTERM');
    await service.run(() => daemon.start(timeLimit()));
    writeFileSync(config, '{}');
    t.deepEqual(await facts(), ['1', 'name=seccomp,profile=unconfined']);
  },
);

test.serial(
  '-H: accepts a socket from systemd and a TCP address; docker info warns of the TCP address',
  async (t) => {
    await daemon.end('SIGTERM');
    const path = join(daemon.folder, 'passed.sock');
    const passed = rawSocket.open(
      SOCKET_CONSTANTS.AF_UNIX,
      SOCKET_CONSTANTS.STREAM | SOCKET_CONSTANTS.CLOEXEC,
      0,
    );
    try {
      rawSocket.bind(passed, unixAddress(path));
      listenOn(passed);
      await daemon.start(timeLimit(), ['-H', 'fd://', '-H', '0.0.0.0:2375'], passed);
    } finally {
      closeSync(passed);
    }
    t.is((await cli.run(path, ['version', '-f', '{{.Server.Os}}'])).out.trim(), 'linux');
    const remote = await docker('-H', `tcp://${daemon.address}:2375`, 'info', '-f', '{{json .Warnings}}');
    t.regex(remote, /WARNING: API is accessible on http:\/\/0\.0\.0\.0:2375 without encryption/);
  },
);

test.serial(
  '--remove-everything: deletes the state of this daemon, also on a mount point, and keeps other clusters',
  async (t) => {
    await docker('volume', 'create', 'kept');
    await daemon.end('SIGTERM');
    const data = join(daemon.folder, 'data');
    const others = ['data', 'run'].map((root) => join(daemon.folder, root, 'local', 'other', 'm1'));
    for (const folder of others) mkdirSync(folder, { recursive: true });
    await runCommand(['mount', '--bind', data, data]);
    const output = await daemon.removeEverything();
    t.regex(output, /1 containers\n {2}1 volumes with their content\n/);
    t.true(output.includes(join(data, 'volumes')));
    t.deepEqual(
      others.map((folder) => existsSync(folder)),
      [true, true],
    );
    t.deepEqual([readdirSync(data), readdirSync(join(daemon.folder, 'run'))], [['local'], ['local']]);
    await runCommand(['umount', data]);
    rmSync(data, { recursive: true });
  },
);
