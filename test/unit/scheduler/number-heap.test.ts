import test from 'ava';
import { NumberHeap } from '#scheduler/number-heap.ts';
import fc from '#test/support/fast-check.ts';

const keys = fc.array(fc.integer({ min: 0, max: 5 }), { maxLength: 40 });

test('number heap: returns numbers in order of their keys, equal keys in order of the numbers', (t) => {
  fc.assert(
    fc.property(keys, (all) => {
      const expected = [...all.keys()].sort((a, b) => (all[a] as number) - (all[b] as number) || a - b);
      t.deepEqual(drained(new NumberHeap(all)), expected);
    }),
  );
});

test('number heap: keeps the order after the top was raised', (t) => {
  fc.assert(
    fc.property(keys, fc.array(fc.integer({ min: 0, max: 5 })), (all, raises) => {
      const heap = new NumberHeap(all);
      const now = [...all];
      for (const by of raises) {
        const top = heap.top;
        if (top === undefined) break;
        now[top] = (now[top] as number) + by;
        heap.raiseTop(now[top] as number);
      }
      t.deepEqual(drained(heap), drained(new NumberHeap(now)));
    }),
  );
});

function drained(heap: NumberHeap): number[] {
  const numbers: number[] = [];
  for (let top = heap.top; top !== undefined; top = heap.top) {
    numbers.push(top);
    heap.pop();
  }
  return numbers;
}
