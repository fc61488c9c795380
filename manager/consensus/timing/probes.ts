import type { Message, MessageType } from 'raft-ts';

/*
 * Probes measure the round-trip time between any two members over the Raft connections. They use message types unknown to
 * raft-ts and carry no term, so managers of release 0.3.0 ignore them.
 */

export const PROBE_EVERY_TICKS = 25;

const PROBE = 100 as MessageType;
const ANSWER = 101 as MessageType;
const BYTES = 32;

export interface Probe {
  readonly isAnswer: boolean;
  /** Tick of the probing member at which it sent the probe. */
  readonly tick: number;
  /** Duration of a disk write on the sender. */
  readonly syncMs: number;
  /** How much longer than the election timeout the sender waits for a silent leader. */
  readonly graceMs: number;
  /** Raft id of the sender's leader; 0 if it knows none. */
  readonly leader: number;
}

export function encodeProbe(
  from: number,
  to: number,
  { isAnswer, tick, syncMs, graceMs, leader }: Probe,
): Message {
  const context = new Uint8Array(BYTES);
  const view = new DataView(context.buffer);
  view.setFloat64(0, tick);
  view.setFloat64(8, syncMs);
  view.setFloat64(16, graceMs);
  view.setFloat64(24, leader);
  return { type: isAnswer ? ANSWER : PROBE, from, to, term: 0, context };
}

/** Returns undefined if the message is not a valid probe or answer. Later releases may append fields. */
export function decodeProbe({ type, context }: Message): Probe | undefined {
  if ((type !== PROBE && type !== ANSWER) || context === undefined || context.length < BYTES)
    return undefined;
  const view = new DataView(context.buffer, context.byteOffset, BYTES);
  const numbers = {
    tick: view.getFloat64(0),
    syncMs: view.getFloat64(8),
    graceMs: view.getFloat64(16),
    leader: view.getFloat64(24),
  };
  return Object.values(numbers).every(Number.isFinite)
    ? { isAnswer: type === ANSWER, ...numbers }
    : undefined;
}
