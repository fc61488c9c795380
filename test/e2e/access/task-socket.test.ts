import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import type { DockerAnswer } from '#test/support/docker-cli.ts';
import { DockerCli } from '#test/support/docker-cli.ts';
import { answerOf, enableAccess, type LoggedIn } from '#test/support/e2e/access.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { containerOf, socketOf, startService } from '#test/support/e2e/task-sockets.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { releaseTest } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';

const IMAGE = 'shoal.internal/web:1';

/** Runs `docker ARGS…` as a role of the project `shop`. */
type Docker = (...args: readonly string[]) => Promise<DockerAnswer>;

interface Scene {
  readonly t: ExecutionContext;
  readonly cluster: E2eCluster;
  readonly cli: DockerCli;
}

releaseTest(
  'roles on one node: users and the sockets of tasks reach only what their projects own',
  async (t) => {
    await withSharedPair(t, async (cluster) => {
      using cli = new DockerCli(cluster.name);
      await createProjects(cluster);
      await checkUsers({ t, cluster, cli });
      await checkSocket({ t, cluster, cli });
      await checkEndings({ t, cluster, cli });
    });
  },
);

function create(cluster: E2eCluster, name: string, node: string, ...opts: string[]): Promise<string> {
  const stack = `com.docker.stack.namespace=${name.split('_')[0]}`;
  return startService(cluster, name, node, ['--label', stack, '--init', ...opts, IMAGE]);
}

async function createProjects(cluster: E2eCluster): Promise<void> {
  // Like Debian and Alpine, the image has a link at /var/run.
  const folder = join(cluster.folder, 'linked');
  mkdirSync(folder);
  const base = await buildWebImage(cluster, 'm1', '1');
  writeFileSync(
    join(folder, 'Dockerfile'),
    `FROM ${base}\nRUN mkdir -p /run /var && ln -s ../run /var/run\n`,
  );
  await cluster.docker('m1', 'build', '-q', '-t', IMAGE, folder);
  for (const project of ['shop', 'blog']) {
    await cluster.shoal('m1', ['project', 'create', project, '--stack', project, '--allow', 'managers']);
    const label = `com.docker.stack.namespace=${project}`;
    await cluster.docker('m1', 'network', 'create', '-d', 'overlay', '--label', label, `${project}_net`);
  }
  await Promise.all([
    create(
      cluster,
      'shop_web',
      'm1',
      '--network',
      'shop_net',
      '--env',
      'KEY=planted',
      '--mount',
      'src=shop_data,dst=/data,volume-label=shoal.backup.command=echo planted',
      ...['--health-cmd', 'echo planted', '--health-interval', '1s'],
    ),
    create(cluster, 'shop_admin', 'm1', '--cap-add', 'SYS_ADMIN'),
    create(cluster, 'blog_web', 'm1', '--mount', 'src=blog_data,dst=/data'),
    create(cluster, 'blog_job', 'w1'),
    create(cluster, 'shop_tool', 'w1', '--label', 'shoal.api=operator', '--user', '65534', '--read-only'),
  ]);
}

async function lines(docker: Docker, ...args: readonly string[]): Promise<string[]> {
  const { code, out, err } = await docker(...args);
  if (code !== 0) throw new Error(`docker ${args.join(' ')}: ${err || out}`);
  return out.trim().split('\n').sort();
}

const SERVICE_NAMES = ['ps', '--format', '{{.Label "com.docker.swarm.service.name"}}'];

