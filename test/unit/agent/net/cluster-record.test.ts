import { appendFileSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { ClusterRecord } from '#agent/net/cluster-record.ts';
import { Cluster } from '#test/support/net/cluster.ts';

const ADDRESS = '10.90.0.1';

function taskOf(name: string) {
  return { id: name as never, name, node: 2, address: '10.0.1.21', sandbox: {} };
}

async function inFolder(work: (folder: string) => Promise<void>): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'shoal-test-cluster-record-'));
  await work(folder).finally(() => rmSync(folder, { recursive: true }));
}

function clusterWithTasks(): Cluster {
  const cluster = new Cluster([1, 2]);
  cluster.service('web', '10.0.1.200', []);
  for (const name of ['a', 'b']) cluster.endpoint('web', taskOf(name));
  return cluster;
}

test('cluster record: changes are read with the whole state, also after the next start', async (t) => {
  await inFolder(async (folder) => {
    const cluster = clusterWithTasks();
    for (let start = 0; start < 2; start++) {
      const record = new ClusterRecord(folder);
      record.read();
      for (const change of [
        () => undefined,
        () => cluster.endpoints.delete('a' as never),
        () => cluster.endpoint('web', taskOf('c'), false),
        () => cluster.service('db', '10.0.1.201', []),
        () => cluster.endpoint('web', taskOf('a')),
      ]) {
        change();
        const state = cluster.stateFor(1);
        await record.save(state, ADDRESS);
        t.deepEqual(new ClusterRecord(folder).read(), { state, dataPathAddr: ADDRESS });
      }
    }
    t.is(readdirSync(folder).length, 2);
  });
});

test('cluster record: an incomplete last change is ignored', async (t) => {
  await inFolder(async (folder) => {
    const cluster = clusterWithTasks();
    const record = new ClusterRecord(folder);
    await record.save(cluster.stateFor(1), ADDRESS);
    cluster.endpoints.delete('a' as never);
    const state = cluster.stateFor(1);
    await record.save(state, ADDRESS);
    const [changes = ''] = readdirSync(folder).filter((name) => name.endsWith('.jsonl'));
    appendFileSync(join(folder, changes), '{"version":9,"put":');
    t.deepEqual(new ClusterRecord(folder).read()?.state, state);
  });
});

test('cluster record: the file of an older release is read', async (t) => {
  await inFolder(async (folder) => {
    const state = clusterWithTasks().stateFor(1);
    await new ClusterRecord(folder).save(state, ADDRESS);
    const file = join(folder, 'cluster.json');
    const { changes: _, ...older } = JSON.parse(readFileSync(file, 'utf8')) as { changes: string };
    writeFileSync(file, JSON.stringify(older));
    t.deepEqual(new ClusterRecord(folder).read(), { state, dataPathAddr: ADDRESS });
  });
});
