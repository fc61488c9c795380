import test from 'ava';
import { Edition } from '#proto/types/edition.ts';

test('edition: differs from an earlier, a later and a drafted one by the rows changed between them', (t) => {
  const common = new Edition<string>().after('a');
  const stored = common.after('b').after('c');
  t.deepEqual(stored.differencesTo(stored), []);
  t.deepEqual(stored.differencesTo(common)?.sort(), ['b', 'c']);
  t.deepEqual(common.differencesTo(stored)?.sort(), ['b', 'c']);
  t.deepEqual(stored.differencesTo(common.after('d'))?.sort(), ['b', 'c', 'd']);
});

test('edition: of another table, or after thousands of changes, knows no differences', (t) => {
  const first = new Edition<number>();
  t.is(first.after(1).differencesTo(new Edition<number>().after(1)), undefined);
  let last = first;
  for (let id = 0; id < 2_000; id++) last = last.after(id);
  t.is(last.differencesTo(first), undefined);
  t.deepEqual(last.after(7).differencesTo(last), [7]);
});
