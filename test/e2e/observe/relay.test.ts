import { type ChildProcessWithoutNullStreams, execFileSync, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import {
  existsSync,
  linkSync,
  mkdirSync,
  readFileSync,
  readlinkSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { ExecutionContext } from 'ava';
import { WebSocket } from 'ws';
import { clientOf } from '#deploy/local/cluster.ts';
import { signalDaemon } from '#deploy/local/daemon.ts';
import type { ClusterDisks } from '#proto/api/node.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { answerOf, enableAccess } from '#test/support/e2e/access.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { containerOf, IMAGE } from '#test/support/e2e/two-projects.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { releaseTest, sized } from '#test/support/suite.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

const BIN = join(import.meta.dirname, '../../../deploy/bin');
const SERVE = 'httpd -p 127.0.0.1:81 -h /www; echo started; exec cat';

interface Lab {
  readonly t: ExecutionContext;
  readonly cluster: E2eCluster;
  /** Starts a shell command whose clients use m1. */
  start(command: string): Running;
}

releaseTest(
  'relay: a manager reaches the task of a worker, under the same rules, and names a lost node',
  async (t) => {
    await withSharedPair(t, async (cluster) => {
      using stack = new DisposableStack();
      const env = stack.use(new DockerCli(cluster.name)).env(cluster.node('m1').socket);
      const start = (command: string): Running =>
        stack.use(new Running(command, { ...env, PATH: `${BIN}:${env.PATH}` }));
      const lab = { t, cluster, start };
      await cluster.docker('m1', 'tag', await buildWebImage(cluster, 'm1', '1'), IMAGE);
      await cluster.shoal('m1', ['project', 'create', 'shop', '--stack', 'shop']);
      await create(cluster, 'shop_web', { Labels: { 'com.docker.stack.namespace': 'shop' } });
      await create(cluster, 'host', {}, { Networks: [{ Target: 'host' }] });
      const ofShoal = sized({ short: [], full: [signals, files, disks] });
      for (const step of [names, streams, terminals, ports, roles, ...ofShoal, lostNode]) await step(lab);
    });
  },
);

async function create(cluster: E2eCluster, Name: string, spec: object, task: object = {}): Promise<void> {
  const ContainerSpec = {
    Image: IMAGE,
    Args: ['sh', '-c', Name === 'host' ? 'exec cat' : SERVE],
    OpenStdin: true,
  };
  const TaskTemplate = { ContainerSpec, Placement: { Constraints: ['node.hostname==w1'] }, ...task };
  await clientOf(cluster.node('m1')).call('POST', '/services/create', {
    body: { Name, TaskTemplate, ...spec },
  });
  await waitFor(`${Name} runs`, async () => {
    const tasks = await cluster.get<{ Status: { State: string } }[]>('m1', '/tasks', { service: [Name] });
    return tasks[0]?.Status.State === 'running';
  });
}

class Running implements Disposable {
  readonly child: ChildProcessWithoutNullStreams;
  readonly #closed: Promise<unknown[]>;
  output = '';

  constructor(command: string, env: NodeJS.ProcessEnv) {
    this.child = spawn('sh', ['-c', `exec ${command}`], { env });
    this.#closed = once(this.child, 'close', { signal: timeLimit() });
    for (const stream of [this.child.stdout, this.child.stderr])
      stream.on('data', (data) => (this.output += data));
  }

  /** Returns the first group of the pattern. */
  shows(pattern: RegExp): Promise<string> {
    return waitFor(`the output has ${pattern}`, () => {
      const match = pattern.exec(this.output);
      if (match === null) throw new Error(this.output);
      return match[1] ?? '';
    });
  }

  async status(): Promise<unknown> {
    return (await this.#closed)[0];
  }

  [Symbol.dispose](): void {
    this.child.kill('SIGKILL');
  }
}

async function names({ t, cluster }: Lab): Promise<void> {
  const id = await containerOf(cluster, 'shop_web', 'w1');
  const inspect = (ref: string) => cluster.get<{ Id: string; Name: string }>('m1', `/containers/${ref}/json`);
  const name = (await inspect(id.slice(0, 12))).Name.slice(1);
  const taskId = name.slice('shop_web.1.'.length);
  for (const ref of [id, name, taskId, taskId.slice(0, 12), 'shop_web.1']) t.is((await inspect(ref)).Id, id);
  for (const ref of ['shop_web', 'shop_web.2', 'f'.repeat(12)])
    await t.throwsAsync(inspect(ref), { message: `No such container: ${ref}` });
  const ofTask = ['--format', '{{.ID}} {{.Status.ContainerStatus.ContainerID}}', taskId];
  t.is(await cluster.docker('m1', 'inspect', ...ofTask), `${taskId} ${id}`);
  t.is(await cluster.docker('m1', 'logs', taskId), 'started');
  t.regex(await cluster.docker('m1', 'top', 'shop_web.1'), /httpd/);
  t.is(await cluster.docker('m1', 'stats', '--no-stream', '--format', '{{.Name}}', 'shop_web.1'), name);
  await create(cluster, 'own', {}, { Placement: { Constraints: ['node.hostname==m1'] } });
  t.is(await cluster.docker('m1', 'exec', 'own.1', 'echo', 'here'), 'here');
  const local = await cluster.docker('m1', 'create', '--name', 'shop_web.1', IMAGE);
  t.is((await inspect('shop_web.1')).Id, local);
  await cluster.docker('m1', 'rm', local);
}

async function streams({ t, cluster, start }: Lab): Promise<void> {
  const exec = start(`docker exec -i shop_web.1 sh -c 'wc -c; seq 200000 | tail -n 1 >&2; exit 3'`);
  exec.child.stdin.end(Buffer.alloc(3_000_000));
  t.deepEqual([await exec.status(), exec.output], [3, '3000000\n200000\n']);

  const unread = start(`sh -c 'yes | shoal service exec shop_web -- head -n 1'`);
  t.deepEqual([await unread.status(), unread.output], [0, 'y\n']);
  for (const failing of ['-- echo lost >/dev/full', 'echo unrun --help'])
    t.is(await start(`sh -c 'shoal service exec shop_web ${failing} </dev/null'`).status(), 125);

  const client = clientOf(cluster.node('m1'));
  const attach = (query: Record<string, string>) =>
    client.hijack('POST', '/containers/shop_web.1/attach', { query: { stream: '1', ...query } });
  const [reader, writer] = [(await attach({ stdout: '1' })).end(), await attach({ stdin: '1' })];
  await client.call('GET', '/containers/shop_web.1/json');
  writer.write('typed\n');
  t.regex(String(await once(reader, 'data', { signal: timeLimit() })), /typed\n$/);
  for (const connection of [reader, writer]) connection.destroy();

  const body = { Cmd: ['head', '-n', '1'], AttachStdin: true, AttachStdout: true };
  const { Id } = await client.call<{ Id: string }>('POST', '/containers/shop_web.1/exec', { body });
  const socket = new WebSocket(`ws+unix://${cluster.node('m1').socket}:/shoal/exec/${Id}/ws`);
  socket.once('open', () => socket.send('echoed\n'));
  const [[echo]] = (await Promise.all(
    ['message', 'close'].map((name) => once(socket, name, { signal: timeLimit() })),
  )) as [[Buffer]];
  t.is(String(echo), 'echoed\n');
}

async function terminals({ t, cluster, start }: Lab): Promise<void> {
  const until = (size: string): string =>
    `until [ "$(stty size)" = "${size}" ]; do sleep 0.05; done; echo is ${size}`;
  const script = `trap 'exit 7' INT; ${until('31 97')}; ${until('40 120')}; while :; do sleep 0.05; done`;
  writeFileSync(join(cluster.folder, 'terminal.sh'), script);
  await cluster.docker('m1', 'cp', join(cluster.folder, 'terminal.sh'), 'shop_web.1:/');
  for (const client of ['docker exec -it shop_web.1', 'shoal service exec shop_web --']) {
    const shell = start(`script -qec 'tty; stty rows 31 cols 97; exec ${client} sh /terminal.sh' /dev/null`);
    await shell.shows(/is 31 97/);
    execFileSync('stty', ['-F', await shell.shows(/(\/dev\/pts\/\d+)/), 'rows', '40', 'cols', '120']);
    await shell.shows(/is 40 120/);
    shell.child.stdin.write('\x03');
    t.is(await shell.status(), 7, client);
  }
}

async function signals({ t, cluster, start }: Lab): Promise<void> {
  const script = 'trap "exit 9" TERM; echo ready; while :; do sleep 0.05; done';
  const exec = start(`shoal service exec shop_web.1 --node w1 -- sh -c '${script}'`);
  await exec.shows(/ready/);
  exec.child.kill('SIGTERM');
  t.is(await exec.status(), 9);
  t.like(await cluster.tryShoal('m1', ['service', 'exec', 'shop_web', '--node', 'm1', '--', 'true']), {
    code: 125,
    err: 'shop_web has no running task on node m1: see "shoal service ps shop_web"\n',
  });
}

async function files({ t, cluster }: Lab): Promise<void> {
  const at = (path: string): string => join(cluster.folder, path);
  const content = randomBytes(2_000_000);
  mkdirSync(at('up'));
  writeFileSync(at('up/data'), content);
  symlinkSync('./data', at('up/link'));
  linkSync(at('up/data'), at('up/same'));
  await cluster.shoal('m1', ['service', 'cp', at('up'), 'shop_web:/www/a&b']);
  await cluster.shoal('m1', ['service', 'cp', 'shop_web.1:/www/a&b', cluster.folder]);
  t.true(readFileSync(at('a&b/data')).equals(content));
  t.is(readlinkSync(at('a&b/link')), './data');
  t.is(statSync(at('a&b/same')).ino, statSync(at('a&b/data')).ino);
  await cluster.shoal('m1', ['service', 'cp', 'shop_web:/www/.', at('up')]);
  t.is(readFileSync(at('up/index.html'), 'utf8'), 'version 1\n');
  const refused = await cluster.try('m1', 'cp', at('up'), 'shop_web.1:/missing/folder');
  t.regex(refused.err, /Could not find the file \/missing/);
  await filePaths(t, cluster, at);
}

async function filePaths(
  t: ExecutionContext,
  cluster: E2eCluster,
  at: (path: string) => string,
): Promise<void> {
  const copy = (...paths: string[]) => cluster.tryShoal('m1', ['service', 'cp', ...paths], {}, at('up'));
  symlinkSync('a&b', at('to-folder'));
  t.is((await copy(at('to-folder/.'), 'shop_web:/www/followed')).code, 0);
  for (const [source, target, message] of [
    ['', 'shop_web:/www/followed', /the source is empty/],
    ['index.html/', 'shop_web:/www/followed', /index.html\/ is not a directory/],
    ['shop_web:/www/index.html/', at('copy'), /index.html\/ is not a directory/],
    ['shop_web:/www/index.html', at('copy/index.html'), /copy is not a directory on this machine/],
  ] as const)
    t.regex((await copy(source, target)).err, message);
  t.false(existsSync(at('copy')));
  t.deepEqual(await cluster.lines('m1', 'exec', 'shop_web.1', 'ls', '/www/followed'), [
    'data',
    'link',
    'same',
  ]);
}

async function ports({ t, cluster, start }: Lab): Promise<void> {
  const forward = start('shoal service port-forward shop_web 0:81');
  const socket = connect(Number(await forward.shows(/127\.0\.0\.1:(\d+)/)), '127.0.0.1');
  t.regex(await text(socket.end('GET / HTTP/1.0\r\n\r\n')), /version 1\n$/);
  const reach = (task: string, port: string): Promise<unknown> =>
    clientOf(cluster.node('m1')).hijack('POST', `/shoal/containers/${task}/connect`, { query: { port } });
  await t.throwsAsync(reach('shop_web.1', '82'), { message: /accepts connections on TCP port 82/ });
  await t.throwsAsync(reach('shop_web.1', '65536'), { message: /invalid port/ });
  await t.throwsAsync(reach('host.1', '81'), { message: /has no ports of its own/ });
}

async function roles({ t, cluster }: Lab): Promise<void> {
  using access = await enableAccess(cluster);
  const ann = await access.user('ann', { shop: 'operator' });
  const ben = await access.user('ben', { shop: 'viewer', default: 'operator' });
  const exec = (user: typeof ann, task: string, more = {}) =>
    answerOf(user.client(), 'POST', `/containers/${task}/exec`, {
      body: { Cmd: ['cat'], AttachStdin: true, ...more },
    });
  t.like(await ben.client().call('GET', '/containers/shop_web.1/json'), { Config: { Env: [] } });
  t.like(await exec(ben, 'shop_web.1'), { status: 403 });
  t.like(await exec(ben, 'host.1'), { status: 403 }, 'the service is outside the policy');
  t.like(await exec(ann, 'shop_web.1', { Privileged: true }), { status: 403 });
  t.deepEqual(await exec(ann, 'host.1'), { status: 404, text: 'No such container: host.1' });

  const { Id } = JSON.parse((await exec(ann, 'shop_web.1')).text) as { Id: string };
  t.like(await answerOf(ben.client(), 'POST', `/exec/${Id}/start`, { body: {} }), { status: 403 });
  const connection = await ann.client().hijack('POST', `/exec/${Id}/start`, { body: {} });
  const ended = text(connection).catch(() => '');
  await access.revoke(ann.credential);
  await ended;
  connection.destroy();
  await waitFor(
    'the command has lost its input',
    async () => (await cluster.get<{ ExitCode: unknown }>('w1', `/exec/${Id}/json`)).ExitCode === 0,
  );

  const recordsOn = async (node: string): Promise<string[]> => {
    const { out } = await cluster.tryShoal(node, ['audit', '--user', 'ann', '--json']);
    return [
      ...out.matchAll(
        /"Action": ?"((?:container|exec)\.\w+)"[^}]*?"Project": ?"shop"[^}]*?"Result": ?"(\w+)"/g,
      ),
    ].map(([, action, result]) => `${action} ${result}`);
  };
  t.deepEqual((await recordsOn('m1')).sort(), [
    'container.exec ok',
    'container.exec refused',
    'exec.start ok',
  ]);
  t.deepEqual(await recordsOn('w1'), []);
}

async function disks({ t, cluster }: Lab): Promise<void> {
  const { Nodes } = await cluster.get<ClusterDisks>('m1', '/shoal/disks');
  t.deepEqual(
    Nodes.map(({ Node, Parts }) => [Node, Parts.Raft > 0, Parts.Containers >= 2_000_000, Parts.Images > 0]),
    [
      ['m1', true, false, true],
      ['w1', false, true, true],
    ],
  );
  t.regex(
    await cluster.shoal('m1', ['df', 'w1']),
    /^2MB +containers +shop_web\.1\.\w+ +docker service update --force shop_web, then docker rm \w{12}$/m,
  );
}

async function lostNode({ t, cluster, start }: Lab): Promise<void> {
  const command = `sh -c 'echo started; exec sleep 1000'`;
  const clients = [
    `docker exec shop_web.1 ${command}`,
    `shoal service exec shop_web -- ${command}`,
    'docker logs -f shop_web.1',
    'docker attach --no-stdin --sig-proxy=false shop_web.1',
  ].map(start);
  await waitFor('all clients are connected', async () => {
    const body = { Cmd: ['sh', '-c', 'echo started > /proc/1/fd/1'] };
    const node = clientOf(cluster.node('w1'));
    const id = await containerOf(cluster, 'shop_web', 'w1');
    const { Id } = await node.call<{ Id: string }>('POST', `/containers/${id}/exec`, { body });
    await node.call('POST', `/exec/${Id}/start`, { body: { Detach: true } });
    return clients.every(({ output }) => output.includes('started'));
  });
  // A frozen daemon closes no connection, like a machine without power. Noticing that takes seconds.
  await signalDaemon(cluster.node('w1'), sized<NodeJS.Signals>({ short: 'SIGKILL', full: 'SIGSTOP' }));
  for (const client of clients) {
    t.not(await client.status(), 0);
    t.regex(client.output, /the connection to node w1 was lost/);
  }
  t.regex((await cluster.try('m1', 'top', 'shop_web.1')).err, /node w1 (does not respond|is down)/);
  const { code, out, err } = await cluster.tryShoal('m1', ['df', '-q']);
  t.deepEqual([code, out], [1, 'm1\n']);
  t.regex(err, /^WARNING: node w1 /);
  await cluster.kill('w1');
}
