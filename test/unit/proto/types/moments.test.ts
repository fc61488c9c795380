import test from 'ava';
import type { StoredBackup } from '#proto/types/volumes/backups.ts';
import { subjectOf, tagsOf } from '#proto/types/volumes/backups.ts';
import type { Moment } from '#proto/types/volumes/moments.ts';
import { momentAt, momentsOf, newestSharedOf, setsOf } from '#proto/types/volumes/moments.ts';
import fc from '#test/support/fast-check.ts';

const ALL = ['data', 'wal', 'uploads'];

/** The backups of one pause at a minute, each with the id `NAME@MINUTE`. Those of `failed` are absent. */
function pause(minute: number, volumes: string[], failed: string[] = []): StoredBackup[] {
  const moment = { beganAtMs: minute * 60_000, volumes };
  return volumes
    .filter((name) => !failed.includes(name))
    .map((name, at) => ({
      ...{ id: `${name}@${minute}`, atMs: moment.beganAtMs + at * 2_000, clusterId: 'one', epoch: 1 },
      ...{ moment, volume: { name, uid: 'u', generation: 1 } },
    }));
}

function idsOf(moment: Moment | undefined): string {
  return (moment?.sets ?? [])
    .flatMap(({ backups }) => backups.map(({ id }) => id))
    .sort()
    .join(' ');
}

test('moments: tags keep the pause and the stack', (t) => {
  const {
    id: _,
    atMs: _at,
    ...subject
  } = { ...(pause(1, ALL)[0] as StoredBackup), stack: 'shop', contents: 'dump' as const };
  t.deepEqual(subjectOf(tagsOf(subject)), subject);
});

test('moments: a pause with a failed upload, or a volume saved without the others, is passed over', (t) => {
  const backups = [
    pause(0, ['data', 'wal']),
    pause(60, ['data', 'wal'], ['wal']),
    pause(120, ['data']),
  ].flat();
  t.is(idsOf(momentAt(setsOf(backups, ALL), ALL)), 'data@0 wal@0');
  t.is(idsOf(momentAt(setsOf(backups, ['data']), ['data'])), 'data@120');
  t.is(newestSharedOf(backups, 'data', ALL)?.id, 'data@0');
});

test('moments: one is listed for each run of backups', (t) => {
  const backups = [pause(0, ['data', 'wal']), pause(1, ['uploads']), pause(60, ['data', 'wal'])].flat();
  t.deepEqual(momentsOf(setsOf(backups, ALL), ALL, 9).map(idsOf), [
    'data@0 uploads@1 wal@0',
    'data@60 uploads@1 wal@60',
  ]);
});

test('moments: backups of 0.5.0 are matched by task and time', (t) => {
  const backups = [pause(0, ['data', 'wal']), pause(1, ['data', 'wal'])]
    .flat()
    .map(({ moment: _, ...old }) => old);
  t.is(
    idsOf(
      momentAt(
        setsOf(backups, ALL, () => 'db'),
        ['wal'],
        59_000,
      ),
    ),
    'data@0 wal@0',
  );
});

test('moments: none has a part of a pause or a volume twice, and its time finds it again', async (t) => {
  const pauses = fc.array(fc.tuple(fc.subarray(ALL, { minLength: 1 }), fc.subarray(ALL, { maxLength: 1 })));
  const property = fc.property(pauses, (drawn) => {
    const sets = setsOf(
      drawn.flatMap(([volumes, failed], at) => pause(at * at, volumes, failed)),
      ALL,
    );
    for (const moment of momentsOf(sets, ALL, 99)) {
      const backups = moment.sets.flatMap((set) => set.backups);
      for (const { moment: own } of backups)
        for (const name of own?.volumes ?? [])
          t.deepEqual(
            backups.filter(({ volume }) => volume.name === name).map((each) => each.moment),
            [own],
          );
      t.deepEqual(momentAt(sets, ALL, moment.atMs), moment);
    }
  });
  await fc.assert(property);
});
