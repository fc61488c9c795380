import { packBuffers, unpackBuffers } from '../packed.ts';
import type { ToClient } from '../protocol.ts';
import { compressTerms, expandTerms } from '../term-runs.ts';

/**
 * Limits on the entries applied in one turn of the event loop, a few milliseconds of work. A single entry may be
 * larger.
 */
const TURN_BYTES_MAX = 64 * 1024;
const TURN_ENTRIES_MAX = 256;

type Committed = Extract<ToClient, { readonly kind: 'committed' }>;

/**
 * Passes messages on in order, but splits committed entries over several turns of the event loop. Otherwise a long
 * backlog would be applied in one turn and delay all other events. `nextTurn` calls back in the next turn.
 */
export function throttleApply(
  receive: (message: ToClient) => void,
  nextTurn: (then: () => void) => unknown = inNextTurn,
): (message: ToClient) => void {
  let waiting: ToClient[] = [];
  let isPausing = false;
  const take = (message: ToClient): void => {
    if (message.kind !== 'committed') return receive(message);
    const [first, ...later] = splitByTurn(message);
    if (later.length > 0) waiting = [...later, ...waiting];
    isPausing = true;
    nextTurn(resume);
    receive(first as Committed);
  };
  const resume = (): void => {
    isPausing = false;
    while (!isPausing && waiting.length > 0) take(waiting.shift() as ToClient);
  };
  return (message) => {
    if (isPausing) waiting.push(message);
    else take(message);
  };
}

/** Needs two setImmediate calls: if a message arrives in the poll phase, the first callback still runs in the same turn. */
function inNextTurn(then: () => void): void {
  setImmediate(() => setImmediate(then));
}

/**
 * Splits a message into messages that fit one turn each. Outcomes and the request for a confirmation go with the last
 * one.
 */
function splitByTurn(message: Committed): Committed[] {
  const entries = unpackBuffers(message.data);
  const ends = turnEnds(entries);
  if (ends.length <= 1) return [message];
  const terms = expandTerms(message.terms);
  return ends.map((end, turn) => {
    const from = turn === 0 ? 0 : (ends[turn - 1] as number);
    const isLast = turn === ends.length - 1;
    return {
      kind: 'committed',
      firstIndex: message.firstIndex + from,
      terms: compressTerms(terms.slice(from, end)),
      data: packBuffers(entries.slice(from, end)),
      outcomes: isLast ? message.outcomes : { committed: [], lost: [], unknown: [] },
      asks: isLast && message.asks,
    };
  });
}

/** Returns the end position of each turn's entries. */
function turnEnds(entries: readonly Uint8Array[]): number[] {
  const ends: number[] = [];
  let from = 0;
  let bytes = 0;
  for (const [at, { length }] of entries.entries()) {
    const isFull = bytes + length > TURN_BYTES_MAX || at - from >= TURN_ENTRIES_MAX;
    if (isFull && at > from) {
      ends.push(at);
      from = at;
      bytes = 0;
    }
    bytes += length;
  }
  return [...ends, entries.length];
}
