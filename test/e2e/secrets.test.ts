import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { createWeb, runningContainers } from '#test/support/e2e/e2e-tasks.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { IS_RELEASE } from '#test/support/suite.ts';

/** Planted values: none may be found outside of the container that uses it. */
const PASSWORD = 'planted-password-5d1f';
const KEY = 'planted-key-93ab';

test.serial(
  'secrets and configs: tasks get them as files, and secrets are found nowhere on the nodes',
  async (t) => {
    await withSharedPair(t, async (cluster) => {
      await buildWebImage(cluster, 'm1', '1');
      await createFiles(cluster);
      await createWeb(cluster, 1, [
        ...['--constraint', 'node.hostname==m1', '--env', 'MODE=fast'],
        ...['--secret', 'password', '--secret', 'source=key,target=/etc/key,uid=1000,gid=50,mode=0400'],
        ...['--config', 'source=site,target=/etc/site.conf'],
      ]);
      await seesFiles(t, cluster);
      if (IS_RELEASE) await survivesRestart(t, cluster);
      await isNowhereElse(t, cluster);
      await isKeptWhileInUse(t, cluster);
      await isRotated(t, cluster);
    });
  },
);

/** Writes a file for `docker secret create` and returns its path. */
function fileWith(cluster: E2eCluster, name: string, text: string): string {
  const path = join(cluster.folder, name);
  writeFileSync(path, text);
  return path;
}

async function createFiles(cluster: E2eCluster): Promise<void> {
  const template = '{{.Service.Name}}.{{.Task.Slot}} {{env "MODE"}} {{secret "password"}}';
  await cluster.docker('m1', 'secret', 'create', 'password', fileWith(cluster, 'password', PASSWORD));
  await cluster.docker('m1', 'secret', 'create', 'key', fileWith(cluster, 'key', KEY));
  const file = fileWith(cluster, 'site', template);
  await cluster.docker('m1', 'config', 'create', '--template-driver', 'golang', 'site', file);
}

async function say(cluster: E2eCluster, line: string): Promise<string> {
  const [id = ''] = await cluster.lines('m1', 'ps', '-q', '--filter', 'name=web');
  return cluster.docker('m1', 'exec', id, 'sh', '-c', line);
}

async function seesFiles(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  t.is(await say(cluster, 'cat /run/secrets/password'), PASSWORD);
  t.is(await say(cluster, 'cat /etc/site.conf'), `web.1 fast ${PASSWORD}`);
  t.is(await say(cluster, 'stat -c "%u %g %a" /etc/key /run/secrets/password'), '1000 50 400\n0 0 444');
  t.is(await say(cluster, 'echo x > /run/secrets/password || echo refused'), 'refused');
}

async function survivesRestart(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const before = await runningContainers(cluster, 'm1');
  await cluster.kill('m1');
  await cluster.start('m1');
  t.deepEqual(await runningContainers(cluster, 'm1'), before);
  t.is(await say(cluster, 'cat /etc/key'), KEY);
}

async function isNowhereElse(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const [id = ''] = await cluster.lines('m1', 'ps', '-q');
  const [backup, passphrase] = [join(cluster.folder, 'backup'), join(cluster.folder, 'passphrase')];
  writeFileSync(passphrase, 'correct horse');
  await cluster.shoal('m1', ['swarm', 'backup', '--passphrase-file', passphrase, backup]);
  const shown = [
    readFileSync(backup, 'latin1'),
    await cluster.docker('m1', 'secret', 'inspect', 'password', 'key'),
    await cluster.docker('m1', 'service', 'inspect', 'web'),
    await cluster.docker('m1', 'inspect', id),
  ].join('\n');
  for (const value of [PASSWORD, KEY]) {
    t.false(holds(Buffer.from(shown), value));
    for (const { dataRoot, logFile } of cluster.nodes)
      t.deepEqual(
        [logFile, ...filesIn(dataRoot)].filter((path) => holds(readFileSync(path), value)),
        [],
      );
  }
}

function holds(bytes: Buffer, value: string): boolean {
  return bytes.includes(value) || bytes.includes(Buffer.from(value).toString('base64').slice(0, -4));
}

/** Regular files on the node's disk. */
function filesIn(folder: string): string[] {
  return readdirSync(folder, { withFileTypes: true, recursive: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
}

async function isKeptWhileInUse(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const { err } = await cluster.try('m1', 'secret', 'rm', 'password');
  t.regex(err, /secret 'password' is in use by the following service: web/);
}

async function isRotated(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  t.regex(
    await cluster.shoal('m1', ['secret', 'rotate', 'password', '-'], 'second'),
    /Service converged: \w+/,
  );
  t.is(await say(cluster, 'cat /run/secrets/password'), 'second');
  await t.throwsAsync(cluster.docker('m1', 'service', 'rollback', '-q', 'web'), { message: /was rotated/ });
  await cluster.docker('m1', 'service', 'rm', 'web');
  await cluster.docker('m1', 'secret', 'rm', 'password', 'password.1', 'key');
  await cluster.docker('m1', 'config', 'rm', 'site');
}
