import test from 'ava';
import type { EntryType, Message, MessageType } from 'raft-ts';
import { NO_MEMBERSHIP } from '#manager/consensus/log/membership.ts';
import { encodeBatch } from '#manager/consensus/peers/batch-frame.ts';
import { decodeFrame, encodeFrame, messageFromWire, messageToWire } from '#manager/consensus/peers/wire.ts';
import { snapshotOf } from '#manager/consensus/snapshots/snapshot-info.ts';
import fc from '#test/support/fast-check.ts';

/* Numbers at which the length of their encoding changes, up to the largest. */
const number = fc.oneof(
  fc.nat(300),
  fc.maxSafeNat(),
  fc.constantFrom(0, 127, 128, 16_383, 16_384, 2 ** 32 - 1, 2 ** 32, Number.MAX_SAFE_INTEGER),
);
const entry = fc.record({
  type: fc.constantFrom(0, 1, 2) as fc.Arbitrary<EntryType>,
  term: number,
  index: number,
  data: fc.uint8Array({ maxLength: 400 }),
});
const message: fc.Arbitrary<Message> = fc.record(
  {
    type: fc.nat(20) as fc.Arbitrary<MessageType>,
    to: number,
    from: number,
    term: number,
    logTerm: number,
    index: number,
    commit: number,
    vote: number,
    reject: fc.boolean(),
    rejectHint: number,
    entries: fc.array(entry, { maxLength: 8 }),
    context: fc.uint8Array({ minLength: 1, maxLength: 20 }),
  },
  { requiredKeys: ['type', 'to', 'from', 'term'] },
);

function read(frame: Uint8Array): Message[] {
  return (decodeFrame(frame).batch?.messages ?? []).map(messageFromWire);
}

test('batch frame: same bytes as the general encoder', async (t) => {
  await fc.assert(
    fc.property(fc.array(message, { maxLength: 5 }), (messages) => {
      const plain = encodeFrame({ batch: { messages: messages.map(messageToWire) } });
      t.deepEqual(read(Buffer.from(encodeBatch(messages))), read(Buffer.from(plain)));
    }),
  );
});

test('batch frame: a large and an empty entry fit one frame', (t) => {
  const entries = [1_500_000, 0, 127, 128].map((bytes, at) => ({
    type: 0 as const,
    term: 3,
    index: 9 + at,
    data: Buffer.alloc(bytes, at),
  }));
  const [received] = read(encodeBatch([{ type: 3, to: 2, from: 1, term: 3, entries }])) as [Message];
  t.deepEqual(
    received.entries?.map(({ index, data }) => [
      index,
      data.length,
      data.every((byte) => byte === index - 9),
    ]),
    entries.map(({ index, data }) => [index, data.length, true]),
  );
});

test('batch frame: the metadata of a snapshot is kept', (t) => {
  const snapshot = snapshotOf({ index: 8, term: 2, membership: NO_MEMBERSHIP });
  const [received] = read(encodeBatch([{ type: 7, to: 2, from: 1, term: 3, snapshot }])) as [Message];
  t.deepEqual(received.snapshot?.meta, snapshot.meta);
});
