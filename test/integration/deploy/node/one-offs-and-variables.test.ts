import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { type DockerAnswer, DockerCli } from '#test/support/docker-cli.ts';
import { LoneDaemon } from '#test/support/engine/lone-daemon.ts';
import { releaseTest } from '#test/support/suite.ts';
import { uniqueName } from '#test/support/unique-name.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

/* One service with a secret in a variable: what its tasks see, and what `shoal run` does with it. */

const SHOAL = join(import.meta.dirname, '../../../../deploy/bin/shoal');
const VALUE = 'first-Zq81value';

const name = uniqueName('oo');
const daemon = new LoneDaemon(name, '1.47');
const cli = new DockerCli(name);

const docker = (...args: string[]): Promise<string> => cli.output(daemon.socket, args);
const shoal = (...args: string[]): Promise<DockerAnswer> => cli.runShoal(daemon.socket, args);
const container = (): Promise<string> => docker('ps', '-q', '-f', 'label=com.docker.swarm.service.name=app');
const variable = async (): Promise<string> => docker('exec', await container(), 'sh', '-c', 'echo "[$KEY]"');
const services = (): Promise<string> => docker('service', 'ls', '--format', '{{.Name}}');

test.before(async () => {
  await daemon.up(timeLimit());
  await docker('build', '-t', 'box', busyboxContext(join(daemon.folder, 'context'), 'STOPSIGNAL SIGKILL\n'));
  await docker('swarm', 'init', '--advertise-addr', '127.0.0.1', '--listen-addr', '127.0.0.1:2377');
  await cli.output(daemon.socket, ['secret', 'create', 'key', '-'], { input: `${VALUE}\n` });
  const { code, err } = await shoal(
    ...['service', 'create', '--name', 'app', '--secret', 'source=key,env=KEY', '--shm-size', '8m'],
    ...['-e', 'OWN={{.Service.Name}}', '--mount', 'source=data,target=/data', '--update-monitor', '1ms'],
    ...['--health-cmd', 'test -n "$KEY" && echo "is $KEY"', '--health-start-period', '1m'],
    ...['--health-start-interval', '50ms', '--log-driver', 'none', 'box', 'sleep', '1000'],
  );
  if (code !== 0) throw new Error(err);
});

test.after.always(async () => {
  cli[Symbol.dispose]();
  await daemon.down();
});

test.serial(
  'secret in a variable: commands see it, and no inspection, commit or file on disk has it',
  async (t) => {
    t.is(await variable(), `[${VALUE}]`);
    const id = await container();
    const shown = await Promise.all([
      docker('inspect', id, 'app', await docker('service', 'ps', '-q', 'app'), await docker('commit', id)),
      docker('service', 'inspect', '--pretty', 'app'),
      docker('events', '--since', '1h', '--until', '0s'),
    ]);
    t.true(shown.join().includes('is ***'), 'the health check has seen it');
    t.false(shown.join().includes(VALUE));
    const search = [
      '-xdev',
      '-type',
      'f',
      '-size',
      '+0',
      '!',
      '-fstype',
      'tmpfs',
      '-exec',
      'grep',
      '-lF',
      VALUE,
      '{}',
      ';',
    ];
    t.is(execFileSync('find', [daemon.folder, ...search], { encoding: 'utf8' }), '');
  },
);

test.serial(
  'run: has the settings of the service, and returns the whole output and the exit status',
  async (t) => {
    const script = 'echo $KEY $OWN $MORE $(id -u) $PWD; printf err >&2; seq 10000; printf end; exit 7';
    const { code, out, err } = await shoal(
      ...['run', '-e', 'MORE={{x}}', '-u', '33', '-w', '/bin', 'app', '--', 'sh', '-c', script],
    );
    const numbers = Array.from({ length: 10_000 }, (_, index) => `${index + 1}\n`).join('');
    t.true(out === `${VALUE} app {{x}} 33 /bin\n${numbers}end`, out.slice(0, 100));
    t.regex(err, /^WARNING: volume data is read-only for this command.*\nerr$/);
    t.is(code, 7);
    t.is(await services(), 'app');
  },
);

test.serial('run: failures before the command have the exit statuses of docker run', async (t) => {
  const answers = await Promise.all([
    shoal('run', 'app', '--', 'nosuch'),
    shoal('run', '--entrypoint', '/bin', 'app'),
    shoal('run', 'nosuch', '--', 'true'),
    shoal('run', '-it', 'app', '--', 'sh'),
  ]);
  t.deepEqual(
    answers.map(({ code }) => code),
    [127, 126, 125, 125],
  );
  t.regex(answers[0].err, /executable file not found/);
  t.regex(answers[3].err, /the input is no terminal/);
});

