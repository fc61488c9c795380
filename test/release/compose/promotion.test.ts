import { execFileSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import type { DeploymentView } from '#proto/api/stacks.ts';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { answerOf, enableAccess, Laptop } from '#test/support/e2e/access.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { inNode, push, REGISTRY, setPassword, startRegistries } from '#test/support/e2e/node-registries.ts';
import { trackAll } from '#test/support/git.ts';
import { waitFor } from '#test/support/wait-for.ts';

const SLEEP = { command: ['/bin/busybox', 'sleep', '600'], stop_signal: 'KILL', restart: 'always' };
const QUICK = { update_config: { monitor: '1s' } };

/** Commits a project whose image has the file /version, and returns the commit. */
function commitProject(folder: string, version: string, services: object): string {
  if (version === '1') busyboxContext(folder);
  const dockerfile = 'FROM scratch\nCOPY busybox /bin/busybox\nCOPY version /\n';
  writeFileSync(join(folder, 'Dockerfile'), dockerfile);
  writeFileSync(join(folder, 'version'), version);
  writeFileSync(join(folder, 'compose.yaml'), JSON.stringify({ name: 'shop', services }));
  trackAll(folder);
  const git = (...args: string[]): string => execFileSync('git', args, { cwd: folder }).toString().trim();
  git('-c', 'user.name=test', '-c', 'user.email=test@example.com', 'commit', '-qm', version);
  return git('rev-parse', 'HEAD');
}

async function logIn(laptop: Laptop, context: string, cluster: E2eCluster, node: string): Promise<void> {
  using access = await enableAccess(cluster);
  const env = { SHOAL_TOKEN: await access.token('laptop', 'administrator') };
  await laptop.shoal(['login', access.address(node), '--context', context], { env });
}

/** Returns the digests of the images of all tasks that should run, or have completed, by the short name of the service. */
async function digestsOf(cluster: E2eCluster, stack: string): Promise<Record<string, string | undefined>> {
  const release = await cluster.get<{ Services: { Name: string; Image: string }[] }>(
    'm1',
    `/shoal/stacks/${stack}/release`,
  );
  return Object.fromEntries(
    release.Services.map(({ Name, Image }) => [Name.slice(stack.length + 1), Image.split('@')[1]]),
  );
}

/** Waits for the only container of a service on a node, and returns the id of its image with its /version. */
async function runningOn(cluster: E2eCluster, node: string, service: string): Promise<string[]> {
  return await waitFor(`${service} runs on ${node}`, async () => {
    const [id, other] = await cluster.lines(
      node,
      'ps',
      '-q',
      '-f',
      `label=com.docker.swarm.service.name=${service}`,
    );
    if (id === undefined || other !== undefined) return undefined;
    const version = await cluster.docker(node, 'cp', `${id}:/version`, '-');
    return [await cluster.docker(node, 'inspect', '--format={{.Image}}', id), version.slice(512, 513)];
  });
}

function historyOf(cluster: E2eCluster, stack: string): Promise<DeploymentView[]> {
  return cluster.get('m1', `/shoal/stacks/${stack}/deployments`);
}

const PROMOTE = ['deploy', '--observe=0s', '--images-from', 'staging/shop'];
const PLAN = ['stack', 'plan', '--exit-code', '--images-from', 'staging/shop', '--context', 'production'];
const DEPLOY = { ...QUICK, placement: { constraints: ['node.labels.off != true'] } };
const SERVICES = {
  web: {
    ...SLEEP,
    build: { context: '.', platforms: ['linux/amd64', 'linux/arm64'] },
    depends_on: { migrate: { condition: 'service_completed_successfully' } },
    deploy: DEPLOY,
  },
  migrate: { image: 'shop-web', command: ['/bin/busybox', 'true'], deploy: { mode: 'replicated-job' } },
  db: { ...SLEEP, image: `${REGISTRY}/app:1`, command: ['/busybox', 'sleep', '600'], deploy: DEPLOY },
};

async function moveToWorker(production: E2eCluster): Promise<void> {
  for (const node of ['m1', 'm2']) await production.docker(node, 'image', 'prune', '-af');
  await production.docker('m1', 'node', 'update', '--label-rm=off', 'w1');
  for (const node of ['m1', 'm2'])
    await production.docker('m1', 'node', 'update', '--label-add=off=true', node);
}

async function platformsOfWeb(cluster: E2eCluster): Promise<string[]> {
  const path = `/distribution/shop-web@${(await digestsOf(cluster, 'shop'))['web']}/json`;
  const { Platforms } = await cluster.get<{ Platforms: { architecture: string }[] }>('m1', path);
  return Platforms.map(({ architecture }) => architecture);
}

test.serial('promotion: a second cluster runs the same digests, also after the first one is gone', (t) =>
  withCluster(t, { managers: 2, workers: 1 }, async (production) => {
    using laptop = new Laptop(production.name);
    const cwd = join(production.folder, 'checkout');
    const shoal = (context: string, ...args: string[]): Promise<string> =>
      laptop.shoal([...args, '--context', context], { cwd });
    await logIn(laptop, 'production', production, 'm2');
    await production.docker('m1', 'node', 'update', '--label-add=off=true', 'w1');
    const releases: { digests: object; web: string[]; db: string[] }[] = [];
    await withCluster(t, { managers: 1, workers: 0 }, async (staging) => {
      await logIn(laptop, 'staging', staging, 'm1');
      // Only the nodes of staging reach the registry.
      setPassword(staging, 'first');
      await using _ = await startRegistries(staging, [inNode(staging, 'm1')]);
      await laptop.docker(['--context=staging', 'login', '-u', 'ci', '-p', 'first', REGISTRY]);
      for (const version of ['1', '2']) {
        await push(staging, '1', version);
        const commit = commitProject(cwd, version, SERVICES);
        await shoal('staging', 'deploy', '--observe=0s');
        // Neither the checkout nor the tag may decide what production gets.
        writeFileSync(join(cwd, 'version'), 'x');
        await push(staging, '1', 'x');
        t.is((await laptop.tryShoal(PLAN, { cwd })).code, 2);
        const out = await shoal('production', ...PROMOTE);
        t.notRegex(out, /Building/);
        t.regex(out, /app:1@\S+ is copied from staging\/shop, because it cannot be pulled/);
        const digests = await digestsOf(staging, 'shop');
        t.deepEqual(await digestsOf(production, 'shop'), digests);
        t.like((await historyOf(production, 'shop')).at(-1), {
          GitCommit: commit,
          ImagesFrom: 'staging/shop',
        });
        const [web, db] = [
          await runningOn(staging, 'm1', 'shop_web'),
          await runningOn(staging, 'm1', 'shop_db'),
        ];
        t.deepEqual([web[1], db[1]], [version, version]);
        releases.push({ digests, web, db });
      }
      t.is((await laptop.tryShoal(PLAN, { cwd })).code, 0);
      t.regex(await shoal('production', ...PROMOTE), /^shop is up to date/);
      await push(staging, '2');
      await shoal('staging', 'service', 'update', '-d', `--image=${REGISTRY}/app:2`, 'shop_db');
      const refused = await laptop.tryShoal([...PROMOTE, '--context', 'production'], { cwd });
      t.regex(refused.err, /shop_db of staging\/shop has an (unfinished update|image that was set by hand)/);
      t.regex(await shoal('production', ...PROMOTE, '--only', 'web'), /is up to date/);
    });
    await moveToWorker(production);
    const onWorker = async (): Promise<object> => ({
      digests: await digestsOf(production, 'shop'),
      web: await runningOn(production, 'w1', 'shop_web'),
      db: await runningOn(production, 'w1', 'shop_db'),
    });
    t.deepEqual(await onWorker(), releases[1]);
    await shoal('production', 'rollback', '--yes');
    t.deepEqual(await onWorker(), releases[0]);
    const [first, , rollback] = await historyOf(production, 'shop');
    t.like(rollback, { GitCommit: first?.GitCommit, Restores: 1 });
    t.deepEqual(await platformsOfWeb(production), ['amd64', 'arm64']);
  }),
);

test.serial('promotion: between projects it needs the role deployer in both', (t) =>
  withCluster(t, { managers: 1, workers: 0 }, async (cluster) => {
    using access = await enableAccess(cluster);
    for (const name of ['staging', 'live'])
      await cluster.shoal('m1', ['project', 'create', name, '--stack', name, '--allow', 'managers']);
    const ann = await access.user('ann', { staging: 'deployer', live: 'deployer' });
    const bob = await access.user('bob', { staging: 'log-viewer', live: 'deployer' });
    const cwd = join(cluster.folder, 'checkout');
    mkdirSync(cwd);
    const commit = commitProject(cwd, '1', { web: { ...SLEEP, build: '.', deploy: QUICK } });
    await ann.shoal(['deploy', 'staging', '--observe=0s'], { cwd });
    const { web: digest = '' } = await digestsOf(cluster, 'staging');
    const promote = ['deploy', 'live', '--observe=0s', '--images-from', 'staging'];
    t.regex(
      (await bob.tryShoal(promote, { cwd })).err,
      /needs the right "deploy", which bob lacks in project staging/,
    );
    const query = { image: digest, blob: digest };
    const copy = { query: { t: 'shoal.internal/live/web' }, body: { Digest: digest, Blobs: [] } };
    t.is((await answerOf(bob.client(), 'POST', '/shoal/stacks/staging/export', { query })).status, 403);
    t.deepEqual(await bob.client().call('POST', '/shoal/uploads/copy', copy), { Missing: [digest] });

    t.regex(await ann.shoal(promote, { cwd }), /web +copied +\S+ +sent 0B/);
    t.deepEqual(await runningOn(cluster, 'm1', 'live_web'), await runningOn(cluster, 'm1', 'staging_web'));
    t.like((await historyOf(cluster, 'live')).at(-1), { GitCommit: commit, Authors: ['ann'] });
    const other = { query: { image: digest, blob: `sha256:${'0'.repeat(64)}` } };
    t.is((await answerOf(ann.client(), 'POST', '/shoal/stacks/live/export', other)).status, 404);

    await cluster.shoal('m1', ['stack', 'rm', '-y', 'staging']);
    await cluster.docker('m1', 'image', 'prune', '-af');
    await bob.shoal(['scale', 'live_web=2'], { cwd: cluster.folder });
    t.is((await cluster.lines('m1', 'ps', '-q', '-f', 'name=live_web')).length, 2);
  }),
);
