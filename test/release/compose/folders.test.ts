import { execFileSync } from 'node:child_process';
import { chmodSync, chownSync, globSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { DockerAnswer } from '#test/support/docker-cli.ts';
import { answerOf, enableAccess } from '#test/support/e2e/access.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* The folders of a Compose project under `shoal deploy`. */

const IDLE = { image: 'web:1', init: true, command: 'sleep 999', stop_grace_period: '1s', restart: 'always' };
const QUICK = { update_config: { monitor: '1ms' }, rollback_config: { monitor: '1ms' } };

class Project {
  readonly folder: string;
  readonly #name: string;
  readonly #cluster: E2eCluster;

  constructor(cluster: E2eCluster, name: string, checkout = name) {
    this.folder = join(cluster.folder, checkout);
    this.#name = name;
    this.#cluster = cluster;
  }

  write(files: Record<string, string>): void {
    for (const [name, content] of Object.entries(files)) {
      mkdirSync(dirname(join(this.folder, name)), { recursive: true });
      writeFileSync(join(this.folder, name), content);
    }
  }

  track(): void {
    execFileSync('git', ['init', '-q', this.folder]);
    execFileSync('git', ['-C', this.folder, 'add', '-A']);
  }

  /** Writes the Compose file: an idle service for each list of volumes. */
  mount(volumes: Record<string, readonly unknown[]>, more: object = {}): void {
    const services = Object.entries(volumes).map(([name, each]) => [
      name,
      { ...IDLE, deploy: QUICK, volumes: each, ...more },
    ]);
    this.write({ 'compose.yaml': JSON.stringify({ services: Object.fromEntries(services) }) });
  }

  tryDeploy(...flags: string[]): Promise<DockerAnswer> {
    return this.#cluster.tryShoal('m1', [
      'deploy',
      '-f',
      join(this.folder, 'compose.yaml'),
      '--observe',
      '0s',
      ...flags,
      this.#name,
    ]);
  }

  rollBack(): Promise<string> {
    return this.#cluster.shoal('m1', ['rollback', this.#name]);
  }

  /** Returns all that the command has printed. */
  async deploy(...flags: string[]): Promise<string> {
    const { code, out, err } = await this.tryDeploy(...flags);
    if (code !== 0) throw new Error(`the deployment has failed: ${out}\n${err}`);
    return `${err}\n${out}`;
  }

  async run(service: string, script: string): Promise<string> {
    const args = ['service', 'exec', `${this.#name}_${service}`, '--', 'sh', '-c', `exec 2>&1; ${script}`];
    return (await this.#cluster.tryShoal('m1', args)).out.trim();
  }

  task(service: string): Promise<string> {
    return this.#cluster.docker(
      'm1',
      'service',
      'ps',
      '-q',
      '-f',
      'desired-state=running',
      `${this.#name}_${service}`,
    );
  }
}

function withProject(
  t: ExecutionContext,
  name: string,
  scenario: (project: Project, cluster: E2eCluster) => Promise<void>,
) {
  return withSharedPair(t, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    await scenario(new Project(cluster, name), cluster);
  });
}

test.serial("folders: a deployment writes the project's changes, and never over a task's", (t) =>
  withProject(t, 'merge', async (project, cluster) => {
    project.write({
      'conf/ours': '1',
      'conf/theirs': '1',
      'conf/both': '1',
      'conf/gone': '1',
      'conf/deleted': '1',
    });
    symlinkSync('ours', join(project.folder, 'conf/link'));
    project.mount({ app: ['./conf:/conf'] });
    project.track();
    await project.deploy();
    await project.run('app', 'cd /conf; printf task | tee theirs both new; rm deleted');
    project.write({ 'conf/ours': '2', 'conf/both': '2', 'conf/sub/ädded': '2' });
    rmSync(join(project.folder, 'conf/gone'));
    project.track();
    t.regex(
      await project.deploy(),
      /Warning: merge_app: both a task and the project have changed \.\/conf\/both\./,
    );
    const files = (): Promise<string> => project.run('app', 'cd /conf; grep -r . * | sort | xargs');
    t.is(await files(), 'both:task link:2 new:task ours:2 sub/ädded:2 theirs:task');
    t.regex(await project.deploy(), /is up to date/);

    await cluster.shoal('m1', ['stack', 'rollback', 'merge']);
    t.is(await files(), 'both:task gone:1 link:1 new:task ours:1 theirs:task');
    await project.run('app', 'rm /conf/both');
    t.notRegex(await project.deploy(), /both a task/);
    t.regex(await files(), /^both:2 /);
  }),
);

