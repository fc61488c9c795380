import { setImmediate } from 'node:timers/promises';
import test from 'ava';
import { Limiter, mapLimited } from '#proto/base/limiter.ts';

test('limiter: runs up to the limit in order of arrival, and reuses released slots', async (t) => {
  const limiter = new Limiter(2);
  const gates = Array.from({ length: 4 }, () => Promise.withResolvers<void>());
  const entered: number[] = [];
  const leaving = new AbortController();
  const runs = gates.map((gate, index) =>
    limiter.run(
      async () => {
        entered.push(index);
        await gate.promise;
      },
      index === 2 ? leaving.signal : undefined,
    ),
  );
  t.deepEqual(entered, [0, 1]);
  leaving.abort(new Error('left'));
  await t.throwsAsync(runs[2] as Promise<void>, { message: 'left' });
  gates[0]?.resolve();
  await runs[0];
  await Promise.resolve();
  t.deepEqual(entered, [0, 1, 3]);
  for (const gate of gates) gate.resolve();
  await Promise.all([runs[1], runs[3]]);
  t.is(limiter.running, 0);
});

test('limiter: a raised limit starts waiting tasks, a lowered one delays them', async (t) => {
  let max = 1;
  const limiter = new Limiter(() => max);
  const [ended, entered] = [Array.from({ length: 4 }, () => Promise.withResolvers<void>()), [] as number[]];
  const works = ended.map(({ promise }, index) =>
    limiter.run(async () => {
      entered.push(index);
      await promise;
    }),
  );
  await setImmediate();
  t.deepEqual(entered, [0]);
  max = 2;
  ended[0]?.resolve();
  await setImmediate();
  t.deepEqual(entered, [0, 1, 2]);
  max = 1;
  ended[1]?.resolve();
  await setImmediate();
  t.deepEqual(entered, [0, 1, 2]);
  ended[2]?.resolve();
  ended[3]?.resolve();
  await Promise.all(works);
  t.deepEqual([entered, limiter.running], [[0, 1, 2, 3], 0]);
});

test('limited map: keeps the order and the limit, and after a failure waits for running calls and begins none', async (t) => {
  let [running, most, begun] = [0, 0, 0];
  const work = async (item: number): Promise<number> => {
    begun += 1;
    if (item < 0) throw new Error('negative');
    most = Math.max(most, ++running);
    for (let turn = 0; turn < item; turn++) await setImmediate();
    running -= 1;
    return item;
  };
  t.deepEqual([await mapLimited([5, 1, 2, 1], 2, work), most], [[5, 1, 2, 1], 2]);
  await t.throwsAsync(mapLimited([3, -1, 1], 2, work), { message: 'negative' });
  t.deepEqual([running, begun], [0, 6]);
});
