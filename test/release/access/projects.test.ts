import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { busyboxContext } from '../../support/busybox-image.ts';
import { enableAccess, type Laptop } from '../../support/e2e/access.ts';
import { withSharedNode } from '../../support/e2e/shared-cluster.ts';

const IMAGE = 'shoal.internal/web:1';
const STACK = `services:
  web:
    image: ${IMAGE}
    command: [sleep, '600']
    stop_signal: SIGKILL
    secrets: [key]
    volumes: ['data:/data']
secrets:
  key:
    file: key
volumes:
  data:
`;
const SLEEPER = ['--stop-signal', 'SIGKILL', IMAGE, 'sleep', '600'];

test.serial(
  'a deployer deploys one stack with the real clients, and finds nothing of other projects',
  async (t) => {
    await withSharedNode(t, async (cluster) => {
      using access = await enableAccess(cluster);
      const admin = await access.user('root', 'administrator');
      await admin.docker(['build', '-t', IMAGE, busyboxContext(join(cluster.folder, 'image'))]);
      await admin.docker(['service', 'create', '-d', '--name', 'hidden', '--replicas', '0', ...SLEEPER]);
      await admin.shoal([
        'project',
        'create',
        'shop',
        '--stack',
        'shop',
        '--allow',
        'managers',
        '--replicas',
        '3',
      ]);
      const ci = await access.user('ci', { shop: 'deployer' });
      const cwd = join(cluster.folder, 'shop');
      mkdirSync(cwd);
      writeFileSync(join(cwd, 'compose.yaml'), STACK);
      writeFileSync(join(cwd, 'key'), 'one');

      await ci.docker(['stack', 'deploy', '-c', 'compose.yaml', 'shop'], { cwd });
      writeFileSync(join(cwd, 'key'), 'two');
      await ci.shoal(['deploy'], { cwd });
      await ci.docker(['service', 'create', '-d', '--name', 'extra', '--replicas', '0', ...SLEEPER]);
      t.is(
        await ci.docker(['service', 'ls', '--format', '{{.Name}} {{.Replicas}}']),
        'extra 0/0\nshop_web 1/1',
      );
      t.regex(await ci.shoal(['project', 'ls']), /^NAME .*\nshop +shop +2 +1\/3 +0 +0$/);
      await tryOthers(t, ci, cwd);

      await ci.docker(['stack', 'rm', 'shop']);
      t.regex((await admin.tryShoal(['project', 'rm', 'shop'])).err, /still has .*service extra/);
      await admin.shoal(['project', 'update', 'shop', '--service', 'hidden']);
      t.regex(await ci.shoal(['project', 'inspect', 'shop']), /"hidden"/);
    });
  },
);

async function tryOthers(t: ExecutionContext, ci: Laptop, cwd: string): Promise<void> {
  const refusalOf = async (...args: string[]): Promise<string> => (await ci.tryDocker(args, { cwd })).err;
  t.regex(
    await refusalOf('stack', 'deploy', '-c', 'compose.yaml', 'blog'),
    /only the stacks that it was given/,
  );
  t.regex(await refusalOf('service', 'rm', 'hidden'), /service hidden not found/);
  t.regex(await refusalOf('service', 'scale', '-d', 'extra=3'), /its quota is 3 replicas/);
  t.regex((await ci.tryShoal(['project', 'update', 'shop', '--replicas', '9'])).err, /administ/);
}