test.serial("folders: the command in the warning gives a single file the project's version", (t) =>
  withProject(t, 'single', async (project, cluster) => {
    project.write({ conf: '1' });
    project.mount({ app: [{ type: 'bind', source: './conf', target: '/conf', 'x-shoal-path': 'files' }] });
    await project.deploy();
    await project.run('app', 'printf task > /conf');
    project.write({ conf: '2' });
    const [, command = ''] = /For the project's, run "shoal (.*?)"/.exec(await project.deploy()) ?? [];
    t.regex(command, /^volume reset single_conf-/);
    await cluster.shoal('m1', [...command.split(' '), '--yes']);
    t.is(await project.run('app', 'cat /conf'), '2');
  }),
);

test.serial(
  'folders: a database and ignored files are copied once, and another checkout changes nothing',
  (t) =>
    withProject(t, 'once', async (project, cluster) => {
      const tracked = { '.gitignore': 'uploads/*\n!.keep\n', 'uploads/.keep': '' };
      const volumes = { db: ['./db:/db'], web: ['./uploads:/up'] };
      project.write({
        ...tracked,
        'db/PG_VERSION': '17',
        'db/base/1': 'x'.repeat(3e6),
        'uploads/photo': 'laptop',
      });
      chownSync(join(project.folder, 'db'), 999, 999);
      chmodSync(join(project.folder, 'db'), 0o700);
      execFileSync('git', ['init', '-q', project.folder]);
      project.mount(volumes);
      t.regex(await project.deploy(), /Copied now, and never again: \.\/db \(3MB\)/);
      t.is(
        await project.run('db', 'stat -c %u:%a /db; wc -c </db/base/1; echo row >/db/base/2'),
        '999:700\n3000000',
      );
      const tasks = async (): Promise<string[]> => [await project.task('db'), await project.task('web')];
      const before = await tasks();

      project.write({ 'db/base/3': 'later', 'uploads/later': '' });
      t.regex(await project.deploy(), /is up to date.*\.\/db: this data is not sent/s);
      const ci = new Project(cluster, 'once', 'ci');
      ci.write(tracked);
      ci.mount(volumes);
      t.regex(await ci.deploy(), /is up to date/);
      t.deepEqual(await tasks(), before);

      const node = await cluster.docker('m1', 'service', 'ps', '--format', '{{.Node}}', 'once_db');
      await cluster.shoal('m1', ['node', 'update', '--availability', 'drain', node]);
      ci.mount(volumes, { environment: { V: '2' } });
      await ci.deploy();
      t.is(await project.run('db', 'ls /db/base | xargs'), '1 2');
      t.is(await project.run('web', 'ls -A /up | xargs; cat /up/photo'), '.keep photo\nlaptop');
    }),
);

test.serial('folders: files that Git did not track stay, and both remedies of the plan remove them', (t) =>
  withProject(t, 'stay', async (project, cluster) => {
    project.write({ 'up/keep': '', 'up/a': '', 'up/b': '' });
    project.mount({ web: ['./up:/up'] });
    await project.deploy();
    const names = (): Promise<string> => project.run('web', 'ls /up | xargs');
    rmSync(join(project.folder, 'up/a'));
    await project.deploy();
    rmSync(join(project.folder, 'up/b'));
    project.track();
    const [, command = ''] = /To remove them, run "shoal (.+?)"/.exec(await project.deploy()) ?? [];
    t.is(await names(), 'a b keep');
    await cluster.shoal('m1', command.split(' '));
    t.is(await names(), 'a keep');
    project.mount({ web: [{ type: 'bind', source: './up', target: '/up', 'x-shoal-path': 'files' }] });
    await project.deploy();
    t.is(await names(), 'keep');
    t.regex(await project.deploy(), /is up to date/);
  }),
);

