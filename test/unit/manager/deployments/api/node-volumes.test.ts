import test from 'ava';
import { tiedNodeOf } from '#proto/types/volumes/host-folders.ts';
import { nodesOf, openLab, running, surveyed, THREE, tiesOf, UPLOADS, user } from './places-lab.ts';
import { service } from './stack-lab.ts';

/* The places of services whose volumes have `driver_opts`. */

function withOptions(Options: object, Labels: object = {}): object {
  return {
    Type: 'volume',
    Source: 'shop_run',
    Target: '/run/app',
    VolumeOptions: { Labels, DriverConfig: { Options } },
  };
}

const TMPFS = { type: 'tmpfs', device: 'tmpfs' };

for (const [kind, mount, count] of [
  ['empty options', withOptions({ type: '', o: '', device: '' }), 1],
  ['a tmpfs', withOptions(TMPFS), 1],
  ['a disk', withOptions({ type: 'ext4', device: '/dev/sdb' }), 1],
  ['a bind', withOptions({ type: 'none', o: 'bind', device: '/srv/app' }), 1],
  ['a bind below /run', withOptions({ type: 'none', o: 'bind', device: '/run/app' }), 1],
  ['NFS', withOptions({ type: 'nfs', o: 'addr=nas', device: ':/app' }), 3],
  ['a tmpfs that is not followed', withOptions(TMPFS, { 'shoal.volume.follow': 'false' }), 3],
] as const)
  test(`places: the users of a volume with ${kind} run on ${count} of 3 nodes`, async (t) => {
    await using lab = await openLab();
    const Services = [user('web', mount, THREE), user('php', mount)];
    await lab.deploy({ Services });
    t.deepEqual([running(lab).length, new Set(nodesOf(lab)).size], [4, count]);
    t.true((await lab.plan({ Services })).Unchanged);
  });

test('places: a tmpfs volume ties neither its only task, nor tasks that a followed volume keeps together', async (t) => {
  await using lab = await openLab();
  const both = ['web', 'php'].map((name) =>
    service(name, { container: { Mounts: [UPLOADS, withOptions(TMPFS)] } }),
  );
  t.deepEqual(tiesOf(surveyed(lab, { Services: [user('web', withOptions(TMPFS))] }, {})), [undefined]);
  t.deepEqual(tiesOf(surveyed(lab, { Services: both }, {})), [undefined, undefined]);
});

test('places: the users of a split tmpfs volume keep their tasks, and follow the one that changes', async (t) => {
  await using lab = await openLab();
  const users = (web: object, php = {}) => ({
    Services: [user('web', withOptions(TMPFS), { ...THREE, ...web }), user('php', withOptions(TMPFS), php)],
  });
  await lab.deploy(users({ Labels: { 'shoal.host-folder.follow': 'false' } }));
  const before = running(lab);
  t.like((await lab.plan(users({}))).Notices, [{ Level: 'broken' }]);
  await lab.deploy(users({}));
  t.deepEqual(running(lab), before);
  for (const on of ['w1', 'w2']) {
    t.regex(String((await lab.plan(users({}, { on }))).Places), new RegExp(`tie web, php to ${on}`));
    await lab.deploy(users({}, { on }));
    t.deepEqual(nodesOf(lab), [on, on, on, on]);
  }
});

test('places: the users of a tmpfs volume that run together without a tie get none until one changes', async (t) => {
  await using lab = await openLab();
  const users = (more = {}) => ({
    Services: ['web', 'php'].map((name) => user(name, withOptions(TMPFS), { on: 'w1', ...more })),
  });
  await lab.deploy(users({ Labels: { 'shoal.host-folder.follow': 'false' } }));
  const ties = () => [...lab.view.services.all()].map(({ spec }) => tiedNodeOf(spec));
  await lab.deploy(users());
  t.deepEqual(ties(), [undefined, undefined]);
  await lab.deploy(users(THREE));
  t.deepEqual(ties(), ['w1', 'w1']);
});

for (const [kind, mount] of [
  ['tmpfs', withOptions(TMPFS)],
  ['disk', withOptions({ type: 'ext4', device: '/dev/sdb' })],
  ['bind', withOptions({ type: 'none', o: 'bind', device: '/srv/app' })],
] as const)
  for (const earlier of [['web'], ['web', 'php']])
    test(`places: --only puts a new user of a ${kind} volume beside ${earlier.join(' and ')}`, async (t) => {
      await using lab = await openLab();
      await lab.deploy({ Services: earlier.map((name) => user(name, mount, { on: 'w2' })) });
      await lab.deploy({ Services: [user('cron', mount)], KeepOthers: true });
      t.deepEqual(
        nodesOf(lab),
        [...earlier, 'cron'].map(() => 'w2'),
      );
    });

test('places: --only keeps the tie of one user of a tmpfs volume, and names those that it cannot bring along', async (t) => {
  await using lab = await openLab();
  const only = (name: string, more = {}) => ({
    Services: [user(name, withOptions(TMPFS), more)],
    KeepOthers: true,
  });
  await lab.deploy(only('web', { on: 'w1' }));
  t.regex(String((await lab.plan(only('php'))).Warnings), /leaves shop_web free to move/);
  await lab.deploy({
    Services: [user('web', withOptions(TMPFS), { on: 'w1' }), user('php', withOptions(TMPFS))],
  });
  t.true((await lab.plan(only('php'))).Unchanged);
  t.regex(String(await lab.problems(only('php', { on: 'w2' }))), /leaves shop_web on another node/);
});
