import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { withSharedNode } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { waitFor } from '#test/support/wait-for.ts';

function composeFile(repository: string, word: string): string {
  return `
services:
  db:
    image: web:1
    volumes: [data:/data]
    secrets: [key]
    deploy: {update_config: {monitor: 1ms}}
secrets: {key: {file: key}}
volumes:
  data:
    labels:
      shoal.backup.repository: ${repository}
      shoal.backup.password-secret: restic
      shoal.backup.command: echo ${word} > /data/dump
`;
}

test.serial(
  'second deployment: keeps a rotated secret, and applies a backup label to the running task',
  async (t) => {
    await withSharedNode(t, async (cluster) => {
      await buildWebImage(cluster, 'm1', '1');
      const [folder, repository] = [join(cluster.folder, 'second'), join(cluster.folder, 'second-backups')];
      for (const path of [folder, repository]) mkdirSync(path);
      const shoal = (...args: string[]): Promise<string> => cluster.shoal('m1', args);
      const deploy = (word: string, ...more: string[]): Promise<string> => {
        writeFileSync(join(folder, 'compose.yaml'), composeFile(repository, word));
        return shoal('deploy', '-f', join(folder, 'compose.yaml'), '--observe', '0s', ...more);
      };
      const read = async (path: string): Promise<string> =>
        (await shoal('service', 'exec', 'second_db', '--', 'cat', path)).trim();
      writeFileSync(join(folder, 'key'), 'leaked');
      await cluster.shoal('m1', ['secret', 'create', 'restic', '-'], 'opensesame');
      await deploy('one');
      await cluster.shoal('m1', ['secret', 'rotate', 'second_key', '-'], 'fresh');
      const taskIds = (): Promise<string> => cluster.docker('m1', 'service', 'ps', '-q', 'second_db');
      const before = await taskIds();

      t.regex(await deploy('two'), /\+ volumes\.data\.labels\.shoal\.backup\.command: echo two/);
      await shoal('volume', 'backup', 'second_data');
      t.deepEqual(
        [await taskIds(), await read('/data/dump'), await read('/run/secrets/key')],
        [before, 'two', 'fresh'],
      );

      writeFileSync(join(folder, 'key'), 'changed');
      await t.throwsAsync(deploy('two'), { message: /--accept rotated-value:key/ });
      t.regex(await deploy('two', '--accept=rotated-value:key'), /its only task stops first/);
      t.is(await read('/run/secrets/key'), 'changed');
    });
  },
);

test.serial('rollback: lets a migration script finish, and does not run the earlier one again', async (t) => {
  await withSharedNode(t, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    const file = join(cluster.folder, 'script.yaml');
    const shoal = (...args: string[]): Promise<string> => cluster.shoal('m1', args);
    const inDatabase = (script: string) => shoal('service', 'exec', 'script_db', '--', 'sh', '-c', script);
    const deploy = (command: string): Promise<string> => {
      const shared = { image: 'web:1', volumes: ['data:/data'] };
      const services = {
        db: { ...shared, restart: 'always' },
        migrate: { ...shared, restart: 'no', depends_on: ['db'], command: ['sh', '-c', command] },
      };
      writeFileSync(file, JSON.stringify({ services, volumes: { data: {} } }));
      return shoal('deploy', '-f', file, '--observe', '0s', 'script');
    };
    await deploy('echo one >> /data/runs');
    await waitFor('the first migration has ended', async () =>
      (await cluster.docker('m1', 'service', 'ps', 'script_migrate')).includes('Complete'),
    );
    await deploy('until [ -e /data/go ]; do sleep 0.1; done; echo two >> /data/runs');

    t.regex(await shoal('stack', 'rollback', '--detach', 'script'), /script_migrate may be migrating data/);
    await inDatabase('touch /data/go');
    await shoal('stack', 'wait', 'script');
    const tasks = await cluster.docker('m1', 'service', 'ps', '-q', 'script_migrate');
    t.deepEqual(
      [(await inDatabase('cat /data/runs')).trim(), tasks.trim().split('\n').length],
      ['one\ntwo', 2],
    );
  });
});
