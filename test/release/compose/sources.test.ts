import { cpSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { busyboxContext } from '#test/support/busybox-image.ts';
import { enableAccess } from '#test/support/e2e/access.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { waitFor } from '#test/support/wait-for.ts';

const BASE = 'shoal.internal/base';
const COMPOSE = `
services:
  db:
    build: .
    command: [sleep, '600']
    stop_signal: SIGKILL
    deploy:
      update_config: { monitor: 1s }
      placement: { constraints: [node.role==worker] }
  migrate:
    build: .
    command: ['true']
    deploy: { mode: replicated-job }
`;

function project(folder: string): string {
  busyboxContext(folder);
  writeFileSync(
    join(folder, 'Dockerfile'),
    `FROM ${BASE}\nCOPY text /text\nRUN cat /proc/sys/kernel/random/uuid > /id\n`,
  );
  writeFileSync(join(folder, 'text'), 'one');
  writeFileSync(join(folder, 'compose.yaml'), COMPOSE);
  return folder;
}

function buildBase(cluster: E2eCluster, more: string): Promise<string> {
  return cluster.docker('m1', 'build', '-q', '-t', BASE, busyboxContext(join(cluster.folder, 'base'), more));
}

function argsFor(folder: string, ...more: readonly string[]): string[] {
  return ['deploy', '--observe=1s', '-f', join(folder, 'compose.yaml'), ...more, 'shop'];
}

function tasksOf(cluster: E2eCluster): Promise<string[]> {
  return cluster.lines('m1', 'stack', 'ps', '-q', 'shop');
}

async function read(cluster: E2eCluster, path: string): Promise<string> {
  const container = await cluster.docker('w1', 'ps', '-q', '-f', 'name=shop_db');
  return await cluster.docker('w1', 'exec', container, 'cat', path);
}

test.serial('sources: unchanged ones replace no task, and changed ones are deployed', async (t) => {
  await withCluster(t, { managers: 2, workers: 1 }, async (cluster) => {
    using access = await enableAccess(cluster);
    await cluster.shoal('m1', ['project', 'create', 'shop', '--stack', 'shop']);
    const ann = await access.user('ann', { shop: 'deployer' }, { node: 'm2' });
    await buildBase(cluster, 'RUN echo first > /base\n');
    const [folder, checkout] = [project(join(cluster.folder, 'a')), join(cluster.folder, 'b')];
    await cluster.shoal('m1', argsFor(folder));
    const tasks = await tasksOf(cluster);

    // Release 0.4.0 wrote no label.
    await cluster.docker('m1', 'service', 'update', '-d', '--label-rm=internal.shoal.sources', 'shop_db');
    await cluster.shoal('m1', argsFor(folder));
    cpSync(folder, checkout, { recursive: true });
    await cluster.docker('m1', 'builder', 'prune', '-af');
    await cluster.shoal('m1', argsFor(folder));
    await cluster.shoal('m2', argsFor(checkout));
    await ann.shoal(argsFor(checkout));
    t.deepEqual(await tasksOf(cluster), tasks);

    writeFileSync(join(folder, 'text'), 'two');
    t.notRegex(await ann.shoal(argsFor(folder)), /internal\.shoal\.sources/);
    t.is(await read(cluster, '/text'), 'two');
    const id = await read(cluster, '/id');
    await cluster.shoal('m1', argsFor(folder));
    t.is(await read(cluster, '/id'), id, "an administrator keeps the deployer's image");
    await ann.shoal(argsFor(folder, '--rebuild=db'));
    t.not(await read(cluster, '/id'), id);

    await buildBase(cluster, 'RUN echo second > /base\nONBUILD COPY extra /extra\n');
    for (const text of ['one', 'two']) {
      writeFileSync(join(folder, 'extra'), text);
      await cluster.shoal('m1', argsFor(folder));
      t.deepEqual([await read(cluster, '/base'), await read(cluster, '/extra')], ['second', text]);
    }
    await cluster.docker('m1', 'stack', 'rm', 'shop');
  });
});

test.serial('sources: an image that no node has any more is built again', async (t) => {
  await withCluster(t, { managers: 1, workers: 0 }, async (cluster) => {
    const folder = busyboxContext(join(cluster.folder, 'shop'));
    const deploy = async (replicas: number): Promise<void> => {
      const db = { build: '.', command: 'sleep 600', stop_signal: 'SIGKILL', deploy: { replicas } };
      writeFileSync(join(folder, 'compose.yaml'), JSON.stringify({ services: { db } }));
      await cluster.shoal('m1', argsFor(folder));
    };
    await deploy(0);
    await cluster.stop('m1');
    rmSync(join(cluster.node('m1').dataRoot, 'image'), { recursive: true });
    await cluster.start('m1');
    await waitFor('the node is ready', () => cluster.allReady('m1'));
    await deploy(1);
    t.is((await cluster.lines('m1', 'ps', '-q')).length, 1);
    await cluster.docker('m1', 'stack', 'rm', 'shop');
  });
});
