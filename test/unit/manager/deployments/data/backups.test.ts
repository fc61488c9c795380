import test from 'ava';
import { restoreCommandOf } from '#manager/deployments/plan/backups.ts';
import { REPOSITORY } from '../../orchestrator/volumes/operations/operated-cluster.ts';
import { file, StackLab, service } from '../api/stack-lab.ts';
import { composed, database, job, StackWithData } from './stack-with-data.ts';

const DB = database({}, ['data', 'wal']);
const BACKUP = { backsUp: true };

test('deploy --backup: nothing changes until all volumes are saved, and a new leader repeats no backup', (t) => {
  const store = database({}, ['files'], 'store:1');
  const sim = new StackWithData(DB, store, job('migrate:1'));
  sim.stalled = 'backup';
  sim.submit([DB, store, job('migrate:2')], BACKUP);
  sim.advance(10_000);
  const { id, group } = sim.volume().operation ?? {};
  t.deepEqual([group, sim.runs()], [['data', 'wal'], 'migrate:1']);
  t.is(sim.progress().summary, 'waits for the backup of data, files, wal');
  sim.changeLeader();
  sim.stalled = undefined;
  t.is(sim.finish(), 'succeeded');
  t.like(sim.volume().outcomes, [{ kind: 'backup', id }]);
  t.is(sim.runs(), 'migrate:1 migrate:2');
});

test('deploy --backup: a backup that had begun earlier does not count', (t) => {
  const sim = new StackWithData(DB);
  sim.stalled = 'backup';
  sim.backUp();
  sim.submit([DB, job('migrate:1')], BACKUP);
  sim.advance(1_000);
  sim.stalled = undefined;
  t.is(sim.finish(), 'succeeded');
  t.true((sim.volume().outcomes[0]?.startedAtMs ?? 0) > sim.deployment().createdAtMs);
});

test('deploy --backup: the jobs wait for a database that the backup has stopped', (t) => {
  const db = database({ 'shoal.backup.mode': 'stop' });
  const sim = new StackWithData(db, job('migrate:1'));
  sim.actsAs.set('db:1', 'stuck');
  sim.submit([db, job('migrate:2')], BACKUP);
  sim.advance(10_000);
  t.is(sim.runs(), 'migrate:1');
  sim.actsAs.clear();
  t.is(sim.finish(), 'succeeded');
});

test('deploy --backup: a failed backup fails the deployment with nothing changed', (t) => {
  const sim = new StackWithData(DB, composed('web:1'));
  sim.reported = { error: 'no space left', isDone: false };
  t.is(sim.deploy([DB, composed('web:2')], BACKUP), 'rolled-back');
  t.is(
    sim.progress().summary,
    'failed: volume data was not backed up: no space left; no service was changed',
  );
  t.deepEqual([sim.runs('web'), restoreCommandOf(sim.deployment())], ['web:1', undefined]);
});

test('deploy --backup: a first deployment has nothing to save, and a failed one names the second of its backups', (t) => {
  const sim = new StackWithData();
  t.is(sim.deploy([DB], BACKUP), 'succeeded');
  t.is(restoreCommandOf(sim.deployment()), undefined);
  t.is(sim.deploy([DB, composed('web:bad')], BACKUP), 'rolled-back');
  const time = new Date(sim.volume().lastBackup?.atMs ?? 0).toISOString().slice(0, 19);
  t.is(restoreCommandOf(sim.deployment()), `shoal backup restore shop --at ${time}Z`);
});

function stack(Labels: object, web: string, app = 'nginx:1') {
  const Mounts = [{ Type: 'volume', Source: 'shop_data', Target: '/data', VolumeOptions: { Labels } }];
  const Services = [
    service('db', { container: { Mounts } }),
    service('web', { container: { Image: web } }),
    service('app', { container: { Image: app }, Labels: { 'shoal.deploy.backup': 'true' } }),
  ];
  return { Services };
}

test('deploy --backup: the label asks for it only when its service changes, and the request overrides it', async (t) => {
  await using lab = await StackLab.open();
  await lab.api.call('POST', '/secrets/create', file('password', 'secret'));
  await lab.deploy(stack(REPOSITORY, 'nginx:1'));
  const [ofWeb, ofApp] = [stack(REPOSITORY, 'nginx:2'), stack(REPOSITORY, 'nginx:1', 'nginx:2')];
  t.is((await lab.plan(ofWeb)).Backups, undefined);
  t.deepEqual((await lab.plan({ ...ofWeb, Backup: true })).Backups, ['shop_data']);
  t.deepEqual((await lab.plan(ofApp)).Backups, ['shop_data']);
  t.is((await lab.plan({ ...ofApp, NoBackup: true })).Backups, undefined);
  const preview = {
    Services: [service('shop-pr-1_web')],
    Backup: true,
    Preview: { Name: 'pr-1', Of: 'shop' },
  };
  t.is((await lab.plan(preview, 'shop-pr-1')).Backups, undefined);
});

test('deploy --backup: the plan refuses data without a repository', async (t) => {
  await using lab = await StackLab.open();
  await lab.deploy(stack({}, 'nginx:1'));
  const problems = await lab.problems({ ...stack({}, 'nginx:2'), Backup: true });
  t.regex(problems.join(), /volume shop_data cannot be backed up first: .*repository/);
});
