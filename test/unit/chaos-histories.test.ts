import { readFileSync } from 'node:fs';
import test from 'ava';
import {
  checkReported,
  checkSchema,
  checkWaited,
  Model,
  type Rewind,
  withAll,
} from '../chaos/histories/model.ts';
import { planOf } from '../chaos/histories/plan.ts';

const ALL = [1, 2, 3, 4, 5, 6, 7, 8, 9];

const writeOf = (number: number) => ({ number, sentMs: number * 10, confirmedMs: number * 10 + 5 });
const both = (rows: readonly number[]) => ({ data: rows, log: rows });

function modelOf(numbers: readonly number[]): Model {
  const model = new Model(both([]));
  for (const number of numbers) model.confirm(writeOf(number));
  return model;
}

/** The backup runs during the writes 3 and 4, and the restore during 7 and 8. */
function restoreOf(model: Model): Rewind {
  return { fromMs: 69, untilMs: 89, rule: 'moment', to: model.momentOf({ fromMs: 29, untilMs: 49 }) };
}

function lostByRestore(data: readonly number[], log = data): number[] {
  const model = modelOf(ALL);
  return model.check({ data, log }, [restoreOf(model)]).map(({ number }) => number);
}

test('history model: imports nothing', (t) => {
  t.notRegex(readFileSync(new URL('../chaos/histories/model.ts', import.meta.url), 'utf8'), /\bimport\b/);
});

test('history model: each volume needs each confirmed write, once', (t) => {
  const model = modelOf([1, 2, 4]);
  t.deepEqual(model.check({ data: [1, 2, 3, 4], log: [1, 2, 4] }), []);
  t.like(
    t.throws(() => model.check({ data: [1, 2, 4], log: [4] }), { message: /^log lacks 1\.\.2/ }),
    { rule: 'kept' },
  );
  t.throws(() => model.check({ data: [1, 2, 4] }), { message: /^log lacks/ });
  t.throws(() => model.check(both([1, 2, 2, 4])), { message: /instead of/ });
});

test('history model: the first rows count as confirmed', (t) => {
  t.throws(() => new Model({ uploads: [-1] }).check({ uploads: [] }), { message: /^uploads lacks -1/ });
});

test('history model: a restore may give any moment of its backup', (t) => {
  t.deepEqual(lostByRestore([1, 2, 9]), [3, 4, 5, 6, 7, 8]);
  t.deepEqual(lostByRestore([1, 2, 3, 4, 7, 8, 9]), [5, 6]);
  t.deepEqual(lostByRestore([1, 2, 3, 4, 8, 9], [1, 2, 3, 8, 9]), [5, 6, 7, 4]);
});

for (const [fault, data, log] of [
  ['an older moment', [1, 9]],
  ['a newer moment', [1, 2, 3, 4, 5, 9]],
  ['no effect', ALL],
  ['a gap', [1, 2, 4, 9]],
  ['doubled rows', [1, 2, 1, 2, 9]],
  ['a write before the dump was loaded', [8, 1, 2, 9]],
  ['a loss after its end', [1, 2]],
  ['a second loss', [1, 2, 7, 9]],
  ['volumes of two moments', [1, 2, 3, 4, 9], [1, 2, 9]],
] as const)
  test(`history model: refuses a restore with ${fault}`, (t) => {
    t.like(
      t.throws(() => lostByRestore(data, log)),
      { rule: 'moment' },
    );
  });

test('history model: consent holds once, and dropped writes do not return by themselves', (t) => {
  const model = modelOf(ALL);
  model.check(both([1, 2, 3, 9]), [restoreOf(model)]);
  t.throws(() => model.check(both([1, 2, 9])), { message: /^data lacks 3/ });
  t.throws(() => model.check(both(ALL)), { message: /instead of/ });
});

test('history model: undoing a restore brings back all that it has dropped', (t) => {
  const model = modelOf(ALL);
  const restore = restoreOf(model);
  const to = withAll(model.momentOf(restore), model.check(both([1, 2, 8, 9]), [restore]));
  const undo: Rewind = { fromMs: 100, untilMs: 110, rule: 'moment', to };
  t.throws(() => model.check(both(ALL.slice(0, 6)), [undo]), { message: /^data lacks 7/ });
  t.deepEqual(model.check(both(ALL.slice(0, 7)), [undo]), [8, 9].map(writeOf));
});

test('history model: a drill has the backup, and changes nothing in production', (t) => {
  const model = modelOf(ALL);
  model.checkCopy(both([1, 2, 3]), restoreOf(model).to);
  t.throws(() => model.checkCopy(both([1]), restoreOf(model).to), { message: /^data lacks 2/ });
  t.deepEqual(model.check(both(ALL)), []);
});

test("history model: production must not have a drill's write, even after a restore", (t) => {
  const model = modelOf(ALL);
  model.confirmInDrill(100);
  t.like(
    t.throws(() => model.check(both([1, 2, 100, 9]), [restoreOf(model)])),
    { rule: 'drill' },
  );
  t.deepEqual(model.check(both(ALL)), []);
});

test('history model: a reachable database confirms writes from the beginning of a span to its end', (t) => {
  const model = modelOf([1_000, 2_000, 3_000, 6_000]);
  model.checkReachable({ fromMs: 0, untilMs: 45_000 });
  for (const [fromMs, untilMs] of [
    [-15_000, 30_000],
    [0, 55_000],
    [0, 61_000],
  ] as const)
    t.like(
      t.throws(() => model.checkReachable({ fromMs, untilMs })),
      { rule: 'reachable' },
    );
});

test('history model: reports cover every lost write', (t) => {
  const lost = [2, 3, 4].map(writeOf);
  checkReported(lost, 'data', [{ fromMs: 25, untilMs: 40 }]);
  t.throws(() => checkReported(lost, 'data', [{ fromMs: 26, untilMs: 39 }]), { message: /covers 2 4\./ });
  t.throws(() => checkReported(lost, 'data', []), { message: /covers 2\.\.4/ });
});

test('history model: the schema is that of the code', (t) => {
  checkSchema(2, 2);
  checkWaited([]);
  t.throws(() => checkWaited([2]), { message: /^version 2 has run on an older schema/ });
  t.like(
    t.throws(() => checkSchema(1, 2)),
    { rule: 'schema' },
  );
});

test('history plans: a seed repeats its plan, all actions occur, and restores have a backup', (t) => {
  t.deepEqual(planOf(7), planOf(7));
  const plans = Array.from({ length: 60 }, (_, seed) => planOf(seed).actions.map(({ kind }) => kind));
  t.is(new Set(plans.flat()).size, 17);
  for (const kinds of plans) t.notRegex(kinds.join().replace(/backup.*/, ''), /restore|drill|dead-disk/);
});
