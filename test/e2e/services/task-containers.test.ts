import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSharedNode } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { releaseTest } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* Docker's commands for containers, used on those of tasks. */

/** Exits with 0 when it is stopped, as databases do. */
const WRITER = `trap 'echo end >>/data/log; exit 0' TERM; echo start >>/data/log; sleep 999 & wait`;

function containersOf(cluster: E2eCluster, name: string): Promise<string[]> {
  return cluster.lines('m1', 'ps', '-q', `--filter=label=com.docker.swarm.service.name=${name}`);
}

async function createWriter(
  cluster: E2eCluster,
  name: string,
  condition: string,
  delay = '100ms',
  script = WRITER,
  mount = `src=${name}`,
): Promise<string> {
  const policy = [`--restart-condition=${condition}`, `--restart-delay=${delay}`];
  const options = [`--name=${name}`, `--mount=${mount},dst=/data`, ...policy];
  await cluster.docker('m1', 'service', 'create', '-d', ...options, 'web:1', 'sh', '-c', script);
  return waitFor(`${name} writes`, () => containerWithLog(cluster, name, 'start'));
}

async function containerWithLog(cluster: E2eCluster, name: string, log: string): Promise<string | undefined> {
  const [id] = await containersOf(cluster, name);
  const lines = id === undefined ? [] : await cluster.lines('m1', 'exec', id, 'cat', '/data/log');
  return lines.join(' ') === log ? id : undefined;
}

/** Like `pg_ctl stop`. The command may end with the container. */
async function endFromInside(cluster: E2eCluster, id: string): Promise<void> {
  await cluster.try('m1', 'exec', id, 'sh', '-c', 'kill 1');
  await cluster.docker('m1', 'wait', id);
}

test.serial('a restart gives a task one successor, and its container does not start again', async (t) => {
  t.timeout(300_000);
  await withSharedNode(t, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    const old = await createWriter(cluster, 'restarted', 'on-failure');
    await cluster.docker('m1', 'restart', old);
    const next = await waitFor('it runs', () => containerWithLog(cluster, 'restarted', 'start end start'));
    t.not(next, old);
    for (const verb of ['start', 'restart'])
      t.regex((await cluster.try('m1', verb, old)).err, /belongs to a task of service restarted/);
    t.deepEqual(await containersOf(cluster, 'restarted'), [next]);

    const once = await createWriter(cluster, 'unreplaced', 'none');
    t.regex((await cluster.try('m1', 'restart', once)).err, /its restart policy starts no other/);
    t.is(await containerWithLog(cluster, 'unreplaced', 'start'), once);
  });
});

releaseTest('the container of a completed task starts again, and then restarts like any other', async (t) => {
  t.timeout(300_000);
  await withSharedNode(t, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    const options = ['--name=step', '--mount=src=step,dst=/data', '--restart-condition=none'];
    const script = `if [ -e /data/log ]; then ${WRITER}; else echo done >/data/log; fi`;
    await cluster.docker('m1', 'service', 'create', '-d', ...options, 'web:1', 'sh', '-c', script);
    const state = () => cluster.docker('m1', 'service', 'ps', '--format={{.CurrentState}}', 'step');
    await waitFor('the task completes', async () => (await state()).startsWith('Complete'));
    const [id = ''] = await cluster.lines('m1', 'ps', '-aq', '--filter=name=step');
    await cluster.docker('m1', 'start', id);
    t.is(await waitFor('it runs', () => containerWithLog(cluster, 'step', 'done start')), id);
    await cluster.docker('m1', 'restart', id);
    t.is(await waitFor('it runs again', () => containerWithLog(cluster, 'step', 'done start end start')), id);
    t.regex(await state(), /^Complete[^\n]*$/);
  });
});