test.serial('run: passes its input on, whole and with its end', async (t) => {
  const input = 'line\n'.repeat(200_000);
  t.like(await cli.runShoal(daemon.socket, ['run', 'app', '--', 'sh', '-c', 'wc -c; exit 3'], { input }), {
    code: 3,
    out: `${input.length}\n`,
  });
});

test.serial('run -it: gives the command a terminal', async (t) => {
  const run = `shoal -H unix://${daemon.socket} run -it app -- sh -c 'read word; test -t 0 && echo got-$word; exit 4'`;
  const { code, out } = await cli.step('script -qec "$RUN" /dev/null', {
    env: { RUN: run, SHELL: '/bin/sh' },
    input: 'hello\n',
  });
  t.regex(out, /got-hello/);
  t.is(code, 4);
});

test.serial(
  'short names: mean the service of the project in this folder, and are suggested elsewhere',
  async (t) => {
    const cwd = join(daemon.folder, 'shop');
    mkdirSync(cwd);
    writeFileSync(join(cwd, 'compose.yaml'), 'services: {db: {image: box}, app: {image: box}}');
    for (const each of ['db', 'app'])
      await docker(
        'service',
        'create',
        '-d',
        '--name',
        `shop_${each}`,
        '--label',
        `${STACK_LABEL}=shop`,
        '--replicas=0',
        '-e',
        `NAME=${each}`,
        'box',
      );
    t.teardown(async () => void (await docker('stack', 'rm', 'shop')));
    const echo = (service: string, opts = {}): Promise<DockerAnswer> =>
      cli.runShoal(daemon.socket, ['run', service, '--', 'sh', '-c', 'echo $NAME$OWN'], opts);
    const [short, whole, elsewhere] = await Promise.all([
      echo('db', { cwd }),
      echo('app', { cwd }),
      echo('db'),
    ]);
    t.deepEqual([short.out, whole.out, elsewhere.code], ['db\n', 'app\n', 125]);
    t.regex(elsewhere.err, /name it with its stack: shop_db/);
  },
);

test.serial('short names: never mean another service whose id starts with them', async (t) => {
  const short = (await docker('service', 'inspect', '-f', '{{.ID}}', 'app')).slice(0, 6);
  const options = ['--name', `shop_${short}`, '--label', `${STACK_LABEL}=shop`, '--replicas=0'];
  await docker('service', 'create', '-d', ...options, 'box');
  t.teardown(async () => void (await docker('stack', 'rm', 'shop')));
  t.like(await shoal('run', short, '--', 'echo', 'ran'), { code: 125, out: '' });
  t.regex((await shoal('service', 'rm', short)).err, /the start of the id of app: give the full name/);
  t.regex(await services(), /^app$/m);
});

test.serial('run: Ctrl-C stops the command and removes its job', async (t) => {
  const args = ['-H', `unix://${daemon.socket}`, 'run', 'app', '--', 'sh', '-c', 'printf up; sleep 1000'];
  const child = spawn(SHOAL, args, { stdio: ['ignore', 'pipe', 'ignore'] });
  t.teardown(() => void child.kill('SIGKILL'));
  await once(child.stdout, 'data', { signal: timeLimit() });
  child.kill('SIGINT');
  t.deepEqual(await once(child, 'exit', { signal: timeLimit() }), [130, null]);
  t.is(await services(), 'app');
  t.is(await docker('ps', '-q'), await container());
});

releaseTest(
  'secret in a variable: outlasts a killed daemon and docker’s updates, and follows a rotation',
  async (t) => {
    await daemon.end('SIGKILL');
    await daemon.start(timeLimit());
    t.is(await variable(), `[${VALUE}]`);
    await waitFor('the leader', () => services().then(Boolean, () => false));
    const before = await container();
    await docker('service', 'scale', '--detach', 'app=1');
    t.is(await docker('service', 'inspect', '--format', '{{.UpdateStatus}}', 'app'), '<nil>');
    await cli.runShoal(daemon.socket, ['secret', 'rotate', 'key', '-'], { input: 'second' });
    await waitFor('the new task', async () => !['', before].includes(await container()));
    t.is(await variable(), '[second]');
    t.is(await docker('inspect', '--format', '{{.HostConfig.ShmSize}}', await container()), String(8 << 20));
  },
);
