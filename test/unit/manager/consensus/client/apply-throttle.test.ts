import test from 'ava';
import { throttleApply } from '#manager/consensus/client/apply-throttle.ts';
import { packBuffers, unpackBuffers } from '#manager/consensus/packed.ts';
import type { TermRun, ToClient } from '#manager/consensus/protocol.ts';

const NOTHING = { committed: [], lost: [], unknown: [] };

/** Records the entries that pass in each turn of a simulated event loop. */
class Loop {
  readonly turns: ToClient[][] = [[]];
  readonly hear: (message: ToClient) => void;
  #next: (() => void)[] = [];

  constructor() {
    this.hear = throttleApply(
      (message) => void (this.turns.at(-1) as ToClient[]).push(message),
      (then) => this.#next.push(then),
    );
  }

  /** Runs turns until none is requested. */
  run(): void {
    while (this.#next.length > 0) {
      const due = this.#next;
      this.#next = [];
      this.turns.push([]);
      for (const then of due) then();
    }
  }
}

function committed(firstIndex: number, sizes: readonly number[], terms?: readonly TermRun[]): ToClient {
  const data = packBuffers(sizes.map((size, at) => new Uint8Array(size).fill(at)));
  return {
    kind: 'committed',
    firstIndex,
    terms: terms ?? [{ term: 1, count: sizes.length }],
    data,
    outcomes: { ...NOTHING, lost: [7] },
    asks: true,
  };
}

/** Index, term and first byte of each entry. */
function entriesOf(messages: readonly ToClient[]): (readonly [number, number, number | undefined])[] {
  return messages.flatMap((message) => {
    if (message.kind !== 'committed') return [];
    const terms = message.terms.flatMap(({ term, count }) => Array<number>(count).fill(term));
    return unpackBuffers(message.data).map((entry, at) => {
      return [message.firstIndex + at, terms[at] as number, entry[0]] as const;
    });
  });
}

test('throttle: large entries are applied one per turn, in order and with their terms', (t) => {
  const loop = new Loop();
  const terms = [
    { term: 3, count: 1 },
    { term: 4, count: 3 },
  ];
  loop.hear(committed(10, [60_000, 60_000, 60_000, 60_000], terms));
  loop.run();
  t.deepEqual(
    loop.turns.filter((turn) => turn.length > 0).map((turn) => entriesOf(turn)),
    [[[10, 3, 0]], [[11, 4, 1]], [[12, 4, 2]], [[13, 4, 3]]],
  );
});

test('throttle: small entries are applied together, in the original message', (t) => {
  const loop = new Loop();
  const message = committed(1, [100, 100, 100]);
  loop.hear(message);
  t.is(loop.turns[0]?.[0], message);
});

test('throttle: a single entry is applied at once, whatever its size', (t) => {
  const loop = new Loop();
  loop.hear(committed(1, [1_000_000, 10]));
  t.deepEqual(entriesOf(loop.turns[0] as ToClient[]), [[1, 1, 0]]);
});

test('throttle: many small entries are applied in several turns', (t) => {
  const loop = new Loop();
  loop.hear(committed(1, Array<number>(600).fill(1)));
  loop.run();
  t.true(loop.turns.every((turn) => entriesOf(turn).length < 600));
  t.is(loop.turns.flatMap(entriesOf).length, 600);
});

test('throttle: proposal outcomes are passed on once, with the last entries', (t) => {
  const loop = new Loop();
  loop.hear(committed(1, [60_000, 60_000]));
  loop.run();
  const parts = loop.turns.flat().flatMap((message) => (message.kind === 'committed' ? [message] : []));
  t.deepEqual(
    parts.map(({ outcomes, asks }) => [outcomes.lost, asks]),
    [
      [[], false],
      [[7], true],
    ],
  );
});

test('throttle: later messages wait for delayed entries', (t) => {
  const loop = new Loop();
  loop.hear(committed(1, [60_000, 60_000]));
  loop.hear({ kind: 'confirm-applied' });
  loop.hear(committed(3, [1]));
  t.is(loop.turns.flat().length, 1);
  loop.run();
  const received = loop.turns
    .flat()
    .map((message) => (message.kind === 'committed' ? message.firstIndex : message.kind));
  t.deepEqual(received, [1, 2, 'confirm-applied', 3]);
});