async function checkUsers(scene: Scene): Promise<void> {
  const { t, cluster } = scene;
  using access = await enableAccess(cluster);
  const viewer = await access.user('vic', { shop: 'viewer', blog: 'operator' });
  const operator = await access.user('olga', { shop: 'operator' });
  const docker: Docker = (...args) => operator.tryDocker(args);
  const [web = '', admin = '', foreign = ''] = await Promise.all(
    ['shop_web', 'shop_admin', 'blog_web'].map((name) => containerOf(cluster, name, 'm1')),
  );
  const forged = ['--label', `com.docker.swarm.service.id=${await serviceId(cluster, 'shop_web')}`];
  await cluster.docker('m1', 'create', '--name', 'plain', ...forged, IMAGE);
  await cluster.docker('m1', 'network', 'create', 'plain');
  t.deepEqual(await lines(docker, ...SERVICE_NAMES, '-a'), ['shop_admin', 'shop_web']);
  t.deepEqual(await lines(docker, 'exec', web, 'sh', '-c', 'echo $KEY'), ['planted']);
  t.deepEqual(await lines(docker, 'logs', web), ['serving version 1']);
  t.is((await docker('cp', `${web}:/www/index.html`, cluster.folder)).code, 0);
  t.regex((await docker('exec', '--privileged', web, 'true')).err, /Privileged needs the role administrator/);
  t.regex((await docker('exec', admin, 'true')).err, /not allowed in project shop.*SYS_ADMIN/);
  t.regex((await docker('inspect', foreign)).err, /no such object/i);
  t.deepEqual(await lines(docker, 'inspect', '--format={{.Spec.Name}}', 'shop_web'), ['shop_web']);
  const status = async (path: string) => (await answerOf(operator.client(), 'GET', path)).status;
  t.is(await status(`/containers/${admin}/archive?path=/www`), 403);
  t.is(await status(`/containers/${web}/top?ps_args=axe`), 403);
  for (const path of [
    `/containers/${foreign}/logs`,
    '/containers/plain/json',
    '/volumes/blog_data',
    '/networks/blog_net',
    '/networks/plain',
  ])
    t.is(await status(path), 404, path);
  await checkLists(t, operator);
  await checkViewer(t, { viewer, operator }, web);
  const logs = await answerOf(viewer.client(), 'GET', `/containers/${web}/logs?stdout=1`);
  t.regex(
    logs.text,
    /"logs", which vic lacks in project shop.*shoal user grant vic --role log-viewer --project shop$/,
  );
}

/** The operator's reply shows that each path has a command to hide. */
async function checkViewer(
  t: ExecutionContext,
  users: Record<'viewer' | 'operator', LoggedIn>,
  web: string,
): Promise<void> {
  for (const path of [
    ...[`/containers/${web}/json`, '/volumes', '/volumes/shop_data'],
    ...['/system/df?type=volume', '/tasks', `/events?since=1&until=${Date.now() / 1000}`],
  ]) {
    const [hidden, whole] = [
      await answerOf(users.viewer.client(), 'GET', path),
      await answerOf(users.operator.client(), 'GET', path),
    ];
    t.deepEqual(
      [hidden.status, hidden.text.includes('planted'), whole.text.includes('planted')],
      [200, false, true],
      path,
    );
  }
  const commandOf = (user: LoggedIn) =>
    user.docker(['ps', '--no-trunc', '-f', `id=${web}`, '--format={{.Command}}']);
  t.is(await commandOf(users.viewer), '"(hidden from viewers)"');
  t.notRegex(await commandOf(users.operator), /hidden/);
  t.regex((await users.viewer.tryDocker(['top', web])).err, /"processes", which vic lacks in project shop/);
  t.is((await users.operator.tryDocker(['top', web])).code, 0);
}

/** A member's socket ends with the member, and the logs of a project with the project. */
async function checkEndings({ t, cluster, cli }: Scene): Promise<void> {
  const shoal = (...args: string[]): Promise<string> => cluster.shoal('m1', args);
  using access = await enableAccess(cluster);
  const newProject = async (name: string): Promise<LoggedIn> => {
    await shoal('project', 'create', 'wiki', '--stack', 'wiki');
    return await access.user(name, { wiki: 'deployer' });
  };
  const wes = await newProject('wes');
  await create(cluster, 'wiki_tool', 'w1');
  await wes.docker(['service', 'update', '-d', '--label-add', 'shoal.api=viewer', 'wiki_tool']);
  const socket = await waitFor('a new task has the socket', () =>
    socketOf(cluster, 'wiki_tool', 'w1').catch(() => false as const),
  );
  t.is(await cli.output(socket, ['service', 'ls', '--format', '{{.Name}}']), 'wiki_tool');
  const hasLogs = async (user: LoggedIn): Promise<boolean> =>
    (await user.shoal(['logs'])).includes('serving');
  await access.user('will', { wiki: 'deployer' });
  await shoal('user', 'rm', '--hand-over-to', 'will', 'wes');
  t.is((await cli.run(socket, ['service', 'ls'])).code, 0);
  await shoal('user', 'rm', 'will');
  t.regex((await cli.run(socket, ['service', 'ls'])).err, /its maker will no longer has access/);
  await shoal('service', 'rm', 'wiki_tool');
  const reader = await access.user('wanda', { wiki: 'log-viewer' });
  await waitFor(
    'its containers are gone',
    async () => !(await cluster.docker('w1', 'ps', '-a')).includes('wiki_tool'),
  );
  t.true(await hasLogs(reader));
  await shoal('user', 'rm', 'wanda');
  await waitFor('the project is removed', () => shoal('project', 'rm', 'wiki').catch(() => false));
  const successor = await newProject('wim');
  t.false(await hasLogs(successor));
  t.notRegex(
    (await answerOf(successor.client(), 'GET', `/events?since=1&until=${Date.now() / 1000}`)).text,
    /wiki_tool/,
  );
}

