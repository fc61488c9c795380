import test from 'ava';
import { PendingReads } from '#manager/consensus/reads.ts';

function setup() {
  const requests: Uint8Array[] = [];
  const answers: [readonly number[], number][] = [];
  const givenUp: number[] = [];
  const state = { canAsk: true };
  const reads = new PendingReads(Buffer.from('life'), {
    ask: (context) => {
      if (state.canAsk) requests.push(context);
      return state.canAsk;
    },
    answer: (ids, index) => void answers.push([ids, index]),
    giveUp: (ids) => void givenUp.push(...ids),
  });
  return { asked: requests, answered: answers, givenUp, state, reads };
}

const LATER = 1_000;

test('reads: reads that arrive during a request share the next one', (t) => {
  const { asked, answered, reads } = setup();
  for (const id of [1, 2, 3]) {
    reads.add(id, LATER);
    reads.flush();
  }
  t.is(asked.length, 1);
  reads.answered(asked[0] as Uint8Array, 10);
  t.is(asked.length, 2);
  reads.answered(asked[1] as Uint8Array, 12);
  t.deepEqual(answered, [
    [[1], 10],
    [[2, 3], 12],
  ]);
});

test('reads: an unanswered request is repeated, and its late answer counts for the reads before it', (t) => {
  const { asked, answered, reads } = setup();
  reads.add(1, LATER);
  reads.flush();
  for (let tick = 0; tick < 15; tick += 1) reads.tick(0);
  t.is(asked.length, 2);
  reads.add(2, LATER);
  reads.answered(asked[0] as Uint8Array, 5);
  reads.answered(asked[1] as Uint8Array, 7);
  t.deepEqual(answered, [[[1], 5]]);
  reads.answered(asked[2] as Uint8Array, 9);
  t.deepEqual(answered.at(-1), [[2], 9]);
});

test('reads: a read does not wait for the answer to an earlier request longer than a tick', (t) => {
  const { asked, answered, reads } = setup();
  for (const id of [1, 2]) {
    reads.add(id, LATER);
    reads.flush();
  }
  reads.tick(0);
  reads.answered(asked[1] as Uint8Array, 9);
  t.deepEqual(answered, [[[1, 2], 9]]);
});

test('reads: the answer to a request of an earlier process is ignored', (t) => {
  const { asked, answered, reads } = setup();
  reads.add(1, LATER);
  reads.flush();
  const context = Buffer.from(asked[0] as Uint8Array);
  context.write('past');
  reads.answered(context, 5);
  t.deepEqual(answered, []);
});

test('reads: without a leader they wait until they time out', (t) => {
  const { asked, givenUp, state, reads } = setup();
  state.canAsk = false;
  reads.add(1, 50);
  reads.add(2, LATER);
  reads.tick(10);
  t.deepEqual([asked.length, givenUp], [0, []]);
  reads.tick(50);
  t.deepEqual(givenUp, [1]);
  state.canAsk = true;
  reads.tick(60);
  t.is(asked.length, 1);
});
