import test from 'ava';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import { beginRestore } from '#manager/orchestrator/volumes/operations/restores.ts';
import { loneMemberDangers, refuseLoneMembers } from '#manager/volumes/restores/members.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { mount } from '../reporting-cluster.ts';
import { MINUTE_MS, OperatedCluster, REPOSITORY } from './operated-cluster.ts';

const VOLUMES = ['db-1', 'db-2', 'db-3'];

/** The two ways to write a database with three members, whose volumes are `VOLUMES`. */
const SHAPES: Record<string, (cluster: OperatedCluster, labels: LabelMap) => void> = {
  replicas(cluster, labels) {
    cluster.deploy('db', [mount('db-{{.Task.Slot}}', labels)], { mode: { kind: 'replicated', replicas: 3 } });
  },
  services(cluster, labels) {
    const env = [`PEERS=${VOLUMES.map((name) => `${name}:2380`).join()}`];
    for (const name of VOLUMES) {
      const container = { image: 'db:1', env, mounts: [mount(name, labels)] };
      cluster.service(`shop_${name}`, { labels: { [STACK_LABEL]: 'shop' }, task: { container } });
      cluster.settle();
    }
  },
};

/** Returns the volumes of the members that run. */
function running(cluster: OperatedCluster): string[] {
  return VOLUMES.filter((name) =>
    cluster
      .volume(name)
      .users.some(({ serviceId }) =>
        cluster
          .running(serviceId)
          .some(({ slot }) => cluster.view.services.size > 1 || name === `db-${slot}`),
      ),
  );
}

/** Restores backups that were made at these times. */
function restore(cluster: OperatedCluster, times: Readonly<Record<string, number>>): void {
  cluster.stall('copy');
  const items = Object.keys(times).map((volume) => ({ volume }));
  cluster.request((view, context) => beginRestore(view, { items }, context));
  for (const [name, asOfMs] of Object.entries(times)) cluster.answer(name, { asOfMs });
  cluster.stall();
}

for (const [shape, deploy] of Object.entries(SHAPES)) {
  const members = (labels: LabelMap = {}): OperatedCluster => {
    const cluster = new OperatedCluster();
    deploy(cluster, { ...REPOSITORY, ...labels });
    cluster.advance(MINUTE_MS);
    return cluster;
  };

  test(`members as ${shape}: restoring some beside a running one is a danger, and restoring all is none`, (t) => {
    const { view } = members();
    t.throws(() => refuseLoneMembers(view, ['db-1', 'db-2'], ['lone-member:db-1']), {
      message:
        /with --accept lone-member:db-2\nDANGER .* beside the running (db\.3|shop_db-3\.1),.*volume reset db-2/,
    });
    t.notThrows(() => refuseLoneMembers(view, ['db-2'], ['lone-member:db-2']));
    t.deepEqual(loneMemberDangers(view, VOLUMES), []);
  });

  test(`members as ${shape}: after all are lost, they are restored one by one without a danger`, (t) => {
    const cluster = members();
    for (const name of ['a', 'b', 'c']) cluster.lose(name);
    for (const name of ['d', 'e', 'f']) cluster.node(name);
    for (const [at, name] of VOLUMES.entries()) {
      cluster.advance(MINUTE_MS);
      t.deepEqual(loneMemberDangers(cluster.view, [name]), []);
      restore(cluster, { [name]: 3_000 - at });
    }
    t.deepEqual(running(cluster), VOLUMES);
  });

  test(`members as ${shape}: the one with the oldest backup starts after the others have elected a leader`, (t) => {
    const cluster = members();
    restore(cluster, { 'db-1': 2_000, 'db-2': 1_000, 'db-3': 3_000 });
    cluster.advance(10_000);
    t.deepEqual(running(cluster), ['db-1', 'db-3']);
    t.false(findProblems(cluster).some(({ kind }) => kind === 'too-few-tasks'));
    cluster.advance(10_000);
    t.deepEqual(running(cluster), VOLUMES);
  });

  test(`members as ${shape}: the oldest starts after two minutes if the others do not become healthy`, (t) => {
    const cluster = members();
    const { nodeId } = cluster.volume('db-2').data ?? {};
    cluster.outcome = (task, _, step) => (step === 'start' && task.nodeId !== nodeId ? 'hangs' : 'works');
    restore(cluster, { 'db-1': 2_000, 'db-2': 1_000, 'db-3': 3_000 });
    cluster.advance(MINUTE_MS);
    t.deepEqual(running(cluster), []);
    cluster.advance(1.5 * MINUTE_MS);
    t.deepEqual(running(cluster), ['db-2']);
  });

  test(`members as ${shape}: a scheduled backup begins when that of the member before has its copy`, (t) => {
    const cluster = members({ 'shoal.backup.schedule': '0 * * * *', 'shoal.backup.mode': 'pause' });
    const phases = (): string[] => VOLUMES.flatMap((name) => cluster.volume(name).operation?.step ?? []);
    cluster.stall('finish', 'upload');
    cluster.advance(5 * MINUTE_MS);
    t.deepEqual(phases(), ['pause']);
    cluster.stall('upload');
    cluster.advance(10_000);
    t.deepEqual(phases(), ['upload', 'upload', 'upload']);
  });

  test(`members as ${shape}: for a lost one, status advises starting its node, and then a reset`, (t) => {
    const cluster = members();
    const lastBackup = { id: 'abcd', atMs: cluster.nowMs, sizeBytes: 1 };
    cluster.changeVolume('db-2', () => ({ lastBackup }));
    const node = cluster.volume('db-2').data?.nodeId ?? '';
    cluster.lose(node);
    cluster.advance(MINUTE_MS);
    const problems = findProblems(cluster);
    const down = problems.find(({ kind }) => kind === 'node-down');
    t.is(down?.next, `ssh ${node} systemctl restart shoal`);
    t.regex(down?.cause ?? '', /loses nothing.*"shoal volume reset db-2"/);
    t.notRegex(JSON.stringify(problems), /volume restore|no task of/);
    cluster.removeNode(node);
    t.is(findProblems(cluster).find(({ kind }) => kind === 'volume-lost')?.next, 'shoal volume reset db-2');
  });
}
