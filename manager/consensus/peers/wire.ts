import type { Entry, EntryType, Message, MessageType } from 'raft-ts';
import { codeOf, FAILURES, type FailureCode, messageOf, ShoalError } from '#proto/base/errors.ts';
import type { RaftFrame, RaftEntry as WireEntry, RaftMessage as WireMessage } from '#proto/gen/shoal.ts';
import { decode, type EncodableMessage, encode } from '#proto/rpc/codec.ts';
import { snapshotInfoFromWire, snapshotOf } from '../snapshots/snapshot-info.ts';

/*
 * Converts between the types of raft-ts and the protobuf messages between managers, in which a missing number means 0.
 */

const NOTHING = new Uint8Array();

export function messageToWire(message: Message): EncodableMessage<WireMessage> {
  return { ...headToWire(message), entries: message.entries };
}

/** Converts a message without its entries. */
export function headToWire(message: Message): EncodableMessage<WireMessage> {
  const { type, to, from, term, logTerm, index, commit, vote, reject, rejectHint, context } = message;
  const head = { type, to, from, term, logTerm, index, commit, vote, reject, rejectHint, context };
  if (message.snapshot === undefined) return head;
  return { ...head, snapshot: decode('RaftSnapshotMeta', message.snapshot.data) };
}

/** Returns the Raft message. Entry data are views of the received buffer. */
export function messageFromWire(wire: WireMessage): Message {
  const { to, from, term, logTerm, index, commit, vote, reject, rejectHint } = wire;
  return {
    type: wire.type as MessageType,
    to,
    from,
    term,
    logTerm,
    index,
    commit,
    vote,
    reject,
    rejectHint,
    entries: wire.entries.map(readEntry),
    ...(wire.context.length > 0 && { context: wire.context }),
    ...(wire.snapshot && { snapshot: snapshotOf(snapshotInfoFromWire(wire.snapshot)) }),
  };
}

function readEntry(wire: WireEntry): Entry {
  const { type, term, index, data } = wire;
  return { type: type as EntryType, term, index, data };
}

/** Encodes one frame of a line between managers. */
export function encodeFrame(frame: EncodableMessage<RaftFrame>): Uint8Array {
  return encode('RaftFrame', frame);
}

/** Decodes a frame; byte fields are views of `content`. Throws if the bytes are invalid. */
export function decodeFrame(content: Uint8Array): RaftFrame {
  return decode('RaftFrame', content);
}

/** Returns the frame that refuses a connection with this error. */
export function refusalFrame(error: unknown): EncodableMessage<RaftFrame> {
  return { refusal: { code: codeOf(error), message: messageOf(error) } };
}

/** Returns the error with which the other end refused the connection; undefined for other frames. */
export function refusalErrorIn({ refusal }: RaftFrame): ShoalError | undefined {
  if (!refusal) return undefined;
  const { code, message } = refusal;
  return new ShoalError(Object.hasOwn(FAILURES, code) ? (code as FailureCode) : 'INTERNAL', message);
}

/** Approximate size of an encoded message. */
export function messageBytes(message: Message): number {
  let bytes = 64 + (message.context ?? NOTHING).length + (message.snapshot?.data ?? NOTHING).length;
  for (const entry of message.entries ?? []) bytes += 24 + entry.data.length;
  return bytes;
}