test.serial('folders: nested paths are shared, also with a mount that is added around or in them', (t) =>
  withProject(t, 'nest', async (project) => {
    project.mount({ db: ['./data/db:/db'] });
    await project.deploy();
    await project.run('db', 'mkdir /db/wal; echo row >/db/wal/1');
    const task = await project.task('db');
    project.write({ 'site/index': 'x'.repeat(2e6) });
    project.mount({
      db: ['./data/db:/db'],
      all: ['./data:/data', `${project.folder}/data/db/wal:/wal:ro`],
      view: ['.:/p:ro'],
    });
    await project.deploy();
    t.is(await project.task('db'), task);
    t.is(
      await project.run('all', 'cat /data/db/wal/1 /wal/1; echo new >/data/new; touch /wal/2'),
      'row\nrow\ntouch: /wal/2: Read-only file system',
    );
    t.is(
      await project.run('view', 'cat /p/data/db/wal/1 /p/data/new; wc -c </p/site/index; touch /p/x'),
      'row\nnew\n2000000\ntouch: /p/x: Read-only file system',
    );
  }),
);

test.serial('folders: a task of a service that is behind does not bring its older files back', (t) =>
  withProject(t, 'behind', async (project, cluster) => {
    project.write({ 'app/code': '1' });
    project.mount({ web: ['./app:/app'], worker: ['./app:/app'] });
    await project.deploy();
    project.write({ 'app/code': '2' });
    await project.deploy('--only', 'web');
    await cluster.docker('m1', 'service', 'update', '--force', 'behind_worker');
    t.is(await project.run('web', 'cat /app/code'), '2');
    t.is((await cluster.shoal('m1', ['run', 'behind_worker', '--', 'cat', '/app/code'])).trim(), '2');
  }),
);

test.serial('folders: after a failed migration the application has its earlier files again', (t) =>
  withProject(t, 'undone', async (project) => {
    const volumes = ['./app:/app'];
    const migrate = { image: 'web:1', command: 'grep -q 1 /app/code', volumes };
    const depends_on = { migrate: { condition: 'service_completed_successfully' } };
    const services = { migrate, web: { ...IDLE, deploy: QUICK, volumes, depends_on } };
    project.write({ 'app/code': '1', 'compose.yaml': JSON.stringify({ services }) });
    await project.deploy();
    project.write({ 'app/code': '2' });
    t.regex((await project.tryDeploy()).err, /The services of undone are as they were before/);
    t.is(await project.run('web', 'cat /app/code'), '1');
  }),
);

for (const [name, part] of [
  ['whole', './app:/app'],
  ['part', './app/sql:/app/sql'],
] as const)
  test.serial(`folders: a job alone with the ${name} of a directory is undone without a restart`, (t) =>
    withProject(t, name, async (project) => {
      const migrate = { image: 'web:1', command: 'grep -qv bad /app/sql/code', volumes: [part] };
      const depends_on = { migrate: { condition: 'service_completed_successfully' } };
      const web = { ...IDLE, deploy: QUICK, volumes: ['./app:/app'], depends_on };
      project.write({ 'app/sql/code': '1', 'compose.yaml': JSON.stringify({ services: { migrate, web } }) });
      await project.deploy();
      await project.run('web', 'echo same > /dev/shm/task');
      const seen = () => project.run('web', 'cat /dev/shm/task /app/sql/code');
      project.write({ 'app/sql/code': 'bad' });
      t.is((await project.tryDeploy('--only', 'migrate')).code, 1);
      t.is(await seen(), 'same\n1');
      project.write({ 'app/sql/code': '2' });
      await project.deploy('--only', 'migrate');
      t.is(await seen(), 'same\n2');
      await project.rollBack();
      t.is(await seen(), 'same\n1');
    }),
  );

test.serial('folders: a rollback takes the files of a new service away with it', (t) =>
  withProject(t, 'extra', async (project) => {
    project.mount({ web: ['./app:/app'] });
    project.write({ 'app/code': '1' });
    await project.deploy();
    project.mount({ web: ['./app:/app'], extra: ['./app:/app'] });
    project.write({ 'app/code': '2' });
    await project.deploy('--only', 'extra');
    await project.rollBack();
    t.is(await project.run('web', 'cat /app/code'), '1');
    await project.deploy('--only', 'web');
    project.write({ 'app/code': '3' });
    await project.deploy('--only', 'extra');
    await project.rollBack();
    t.is(await project.run('web', 'cat /app/code'), '2', 'also if the service stays');
  }),
);

