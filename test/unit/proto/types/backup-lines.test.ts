import test from 'ava';
import {
  chooseManagersBackup,
  chooseVolumeBackup,
  type StoredBackup,
  seriesTagsOf,
  subjectOf,
  tagsOf,
} from '#proto/types/volumes/backups.ts';
import { tipsOf } from '#proto/types/volumes/forks.ts';
import { ancestorsAfter, partedAt, type Writer } from '#proto/types/volumes/lines.ts';
import { setsOf } from '#proto/types/volumes/moments.ts';

/* Times are seconds after START. A backup's id is `m` or `v` and its time. */

const START = 1_800_000_000;
const ORIGINAL: Writer = { clusterId: 'one', epoch: 1 };
const msOf = (at: number): number => (START + at) * 1_000;

function restored(parent: Writer, id: string, stateAt: number, at: number, isCertain = false): Writer {
  const ancestors = ancestorsAfter(parent, msOf(stateAt));
  return { ...untagged(at), line: partedAt({ id, ancestors, isChosen: isCertain }, msOf(at)) };
}

/** A cluster that 0.4.0 or 0.5.0 has restored. */
function untagged(at: number): Writer {
  return { clusterId: 'one', epoch: START + at };
}

function managers(writer: Writer, at: number): StoredBackup {
  return { ...(subjectOf(tagsOf(writer)) as Writer), id: `m${at}`, atMs: msOf(at) };
}

function volume(writer: Writer, at: number, name = 'data'): StoredBackup {
  const tags = tagsOf({ ...writer, volume: { name, uid: 'u', generation: 1 } });
  return { ...(subjectOf(tags) as Writer), id: `v${at}`, atMs: msOf(at) };
}

function choices(...backups: StoredBackup[]): string {
  return tipsOf(backups)
    .map(({ id }) => id)
    .join(' or ');
}

function volumeFor(cluster: Writer, ...backups: StoredBackup[]): string {
  return chooseVolumeBackup(backups, { volume: 'data' }, { ...cluster, repository: '/r' }).id;
}

const FIRST = managers(ORIGINAL, 10);
const CHILD = restored(ORIGINAL, 'child', 10, 20);

for (const [kind, child] of [
  ['tagged', CHILD],
  ['untagged', untagged(20)],
] as const) {
  test(`lines, ${kind}: any backup of the parent after the restore is a fork`, (t) => {
    t.is(choices(FIRST, volume(ORIGINAL, 30), managers(child, 40)), 'm10 or m40');
    t.is(choices(FIRST, managers(child, 30), managers(ORIGINAL, 40)), 'm40 or m30');
  });

  test(`lines, ${kind}: a parent that wrote nothing after the restore is continued`, (t) => {
    t.is(choices(FIRST, volume(ORIGINAL, 15), managers(child, 40)), 'm40');
  });

  test(`lines, ${kind}: volumes take the parent's backups up to the restore`, (t) => {
    t.is(volumeFor(child, volume(ORIGINAL, 5), FIRST, volume(ORIGINAL, 15), volume(ORIGINAL, 30)), 'v15');
    t.is(volumeFor(ORIGINAL, volume(ORIGINAL, 15), volume(child, 30)), 'v15');
  });
}

test('lines: the refusal at a fork has the option, the origin and the times of each line', (t) => {
  const backups = [FIRST, managers(ORIGINAL, 30), managers(CHILD, 40)];
  t.throws(() => chooseManagersBackup(backups, undefined, '/r'), {
    message:
      /--backup m30 .* original cluster; .*:00:30.*\n.*--backup m40 .* line child, restored at \S+:00:20\S* from the original cluster as of \S+:00:10/,
  });
  t.is(chooseManagersBackup(backups, 'm30', '/r').id, 'm30');
});

test('lines: a chain of recoveries needs no choice, also if it is longer than its record', (t) => {
  const backups = [volume(ORIGINAL, 5), FIRST];
  let cluster = ORIGINAL;
  for (let at = 20; at <= 300; at += 10) {
    cluster = restored(cluster, `l${at}`, at, at, true);
    backups.push(managers(cluster, at + 5));
  }
  t.is(choices(...backups.slice(0, 5)), 'm45');
  t.is(chooseManagersBackup(backups, undefined, '/r').id, 'm305');
  t.is(volumeFor(cluster, ...backups), 'v5');
});

test('lines: a restore of an older state is a fork', (t) => {
  t.is(choices(FIRST, managers(ORIGINAL, 15), managers(CHILD, 40)), 'm15 or m40');
});

test('lines: two restores in one second share no history, series or set', (t) => {
  const twin = restored(ORIGINAL, 'twin', 10, 20);
  t.is(choices(FIRST, managers(CHILD, 30), managers(twin, 40)), 'm40 or m30');
  t.is(volumeFor(CHILD, volume(CHILD, 30), volume(twin, 40)), 'v30');
  t.false(seriesTagsOf(CHILD).every((tag) => tagsOf(twin).includes(tag)));
  t.is(setsOf([volume(CHILD, 30), volume(twin, 31, 'wal')], ['data', 'wal'], () => 'db').length, 2);
});

test('lines: backups of an older node belong to the line of their epoch', (t) => {
  t.is(volumeFor(CHILD, volume(CHILD, 30), volume(untagged(20), 40)), 'v40');
});

test('lines: a volume with a newer backup in another line is restored only after a choice', (t) => {
  const backups = [volume(ORIGINAL, 15), volume(CHILD, 30)];
  t.is(volumeFor(restored(ORIGINAL, 'real', 10, 50, true), ...backups), 'v15');
  t.throws(() => volumeFor(restored(ORIGINAL, 'real', 10, 50), ...backups), {
    message: /--backup v15.*--backup v30/,
  });
});

test('lines: a fork among untagged ancestors is not guessed', (t) => {
  t.is(volumeFor(untagged(50), volume(ORIGINAL, 15), volume(untagged(20), 40)), 'v40');
  t.throws(() => volumeFor(untagged(50), volume(ORIGINAL, 30), volume(untagged(20), 40)), {
    message: /--backup v40.*--backup v30/,
  });
});

test("lines: a trial takes the original's later backups, too", (t) => {
  const line = { id: 'trial', ancestors: ancestorsAfter(ORIGINAL, msOf(10)) };
  t.is(volumeFor({ ...untagged(20), line }, volume(ORIGINAL, 15), volume(ORIGINAL, 30)), 'v30');
});