releaseTest('the containers of a job and of a service that runs once start again', async (t) => {
  t.timeout(300_000);
  await withSharedNode(t, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    const kinds = { job: '--mode=replicated-job', seed: '--label=shoal.run-once=true' };
    for (const [name, kind] of Object.entries(kinds)) {
      const options = [`--name=${name}`, `--mount=src=${name},dst=/data`, '--restart-condition=any', kind];
      await cluster.docker(
        'm1',
        'service',
        'create',
        '-d',
        ...options,
        'web:1',
        'sh',
        '-c',
        'echo ran >>/data/log; cat /data/log',
      );
      const state = () => cluster.docker('m1', 'service', 'ps', '--format={{.CurrentState}}', name);
      await waitFor('the task completes', async () => (await state()).startsWith('Complete'));
      const [id = ''] = await cluster.lines('m1', 'ps', '-aq', `--filter=name=${name}`);
      t.deepEqual(await cluster.lines('m1', 'start', '--attach', id), ['ran', 'ran']);
    }
  });
});

releaseTest('a server that has exited by itself with 0 does not start again', async (t) => {
  t.timeout(300_000);
  await withSharedNode(t, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    const replaced = await createWriter(cluster, 'replaced', 'any', '1h');
    await endFromInside(cluster, replaced);
    t.regex((await cluster.try('m1', 'start', replaced)).err, /would run outside that task/);
    t.deepEqual(await containersOf(cluster, 'replaced'), []);

    const completed = await createWriter(cluster, 'updated', 'on-failure');
    await endFromInside(cluster, completed);
    await cluster.docker('m1', 'service', 'update', '-d', '--force', 'updated');
    const next = await waitFor('it runs', () => containerWithLog(cluster, 'updated', 'start end start'));
    for (const verb of ['start', 'restart'])
      t.regex((await cluster.try('m1', verb, completed)).err, /would run beside updated\.1\./);
    t.deepEqual(await containersOf(cluster, 'updated'), [next]);
  });
});

releaseTest('a new task waits for a container of its service that a client has started again', async (t) => {
  t.timeout(300_000);
  await withSharedNode(t, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    // A named volume would have one writer anyway.
    const mount = `type=bind,src=${mkdtempSync(join(cluster.folder, 'data-'))}`;
    const old = await createWriter(cluster, 'awaited', 'none', '100ms', WRITER, mount);
    await endFromInside(cluster, old);
    const tasks = () => cluster.docker('m1', 'service', 'ps', '--no-trunc', 'awaited');
    await waitFor('the task completes', async () => (await tasks()).includes('Complete'));
    await cluster.docker('m1', 'start', old);
    await waitFor('it runs again', () => containerWithLog(cluster, 'awaited', 'start end start'));

    await cluster.docker('m1', 'service', 'update', '-d', '--force', 'awaited');
    const advice = /run "docker stop (awaited\.1\.\w+)"/;
    const waitsOrRuns = async () =>
      advice.test(await tasks()) || (await containersOf(cluster, 'awaited')).length > 1;
    await waitFor('the new task has come to its start', waitsOrRuns);
    t.deepEqual(await containersOf(cluster, 'awaited'), [old]);
    t.regex((await cluster.try('m1', 'restart', old)).err, /would run beside awaited\.1\./);

    await cluster.docker('m1', 'stop', advice.exec(await tasks())?.[1] ?? '');
    const log = 'start end start end start';
    t.not(await waitFor('the new task runs', () => containerWithLog(cluster, 'awaited', log)), old);
  });
});

releaseTest('a restart gives a task its successor, also if the daemon is killed during it', async (t) => {
  t.timeout(300_000);
  await withSharedNode(t, async (cluster) => {
    await buildWebImage(cluster, 'm1', '1');
    const held = 'echo stopping >>/data/log; until [ -e /go ]; do sleep 0.1; done';
    const script = WRITER.replace('echo end >>/data/log', held);
    const old = await createWriter(cluster, 'interrupted', 'on-failure', '100ms', script);
    const restarting = cluster.try('m1', 'restart', '--time=-1', old);
    await waitFor('it stops', () => containerWithLog(cluster, 'interrupted', 'start stopping'));
    await cluster.kill('m1');
    await restarting;
    await cluster.start('m1');
    await cluster.try('m1', 'exec', old, 'touch', '/go');
    const next = await waitFor('it runs', () =>
      containerWithLog(cluster, 'interrupted', 'start stopping start'),
    );
    await cluster.docker('m1', 'exec', next, 'touch', '/go');
    t.regex((await cluster.try('m1', 'start', old)).err, /would run outside that task/);
    t.deepEqual(await containersOf(cluster, 'interrupted'), [next]);
  });
});
