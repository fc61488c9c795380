import test from 'ava';
import { roundsOf } from '../chaos/plan.ts';

const KINDS = ['a', 'b', 'c', 'd'];
const firstRounds = (seed: number) => roundsOf(seed, KINDS).take(8).toArray();

test('chaos: the same seed gives the same faults, and each kind comes before any comes again', (t) => {
  t.deepEqual(firstRounds(3), firstRounds(3));
  t.notDeepEqual(firstRounds(3), firstRounds(4));
  const kinds = firstRounds(3).map(({ kind }) => kind);
  t.deepEqual([kinds.slice(0, 4).sort(), kinds.slice(4).sort()], [KINDS, KINDS]);
});
