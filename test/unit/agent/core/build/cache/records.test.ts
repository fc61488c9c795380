import test from 'ava';
import { recordTest } from '#agent/core/build/cache/filters.ts';
import { type CacheRecord, type CacheRule, chooseRemovals } from '#agent/core/build/cache/records.ts';

const MB = 1_000_000;
const HOUR_MS = 3_600_000;
const NOW_MS = 100 * HOUR_MS;

function record(id: string, changes: Partial<CacheRecord> = {}): CacheRecord {
  return {
    ...{ id, kind: 'regular', description: `RUN ${id}`, bytes: 10 * MB, createdAtMs: 0, usedAtMs: 0 },
    ...{ useCount: 1, parents: [], inUse: false, shared: false },
    ...changes,
  };
}

/** Three records, last used 30, 20 and 10 hours ago. */
const THREE = [30, 20, 10].map((hours) => record(`h${hours}`, { usedAtMs: NOW_MS - hours * HOUR_MS }));

function removed(records: readonly CacheRecord[], rule: CacheRule, freeBytes = 0): string[] {
  return chooseRemovals(records, rule, { nowMs: NOW_MS, freeBytes }).map(({ id }) => id);
}

test('no limits: removes everything, least recently used first', (t) => {
  t.deepEqual(removed(THREE.toReversed(), {}), ['h30', 'h20', 'h10']);
});

test('in use or shared with an image: kept; with `all`, shared records are removed as well', (t) => {
  const records = [record('busy', { inUse: true }), record('shared', { shared: true }), record('free')];
  t.deepEqual(removed(records, {}), ['free']);
  t.deepEqual(removed(records, { all: true }).sort(), ['free', 'shared']);
});

test('instructions of one build: later ones are removed first', (t) => {
  const instructions = [1, 2, 3].map((number) => record(`step${number}`, { createdAtMs: number }));
  t.deepEqual(removed(instructions, { usedBytesMax: 10 * MB }), ['step3', 'step2']);
});

test('age: keeps what was used within the time', (t) => {
  t.deepEqual(removed(THREE, { keepMs: 15 * HOUR_MS }), ['h30', 'h20']);
});

test('limits: removes until the cache is small enough or enough of the disk is free', (t) => {
  t.deepEqual(removed(THREE, { reservedBytes: 20 * MB }), ['h30']);
  t.deepEqual(removed(THREE, { usedBytesMax: 30 * MB }), []);
  t.deepEqual(removed(THREE, { usedBytesMax: 10 * MB }), ['h30', 'h20']);
  t.deepEqual(removed(THREE, { freeBytesMin: 25 * MB }, 10 * MB), ['h30', 'h20']);
  t.deepEqual(removed(THREE, { freeBytesMin: 25 * MB }, 25 * MB), []);
  t.deepEqual(removed(THREE, { freeBytesMin: 99 * MB, reservedBytes: 20 * MB }), ['h30']);
});

test('filters: all conditions of one filter, or those of another', (t) => {
  const records = [record('ab1'), record('cd2', { kind: 'exec.cachemount' }), record('ab3', { inUse: true })];
  const found = (...filters: string[]): string[] => records.filter(recordTest(filters)).map(({ id }) => id);
  t.deepEqual(found(''), ['ab1', 'cd2', 'ab3']);
  t.deepEqual(found('id~=ab,inuse'), ['ab3']);
  t.deepEqual(found('type==exec.cachemount', 'id==ab1'), ['ab1', 'cd2']);
  t.deepEqual(found('inuse=false,type!=exec.cachemount'), ['ab1']);
  t.throws(() => recordTest(['color==red']), { message: /invalid build cache filter "color==red"/ });
});
