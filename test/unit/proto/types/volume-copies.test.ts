import test from 'ava';
import { compareCopies, newestOf } from '#proto/types/volumes/copies.ts';

const at = (generation: number, count?: number, uid = 'u') => ({ uid, generation, ...(count && { count }) });

test('copies: the generation decides first, then the mark; copies of different volumes cannot be compared', (t) => {
  for (const [copy, other, order] of [
    [at(1, 900), at(2, 1), 'older'],
    [at(2), at(1, 900), 'newer'],
    [at(2, 4), at(2, 5), 'older'],
    [at(2), at(2, 1), 'older'],
    [at(2, 5), at(2, 5), 'same'],
    [at(2, 5), at(2, 5, 'other'), 'unknown'],
    [undefined, at(1), 'unknown'],
    [at(1), undefined, 'unknown'],
  ] as const)
    t.is(compareCopies(copy, other), order);
});

test('copies: only a mark of the present generation counts as the newest state', (t) => {
  const data = { stamp: at(2), state: 'ready' } as const;
  const counts = [at(1), at(2), at(3), at(2, undefined, 'other')].map(
    (stamp) => newestOf({ data, mark: { ...stamp, count: 7, atMs: 1 } })?.count,
  );
  t.deepEqual(counts, [undefined, 7, undefined, undefined]);
});
