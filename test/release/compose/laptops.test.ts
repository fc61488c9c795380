import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { cloneAs, commitAll, LAPTOPS } from '#test/support/systems/clones.ts';
import { AS_MAC } from '#test/support/systems/system.ts';
import { checkout } from '../../unit/deploy/cli/compose/checkout.ts';

/* One project, deployed from the checkouts of different machines. */

const IDLE = 'init: true, command: sleep 999, stop_grace_period: 1s, deploy: {update_config: {monitor: 1ms}}';
const FILES = {
  'compose.yaml': `services:
  app: {build: ., ${IDLE}, env_file: env, secrets: [word], volumes: ["./conf:/conf:ro", "./site:/site:ro", "./up:/up"]}
secrets: {word: {file: word}}
`,
  Dockerfile: 'FROM web:1\nCOPY . /app\nUSER 1000\n',
  env: 'A=env\n',
  word: 'secret\n',
  'conf/é': 'config\n',
  'site/é': 'image\n',
  'site/large': 'line\n'.repeat(300_000),
  'up/é': 'volume\n',
  'bin/run':
    '#!/bin/sh\necho $A; cat /run/secrets/word /conf/é /site/é /up/é /app/up/é; wc -c </site/large\n',
};
const MAC = { NODE_OPTIONS: AS_MAC };

async function open(t: ExecutionContext, cluster: E2eCluster, stack: string) {
  t.timeout(10 * 60_000);
  await buildWebImage(cluster, 'm1', '1');
  const origin = checkout(t, FILES);
  chmodSync(join(origin, 'bin/run'), 0o755);
  commitAll(origin);
  return {
    clone: (laptop: keyof typeof LAPTOPS): string => cloneAs(laptop, origin, checkout(t)),
    async deploy(folder: string, env = {}): Promise<string> {
      const { code, out, err } = await cluster.tryShoal(
        'm1',
        ['deploy', '--observe', '0s', stack],
        env,
        folder,
      );
      t.is(code, 0, out + err);
      return out + err;
    },
    async run(script: string): Promise<string> {
      const args = ['service', 'exec', `${stack}_app`, '--', 'sh', '-ec', `exec 2>&1; ${script}`];
      return (await cluster.tryShoal('m1', args)).out.trim();
    },
  };
}

test.serial('laptops: tasks get the files of Linux from Windows, and no other checkout replaces them', (t) =>
  withSharedPair(t, async (cluster) => {
    const { clone, deploy, run } = await open(t, cluster, 'turns');
    await deploy(clone('a drive of Windows'));
    t.is(await run('/app/bin/run'), 'env\nsecret\nconfig\nimage\nvolume\nvolume\n1500000');
    for (const laptop of Object.keys(LAPTOPS) as (keyof typeof LAPTOPS)[])
      t.regex(await deploy(clone(laptop), laptop === 'the Finder' ? MAC : {}), /is up to date/, laptop);
  }),
);

test.serial('laptops: a secret that was deployed with CRLF stays so while it is unchanged', (t) =>
  withSharedPair(t, async (cluster) => {
    const { clone, deploy, run } = await open(t, cluster, 'stored');
    const [folder, aside] = [clone('a drive of Windows'), join(checkout(t), 'git')];
    writeFileSync(join(folder, '.dockerignore'), '.git');
    renameSync(join(folder, '.git'), aside);
    await deploy(folder);
    renameSync(aside, join(folder, '.git'));
    writeFileSync(join(folder, 'conf/é'), 'new\r\n');
    await deploy(folder);
    t.is(await run('cat /conf/é /run/secrets/word; echo .'), 'new\nsecret\r\n.');
  }),
);

test.serial("laptops: the image's user writes to the folder of a Mac, also to what CI adds", (t) =>
  withSharedPair(t, async (cluster) => {
    const { clone, deploy, run } = await open(t, cluster, 'owners');
    const [mac, ci] = [clone('umask 077'), clone('CI')];
    execFileSync('chown', ['-R', '501:20', mac]);
    // With this variable, Git lets root read the checkout of that user.
    await deploy(mac, { ...MAC, SUDO_UID: '501' });
    t.is(
      await run('touch /up/new; echo more >>/up/é; /app/bin/run | xargs'),
      'env secret config image volume more volume 1500000',
    );
    const added = join(ci, 'up/sub/file');
    mkdirSync(dirname(added));
    writeFileSync(added, '');
    await deploy(ci);
    t.is(await run('stat -c %u /up/new /up/sub /up/sub/file | xargs'), '1000 1000 1000');
  }),
);

test.serial('laptops: a deployment warns of a new folder whose chosen owner keeps the task out', (t) =>
  withSharedPair(t, async (cluster) => {
    const { clone, deploy } = await open(t, cluster, 'closed');
    const folder = clone('CI');
    execFileSync('chown', ['-R', '999', join(folder, 'up')]);
    t.regex(await deploy(folder), /\.\/up belongs to user 999, so the task's user 1000 cannot write/);
  }),
);
