import test from 'ava';
import { ShoalError } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { SELF } from '#test/support/agent-tasks.ts';
import { assignmentsWith, dataOf, stampOf, volumeOf } from '#test/support/volumes/assigned-volumes.ts';
import { NodeLab } from './node-lab.ts';

test('reports: a node without volumes sends none, unless its assignments list some', async (t) => {
  await using lab = new NodeLab();
  await lab.assign(undefined);
  await lab.clock.advance(3_600_000);
  t.is(lab.sends, 0);
  await lab.assign(volumeOf(dataOf(1)));
  t.deepEqual(lab.reports, [[]]);
});

test('reports: the first one lists every volume, and each change follows at once', async (t) => {
  await using lab = new NodeLab();
  for (const name of ['one', 'two']) lab.disk.use(name);
  await lab.assign(undefined);
  for (const name of ['one', 'two']) {
    lab.disk.removeAsUser(name);
    await lab.clock.advance(1);
  }
  t.deepEqual(
    lab.reports.map((report) => report.map(({ name }) => name)),
    [['one', 'two'], ['two'], []],
  );
});

test('reports: after a failure they are repeated slowly until a manager accepts one', async (t) => {
  await using lab = new NodeLab();
  lab.sendError = new ShoalError('UNAVAILABLE', 'no');
  lab.disk.use('db');
  await lab.assign(undefined);
  await lab.clock.advance(60_000);
  t.true(lab.sends < 20);
  lab.sendError = undefined;
  await lab.clock.advance(10_000);
  t.is(lab.reports.length, 1);
});

test('reports: complete assignments, as after a restore of the managers, get the same report again', async (t) => {
  await using lab = await new NodeLab().withData();
  const before = lab.reports.length;
  lab.volumes.assign({ ...assignmentsWith(undefined), self: { ...SELF } });
  await lab.clock.advance(1);
  t.is(lab.reports.length, before + 1);
});

test('reports: with too many volumes, those that services name come first', async (t) => {
  await using lab = new NodeLab();
  for (let index = 0; index < LIMITS.volumesPerNodeMax; index++) lab.disk.use(`v${index}`);
  lab.disk.use('db');
  await lab.assign(volumeOf(undefined));
  t.deepEqual([lab.reports.at(-1)?.length, lab.reported?.name], [LIMITS.volumesPerNodeMax, 'db']);
});

test('reports: the size is measured soon at first, and rarely later', async (t) => {
  await using lab = await new NodeLab().withData();
  let measured = 0;
  lab.disk.measure = async () => ++measured;
  await lab.clock.advance(5_000);
  t.is(lab.reported?.folder?.sizeBytes, 1);
  await lab.clock.advance(3_600_000);
  t.true(measured < 10);
});

test('reports: a removal by a user survives a restart, and ends when the managers have taken it', async (t) => {
  await using lab = await new NodeLab().withData();
  await lab.restart();
  lab.disk.removeAsUser('db');
  await lab.restart();
  await lab.assign(volumeOf(dataOf(1)), ['a']);
  t.deepEqual(lab.reported, { name: 'db', asides: [], removed: stampOf(1) });
  t.regex(lab.statusOf('a')?.error ?? '', /^waiting for the managers/);
  await lab.assign(volumeOf(dataOf(1, { state: 'new', stamp: stampOf(1, 'u2') })));
  t.deepEqual(lab.reported, { name: 'db', asides: [], folder: { stamp: stampOf(1, 'u2') } });
});

test('reports: a volume with mount options is reported as such, and neither stamped nor waited for', async (t) => {
  await using lab = new NodeLab();
  lab.disk.createWithDriver('db');
  await lab.assign(volumeOf(dataOf(1, { state: 'new' })), ['a']);
  t.deepEqual([lab.reported?.folder, lab.executor.running()], [{ hasDriver: true }, ['a']]);
});

test('reports: a volume with mount options is reported although no service uses it', async (t) => {
  await using lab = new NodeLab();
  lab.disk.createWithDriver('db');
  await lab.assign(undefined);
  t.deepEqual(lab.reported?.folder, { hasDriver: true });
});
