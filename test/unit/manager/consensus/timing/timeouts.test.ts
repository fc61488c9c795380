import test from 'ava';
import { electionMsOf, type Measurements, syncMsOf } from '#manager/consensus/timing/timeout-tuner.ts';

const LEAST_MS = 150;
const LAN = [0, 10, 0, 0, 10];

function electionMs(measured: Partial<Measurements>): number {
  return electionMsOf({ roundTripsMs: [LAN, LAN], syncMs: 5, leaderlessTerms: 0, ...measured }, LEAST_MS);
}

test('timeouts: the least one holds on a LAN, without measurements, and after one interruption', (t) => {
  t.is(electionMs({}), LEAST_MS);
  t.is(electionMs({ roundTripsMs: [] }), LEAST_MS);
  t.is(electionMs({ roundTripsMs: [[...LAN, 7_000], LAN] }), LEAST_MS);
});

test('timeouts: three round trips to the farthest member, from the first measurement on', (t) => {
  t.is(electionMs({ roundTripsMs: [LAN, [330, 330, 330]] }), 990);
  t.is(electionMs({ roundTripsMs: [[200]] }), 600);
});

test('timeouts: round trips that lost packets prolong add at most two seconds', (t) => {
  t.is(electionMs({ roundTripsMs: [[0, 0, 0, 0, 200, 600, 1_400]] }), 1_200);
  t.is(electionMs({ roundTripsMs: [[0, 0, 0, 0, 6_000, 7_000]] }), 2_000);
});

test('timeouts: two disk writes, unless only one was slow', (t) => {
  t.is(electionMs({ syncMs: syncMsOf([2, 300, 300]) }), 600);
  t.is(electionMs({ syncMs: syncMsOf([2, 2, 3_000]) }), LEAST_MS);
});

test('timeouts: each election after a failed one takes twice as long, within limits', (t) => {
  const after = [1, 2, 3, 4, 50].map((leaderlessTerms) => electionMs({ leaderlessTerms }));
  t.deepEqual(after, [150, 300, 600, 1_200, 1_200]);
  t.is(electionMs({ syncMs: 60_000, leaderlessTerms: 50 }), 10_000);
});