test.serial('folders: a failed deployment takes away the file that it has added, also without Git', (t) =>
  withProject(t, 'added', async (project) => {
    const command = ['sh', '-c', 'test ! -e /app/bad && exec sleep 3600'];
    const web = { ...IDLE, command, deploy: QUICK, restart: 'always', volumes: ['./app:/app'] };
    project.write({ 'app/code': '1', 'compose.yaml': JSON.stringify({ services: { web } }) });
    await project.deploy();
    project.write({ 'app/bad': '' });
    t.regex((await project.tryDeploy()).err, /The services of added are as they were before/);
    t.is(await project.run('web', 'ls /app'), 'code');
  }),
);

test.serial(
  'folders: the rollback of one service restores its files, and a checkout without them keeps those',
  (t) =>
    withProject(t, 'single', async (project, cluster) => {
      project.mount({ web: ['./app:/app'], worker: ['./app:/app'] });
      for (const code of ['1', '2']) {
        project.write({ 'app/code': code });
        await project.deploy();
      }
      await cluster.docker('m1', 'service', 'rollback', 'single_worker');
      t.is(await project.run('web', 'cat /app/code'), '1');
      rmSync(join(project.folder, 'app'), { recursive: true });
      await project.deploy();
      t.is(await project.run('web', 'cat /app/code'), '1');
    }),
);

test.serial('folders: a cron job ends its run with the files that it began with', (t) =>
  withProject(t, 'cron', async (project, cluster) => {
    const script = 'touch /app/begun; until [ -e /app/go ]; do sleep 0.1; done; cp /app/code /app/seen';
    const volumes = ['./app:/app'];
    const deploy = { mode: 'replicated-job', labels: { 'shoal.schedule': '@yearly' } };
    const job = { image: 'web:1', command: ['sh', '-c', script], volumes, deploy };
    const services = { job, web: { ...IDLE, deploy: QUICK, volumes } };
    project.write({ 'app/code': '1', 'compose.yaml': JSON.stringify({ services }) });
    await project.deploy();
    await cluster.docker('m1', 'service', 'update', '--force', '--detach', 'cron_job');
    await waitFor('the run', async () => (await project.run('web', 'ls /app')).includes('begun'));
    project.write({ 'app/code': '2' });
    const deployed = project.deploy();
    await waitFor('the wait for the run', async () =>
      JSON.stringify(await cluster.get('m1', '/shoal/stacks/cron/deployments/last')).includes(
        'waits for cron_job',
      ),
    );
    await project.run('web', 'touch /app/go');
    await deployed;
    t.is(await project.run('web', 'cat /app/seen /app/code'), '12');
  }),
);

test.serial('folders: a mounted directory that the checkout lacks keeps its files inside another one', (t) =>
  withProject(t, 'nested', async (project) => {
    project.mount({ web: ['./app:/app'], part: ['./app/part:/part'] });
    project.write({ 'app/code': '1', 'app/part/file': 'kept' });
    project.track();
    await project.deploy();
    rmSync(join(project.folder, 'app/part'), { recursive: true });
    project.track();
    t.notRegex(await project.deploy(), /removed from the project/);
    t.is(await project.run('part', 'touch /part/new && cat /part/file'), 'kept');
  }),
);

test.serial('folders: a task that mounts a single file shares it after a deployment has changed it', (t) =>
  withProject(t, 'single', async (project) => {
    const file = { type: 'bind', source: './app/conf', target: '/conf', 'x-shoal-path': 'files' };
    project.mount({ web: ['./app:/app'], one: [file] });
    project.write({ 'app/conf': 'first' });
    await project.deploy();
    project.write({ 'app/conf': 'new' });
    await project.deploy('--only', 'web');
    t.is(await project.run('one', 'printf +own >> /conf; cat /conf'), 'new+own');
    t.is(await project.run('web', 'cat /app/conf'), 'new+own');
  }),
);

test.serial('folders: a small read-only folder cannot be written, and a writable empty file is kept', (t) =>
  withProject(t, 'small', async (project) => {
    project.write({ 'conf/sub/a': 'a', 'acme.json': '' });
    const volumes = { app: ['./conf:/conf:ro', './acme.json:/acme.json'] };
    project.mount(volumes);
    await project.deploy();
    t.is(
      await project.run('app', 'cat /conf/sub/a; touch /conf/b; echo key >/acme.json'),
      'atouch: /conf/b: Read-only file system',
    );
    project.mount(volumes, { environment: { V: '2' } });
    await project.deploy();
    t.is(await project.run('app', 'cat /acme.json'), 'key');
  }),
);

