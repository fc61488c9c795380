import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSharedNode } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { IS_RELEASE, releaseTest } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* The commands that take their stack from the directory. Only deployments get the required environment variable. */

const COMPOSE = `
x-quick: &quick {update_config: {monitor: 1ms, parallelism: 2}, rollback_config: {monitor: 1ms}}
services:
  migrate: {image: "web:1", command: [echo, "$\{RELEASE:?}"]}
  web:
    build: {context: ., target: web}
    configs: [page]
    depends_on: {migrate: {condition: service_completed_successfully}}
    deploy: {<<: *quick, replicas: 2}
  worker: {build: {context: ., target: worker}, configs: [page], restart: always, deploy: *quick}
configs: {page: {content: "page $RELEASE"}}
`;

interface Project {
  readonly directory: string;
  /** Checks the exit status, and returns all output. */
  shoal(line: string, status?: number): Promise<string>;
  deploy(release: string, options: string, status?: number): Promise<string>;
}

function projectIn(t: ExecutionContext, cluster: E2eCluster): Project {
  const directory = join(cluster.folder, 'daily');
  mkdirSync(directory);
  writeFileSync(join(directory, 'compose.yaml'), COMPOSE);
  const shoal = async (line: string, status = 0, env = {}): Promise<string> => {
    const { code, out, err } = await cluster.tryShoal('m1', line.split(' '), env, directory);
    t.is(code, status, `${line}: ${err}${out}`);
    return (err + out).trim();
  };
  const deploy: Project['deploy'] = (RELEASE, options, status) => {
    const stages = ['web', 'worker'].map((name) => `FROM web:1 AS ${name}\nENV BUILT=${name}${RELEASE}\n`);
    writeFileSync(join(directory, 'Dockerfile'), stages.join(''));
    return shoal(`deploy --observe 0s ${options}`, status, { RELEASE });
  };
  return { directory, shoal, deploy };
}

releaseTest("in a project's directory: deploy --only, stack ps, exec and rollback", async (t) => {
  await withSharedNode(t, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    const project = projectIn(t, cluster);
    const { shoal, deploy } = project;
    const worker = (): Promise<string> =>
      cluster.docker('m1', 'service', 'ps', '-q', 'daily_worker', 'daily_migrate');
    if (IS_RELEASE)
      t.regex(await deploy('1', '--only web', 1), /migrate is not deployed: add --only migrate/);
    await deploy('1', '-y');
    const before = await worker();
    t.regex(await deploy('2', '--only web', 1), /migrate has changed .* add --only migrate/);
    const partial = await deploy('2', '--only web --no-deps');
    t.regex(partial, /left as they are \(--only\): migrate, worker/);
    t.notRegex(partial, /worker.*built/);
    t.is(await shoal('exec --index 2 web grep -e page /page'), 'page 2');
    t.regex(await shoal('stack ps'), /\nmigrate.* complete .*\nweb\.1 +\w+ +m1 +running/);
    await shoal('rollback -y');
    t.is(await shoal('exec -T web -- cat /page'), 'page 1');
    t.is(await worker(), before);
    if (!IS_RELEASE) return;
    await checkArguments(t, project);
    await checkTasks(t, project, cluster);
    await checkStopped(t, project);
  });
});

async function checkArguments(t: ExecutionContext, { shoal, deploy }: Project): Promise<void> {
  t.regex(await deploy('1', '--only web'), /daily \(only web\) is up to date/);
  t.regex(await deploy('1', '--only wbe', 1), /expected one of migrate, web, worker/);
  t.regex(await deploy('1', '--only web --replace', 1), /cannot be used with/);
  t.regex(await deploy('3', '--only web,migrate'), /job daily_migrate: run/);
  t.is(await shoal('exec --no-TTY worker cat /page'), 'page 1');
  t.regex(await shoal('rollback web', 1), /shoal service rollback daily_web/);
  t.regex(await shoal('rollback 2 --dry-run'), /Rollback of daily to deployment 2 on cluster/);
  t.regex(await shoal('stack wait 2'), /Deployment 2 of daily succeeded/);
  t.is(await shoal('stack history -q'), '4\n3\n2\n1');
  t.regex(await shoal('stack status -f missing.yaml', 1), /missing\.yaml: there is no such file/);
  t.regex(await shoal('logs -p daily'), /daily_worker/);
}

async function checkTasks(
  t: ExecutionContext,
  { shoal, directory }: Project,
  cluster: E2eCluster,
): Promise<void> {
  await cluster.docker('m1', 'service', 'create', '-d', '--name', 'web', 'web:1');
  t.regex(await shoal('exec web env'), /BUILT=web3/);
  t.regex(await shoal('exec -p other web env', 125), /other_web/);
  const capabilities = 'web grep CapEff /proc/self/status';
  t.not(await shoal(`exec --privileged ${capabilities}`), await shoal(`exec ${capabilities}`));
  await shoal('cp --index 2 web:/page page');
  t.is(readFileSync(join(directory, 'page'), 'utf8'), 'page 3');
  const server = await shoal('exec worker pidof httpd');
  await shoal(`exec -d worker kill -9 ${server}`);
  await waitFor('the crash is listed', async () =>
    /worker\.1 .* failed .*\n {4}.*137/.test(await shoal('stack ps')),
  );
  t.true((await shoal('stack ps -a')).split('\n').every(({ length }) => length <= 80));
  t.like(JSON.parse(await shoal('stack ps --json'))[0], { ServiceName: 'daily_migrate', NodeName: 'm1' });
}

async function checkStopped(t: ExecutionContext, { shoal, deploy, directory }: Project): Promise<void> {
  await shoal('stop -y worker');
  await deploy('4', '--only web,migrate');
  t.regex(await shoal('stack ps'), /\nworker +stopped$/m);
  writeFileSync(join(directory, 'compose.override.yaml'), 'services: {web: {depends_on: [worker]}}');
  t.regex(await deploy('4', '--only web'), /succeeded/);
  t.regex(await deploy('4', '-y'), /Stopped until "shoal start": daily_worker/);
}
