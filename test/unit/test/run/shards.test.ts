import test from 'ava';
import { namesInShard, parseShard, shardLine } from '../../../run/shards.ts';

function job(name: string, wallMs: number, cpus = 1) {
  return { name, wallMs, load: { cpus, memoryGb: 1 } };
}

function shardsOf(jobs: readonly ReturnType<typeof job>[], count: number): string[][] {
  return Array.from({ length: count }, (_, at) => [...namesInShard(jobs, { index: at + 1, count })]);
}

test('shards: each job is in exactly one, whatever the order of the jobs', (t) => {
  const jobs = [...'abcdefghij'].map((name, at) => job(name, at % 3));
  for (const count of [1, 2, 3, 7, 12]) {
    t.is(shardsOf(jobs, count).flat().sort().join(''), 'abcdefghij');
    t.deepEqual(shardsOf(jobs.toReversed(), count), shardsOf(jobs, count));
  }
});

test('shards: are balanced by duration and CPUs, not by the number of jobs', (t) => {
  const jobs = [job('a', 1), job('b', 2), job('c', 3), job('heavy', 3, 2)];
  t.deepEqual(shardsOf(jobs, 2), [['heavy'], ['c', 'b', 'a']]);
});

test('shards: I/N counts from 1', (t) => {
  t.deepEqual(parseShard('8/8'), { index: 8, count: 8 });
  for (const text of ['0/8', '9/8', '1/0', '1', '', '1/2/3', '1.5/2', '1/257'])
    t.is(parseShard(text), undefined, text);
});

test('shards: the last line gives a verdict on the shard alone', (t) => {
  const lineOf = (passed: number) => shardLine({ index: 2, count: 8 }, { passed, own: 3, all: 20 }, 'abc');
  t.is(
    lineOf(3),
    'Shard 2/8 has passed: 3 of its 3 jobs have passed with the code abc. It shows nothing about the other 17 jobs of the release check.',
  );
  t.regex(lineOf(2), /^Shard 2\/8 has not passed: 2 of its 3 jobs/);
});