test.serial(
  'files: a mounted file is a writable copy, and a private secret stays private and readable',
  (t) =>
    withProject(t, 'one', async (project, cluster) => {
      const volumes = ['./conf:/conf', './conf:/fixed:ro'];
      const root = { ...IDLE, deploy: QUICK, volumes, secrets: ['key'] };
      const model = { services: { root, user: { ...root, user: '7' } }, secrets: { key: { file: './key' } } };
      project.write({ conf: 'a', key: 'k', 'compose.yaml': JSON.stringify(model) });
      chownSync(join(project.folder, 'key'), 999, 999);
      chmodSync(join(project.folder, 'key'), 0o400);
      t.regex(await project.deploy(), /is a copy for each replica/);
      const script =
        'printf b >>/conf; touch /fixed; cat /conf /run/secrets/key; stat -c " %u %a" /run/secrets/key';
      const refusal = 'touch: /fixed: Read-only file system';
      t.is(await project.run('root', `chown 5 /conf; ${script}`), `${refusal}\nabk 999 400`);
      await cluster.docker('m1', 'service', 'update', '--force', 'one_user');
      t.is(await project.run('user', script), `${refusal}\nabk 7 400`);
      t.regex(await project.deploy(), /is up to date/);
    }),
);

test.serial('folders: a daemon that is killed during a deployment of many files completes it', (t) =>
  withProject(t, 'kill', async (project, cluster) => {
    const version = (text: string) =>
      Object.fromEntries(Array.from({ length: 3_000 }, (_, at) => [`app/${at % 50}/${at}`, text]));
    const placed = { deploy: { ...QUICK, placement: { constraints: ['node.hostname==w1'] } } };
    project.write(version('old\n'));
    project.mount({ app: ['./app:/app'] }, placed);
    await project.deploy();
    project.write(version('new\n'));
    let hasEnded = false;
    const deployed = project.deploy().finally(() => {
      hasEnded = true;
    });
    const volumes = join(cluster.node('w1').dataRoot, 'volumes');
    await waitFor(
      'the node stages files',
      () => hasEnded || globSync(`${volumes}/*/_data/incoming/1`).length > 0,
    );
    await cluster.kill('w1');
    await cluster.start('w1');
    t.notRegex(await deployed, /both a task/);
    t.is(await project.run('app', 'cat /app/*/* | uniq -c'), '3000 new');
  }),
);

test.serial(
  "folders: a deployer sends them, takes turns with an administrator, and gets no other project's",
  (t) =>
    withProject(t, 'own', async (project, cluster) => {
      using access = await enableAccess(cluster);
      for (const name of ['own', 'blog'])
        await cluster.shoal('m1', ['project', 'create', name, '--stack', name]);
      const ann = await access.user('ann', { own: 'deployer' });
      const bob = await access.user('bob', { blog: 'deployer' });
      const image = 'shoal.internal/web:1';
      await cluster.docker('m1', 'tag', 'web:1', image);
      project.mount({ app: ['./conf:/conf'] }, { image });
      const asAnn = (): Promise<string> => ann.shoal(['deploy', '--observe=0s'], { cwd: project.folder });
      const turns = [
        [asAnn, () => project.deploy()],
        [() => project.deploy(), asAnn],
      ] as const;
      for (const [version, [first, second]] of turns.entries()) {
        project.write({ 'conf/a': String(version) });
        await first();
        t.is(await project.run('app', 'cat /conf/a'), String(version));
        t.regex(await second(), /is up to date/);
        const Mounts = JSON.parse(
          await cluster.docker(
            'm1',
            'service',
            'inspect',
            '-f',
            '{{json .Spec.TaskTemplate.ContainerSpec.Mounts}}',
            'own_app',
          ),
        );
        const body = {
          TaskTemplate: { ContainerSpec: { Image: image, Mounts: [{ ...Mounts[0], Source: 'blog_copy' }] } },
        };
        t.regex(
          (await answerOf(bob.client(), 'POST', '/services/create', { body })).text,
          /belong to another project/,
        );
      }
      const query = { t: 'shoal.internal/own/conf:1' };
      t.is((await answerOf(bob.client(), 'POST', '/shoal/folders', { query })).status, 403);
    }),
);
