import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { type Access, answerOf, enableAccess, type LoggedIn } from '#test/support/e2e/access.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { releaseTest } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* The row "images" of the ways from "may deploy" to root, with the real clients on the HTTPS port. */

/** `web` is built on the image of `base`, which it names as any Compose project does. */
const COMPOSE = `
services:
  base:
    build: .
    deploy: { replicas: 0 }
  web:
    build:
      dockerfile_inline: |
        FROM shop-base
        RUN echo built > /text && cat /proc/self/mountinfo > /mounts
    command: [sleep, '600']
    stop_signal: SIGKILL
    deploy:
      placement: { constraints: [node.role==worker] }
`;

const BUILT = /^shoal\.internal\/shop\/shop-web:latest@(sha256:\w+)$/;

releaseTest(
  "a deployer builds and deploys the project's images, which no other project can use or replace",
  async (t) => {
    await withSharedPair(t, async (cluster) => {
      using access = await enableAccess(cluster);
      for (const name of ['shop', 'blog'])
        await cluster.shoal('m1', ['project', 'create', name, '--stack', name]);
      const ann = await access.user('ann', { shop: 'deployer' });
      const bob = await access.user('bob', { blog: 'deployer' });
      const cwd = busyboxContext(join(cluster.folder, 'shop'));
      writeFileSync(join(cwd, 'compose.yaml'), COMPOSE);

      const deployed = await ann.shoal(['deploy', '--observe=1s'], { cwd });
      t.regex(deployed, /Building shop on w1: it is the only worker.*Deployment 1 of shop succeeded/s);
      const format = '--format={{.Spec.TaskTemplate.ContainerSpec.Image}}';
      const image = await ann.docker(['service', 'inspect', format, 'shop_web']);
      t.regex(image, BUILT);
      const [container = ''] = await cluster.lines('w1', 'ps', '-q');
      t.is(await cluster.docker('w1', 'exec', container, 'cat', '/text'), 'built');
      t.is(nodesIn(cluster, await cluster.docker('w1', 'exec', container, 'cat', '/mounts')), 'w1');
      t.regex(await ann.shoal(['deploy'], { cwd }), /shop is up to date/);
      const named = 'services: { tool: { build: ., image: shoal.internal/shop/tool } }';
      await ann.docker(['compose', '--file=-', 'build'], { cwd, input: named });

      const refused = async (message: RegExp, ...args: readonly string[]): Promise<void> => {
        const { code, err } = await bob.tryDocker(args, { cwd });
        t.not(code, 0);
        t.regex(err, message);
      };
      const id = await cluster.docker('m1', 'image', 'inspect', '--format={{.Id}}', image);
      const create = ['service', 'create', '--detach', '--name=copy'];
      await refused(/belong to another project/, ...create, image);
      await refused(/does not have this digest/, ...create, image.replace('/shop/', '/blog/'));
      await refused(/not an id/, ...create, id);
      await refused(/may not build the image/, 'build', '--tag=shoal.internal/shop/shop-web', '.');
      await refused(/network\.host/, 'build', '--network=host', '--tag=shoal.internal/blog/web', '.');
      await refused(/needs the right "engine"/, 'tag', image, 'shoal.internal/blog/web');

      const mount = { Type: 'image', Source: image, Target: '/files' };
      const body = { TaskTemplate: { ContainerSpec: { Image: 'shoal.internal/blog/web', Mounts: [mount] } } };
      for (const [method, path, opts] of [
        ['POST', '/services/create', { body }],
        ['GET', `/distribution/${image}/json`, {}],
      ] as const)
        t.regex((await answerOf(bob.client(), method, path, opts)).text, /belong to another project/);
      for (const path of ['/images/load', '/commit', '/images/create', '/build/prune'])
        t.is((await answerOf(bob.client(), 'POST', path)).status, 403);
      t.deepEqual(await cluster.lines('m1', 'service', 'ls', '--format={{.Name}}'), [
        'shop_base',
        'shop_web',
      ]);

      await checkRevocation(t, access, ann, join(cluster.folder, 'endless'));
    });
  },
);

/** Returns the nodes whose files a build step had mounted, such as its /etc/hosts. */
function nodesIn(cluster: E2eCluster, mountinfo: string): string {
  const nodes = cluster.nodes.filter(({ name }) => mountinfo.includes(`/${name}/`));
  return nodes.map(({ name }) => name).join();
}

releaseTest("a member's build steps run on a worker, and on a manager only with the exception", async (t) => {
  await withSharedPair(t, async (cluster) => {
    using access = await enableAccess(cluster);
    await cluster.shoal('m1', ['project', 'create', 'shop', '--stack', 'shop']);
    const ann = await access.user('ann', { shop: 'deployer' });
    const cwd = busyboxContext(join(cluster.folder, 'placed'), 'RUN cat /proc/self/mountinfo > /mounts\n');
    const image = 'shoal.internal/shop/placed';
    const build = ['build', '--no-cache', `--tag=${image}`, cwd];
    const builder = async (): Promise<string> =>
      nodesIn(
        cluster,
        await cluster.docker('m1', 'run', '--rm', '--pull=never', '--network=none', image, 'cat', '/mounts'),
      );
    await ann.docker(build);
    t.is(await builder(), 'w1');
    await waitFor('the manager has recorded the build', async () =>
      /ann .*build .*shop\/placed/.test(await cluster.shoal('m1', ['audit'])),
    );
    const classic = await ann.tryDocker(build, { env: { DOCKER_BUILDKIT: '0' } });
    t.regex(classic.err, /may not use the classic builder/);

    await cluster.kill('w1');
    t.regex((await ann.tryDocker(build)).err, /no worker can build: w1 cannot be reached/);
    writeFileSync(
      join(cwd, 'compose.yaml'),
      'name: shop\nservices: { web: { build: ., deploy: { replicas: 0 } } }',
    );
    const { out, err } = await ann.tryShoal(['deploy'], { cwd });
    t.regex(out + err, /no worker can build: w1 cannot be reached/);
    t.is(await builder(), 'w1', 'the manager has the image without the worker');

    await cluster.shoal('m1', ['project', 'update', 'shop', '--allow', 'managers']);
    await ann.docker(build);
    t.is(await builder(), 'm1');
    await cluster.start('w1');
    await waitFor('w1 is ready', () => cluster.allReady('m1'));

    await cluster.shoal('m1', ['user', 'rm', '--yes', 'ann']);
    await cluster.shoal('m1', ['project', 'rm', 'shop']);
    for (const node of ['m1', 'w1']) t.notRegex(await cluster.docker(node, 'images'), /shop\/placed/, node);
  });
});

async function checkRevocation(
  t: ExecutionContext,
  access: Access,
  user: LoggedIn,
  folder: string,
): Promise<void> {
  busyboxContext(folder, 'RUN echo waits | tr a-z A-Z && sleep 600\n');
  const build = user.startDocker(['build', '--progress=plain', folder]);
  t.teardown(() => void build.kill());
  let output = '';
  build.stderr?.on('data', (chunk: Buffer) => {
    output += chunk.toString();
  });
  await waitFor('the step runs', () => output.includes('WAITS'));
  await access.revoke(user.credential);
  await waitFor('the build of the revoked credential ends', () => build.exitCode !== null);
  t.not(build.exitCode, 0);
}