async function serviceId(cluster: E2eCluster, name: string): Promise<string> {
  return (await cluster.get<{ ID: string }>('m1', `/services/${name}`)).ID;
}

async function checkLists(t: ExecutionContext, user: LoggedIn): Promise<void> {
  for (const [path, own] of [
    ['/networks', 'shop_net'],
    ['/networks/shop_net?verbose=1', '"shop_web"'],
    ['/volumes', 'shop_data'],
    ['/system/df', 'shop_data'],
    ['/metrics', 'shoal_node_condition'],
    ['/info', '"Containers":2,'],
    [`/events?since=1&until=${Date.now() / 1000}`, '"name":"shop_web"'],
  ] as const) {
    const { text } = await answerOf(user.client(), 'GET', path);
    t.true(text.includes(own), `${path}: ${text}`);
    t.notRegex(text, /blog|"plain"/, path);
  }
}

async function checkSocket(scene: Scene): Promise<void> {
  const { t, cluster, cli } = scene;
  const socket = await socketOf(cluster, 'shop_tool', 'w1');
  const docker: Docker = (...args) => cli.run(socket, args);
  const own = await containerOf(cluster, 'shop_tool', 'w1');
  const services = () => lines(docker, 'service', 'ls', '--format', '{{.Name}}');
  t.deepEqual(await services(), ['shop_admin', 'shop_tool', 'shop_web']);
  t.deepEqual(await lines(docker, ...SERVICE_NAMES), ['shop_tool']);
  t.true((await lines(docker, 'network', 'ls', '--format', '{{.Name}}')).includes('shop_net'));
  t.regex((await lines(docker, 'service', 'logs', 'shop_web')).join(), /serving version 1/);
  const mode = await lines(docker, 'exec', own, 'stat', '-Lc', '%F %a', '/var/run/docker.sock');
  t.deepEqual(mode, ['socket 666']);
  await lines(docker, 'service', 'update', '-d', '--label-add', 'by=task', 'shop_web');
  t.regex(await cluster.shoal('m1', ['service', 'history', 'shop_web']), /service:shop_tool/);
  t.regex((await docker('swarm', 'join-token', 'worker')).err, /administ/);
  t.regex((await docker('run', IMAGE)).err, /administ|engine/);

  await cluster.kill('w1');
  await cluster.start('w1');
  t.is(await containerOf(cluster, 'shop_tool', 'w1'), own);
  t.deepEqual(await services(), ['shop_admin', 'shop_tool', 'shop_web']);
  await checkWithdrawal(scene, socket);
}

/** The update cannot replace the task, so only the managers' decision can end its streams. */
async function checkWithdrawal({ t, cluster, cli }: Scene, socket: string): Promise<void> {
  const own = await containerOf(cluster, 'shop_tool', 'w1');
  const streams = [
    cli.start(socket, ['logs', '-f', own]),
    cli.start(socket, ['service', 'logs', '-f', 'shop_web']),
  ];
  for (const stream of streams) t.teardown(() => void stream.kill());
  await Promise.all(streams.map(async ({ stdout }) => stdout && (await once(stdout, 'data'))));
  const stuck = ['--update-order', 'start-first', '--reserve-memory', '1000T'];
  await cluster.docker(
    'm1',
    'service',
    'update',
    '-d',
    '--label-add',
    'shoal.api=viewer',
    ...stuck,
    'shop_tool',
  );
  await waitFor('both streams have ended', () => streams.every(({ exitCode }) => exitCode !== null));
  t.regex((await cli.run(socket, ['service', 'ls'])).err, /has no rights/);
  t.is(await containerOf(cluster, 'shop_tool', 'w1'), own);

  await cluster.docker('m1', 'service', 'update', '-d', '--label-add', 'shoal.api=viewer', 'blog_job');
  const added = await waitFor('a new task has the socket', () =>
    socketOf(cluster, 'blog_job', 'w1').catch(() => false as const),
  );
  t.is(await cli.output(added, SERVICE_NAMES), 'blog_job');
}
