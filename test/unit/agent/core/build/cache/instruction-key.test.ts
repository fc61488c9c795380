import test from 'ava';
import { keyOf, unkeyed } from '#agent/core/build/cache/instruction-key.ts';

test('key: differs for any other value, name, type or order of a list', (t) => {
  const inputs = [
    ...[{}, { a: 1 }, { a: '1' }, { b: 1 }, { a: null }, { a: false }, { a: '' }, { a: [] }, { a: {} }],
    ...[{ a: ['x', 'y'] }, { a: ['y', 'x'] }, { a: ['x,y'] }, { a: [{ b: 1 }] }, { a: [{ b: 2 }] }],
  ];
  t.is(new Set(inputs.map(keyOf)).size, inputs.length);
});

test('key: ignores the order of properties, undefined ones and unkeyed values', (t) => {
  t.is(keyOf({ a: 1, b: { c: 2, d: undefined, e: unkeyed('/tmp') } }), keyOf({ b: { c: 2 }, a: 1 }));
});

test('key: a value that JSON would lose is refused', (t) => {
  for (const value of [new Map([[1, 2]]), new Set([1]), () => 1, Number.NaN, new Date()])
    t.throws(() => keyOf({ nested: [{ value }] }), { message: /must be a plain value/ });
});
