import { closeSync, ftruncateSync, openSync } from 'node:fs';
import type { TunnelNetwork } from './config.ts';
import { mapFile } from './native.ts';

/** Size of the window in packets. Packets of different flows can be reordered by a few hundred positions. */
const WINDOW = 2_048;
/** Size of a window in 32-bit words: the newest counter, then one bit for each counter. */
const REPLAY_WORDS = 1 + WINDOW / 32;

/** Recognizes packets that arrive a second time, by their counters. */
export class ReplayWindow {
  readonly #words: Uint32Array;
  readonly #seen: Uint32Array;

  /** `words` is the saved state of a window, or all zeros for a new one. */
  constructor(words: Uint32Array = new Uint32Array(REPLAY_WORDS)) {
    this.#words = words;
    this.#seen = words.subarray(1);
  }

  get words(): Uint32Array {
    return this.#words;
  }

  /** Records a packet's counter (1 or more). Returns false if it was recorded before, or is older than the window. */
  add(counter: number): boolean {
    const newest = this.#words[0] as number;
    if (counter > newest) this.#advance(newest, counter);
    else if (newest - counter >= WINDOW) return false;
    const word = (counter % WINDOW) >>> 5;
    const bit = 1 << (counter & 31);
    const seen = this.#seen[word] as number;
    this.#seen[word] = seen | bit;
    return (seen & bit) === 0;
  }

  #advance(newest: number, counter: number): void {
    if (counter - newest >= WINDOW) this.#seen.fill(0);
    else
      for (let skipped = newest + 1; skipped <= counter; skipped++)
        this.#seen[(skipped % WINDOW) >>> 5] =
          (this.#seen[(skipped % WINDOW) >>> 5] as number) & ~(1 << (skipped & 31));
    this.#words[0] = counter;
  }
}

/** Identifies a session: the label of its datagrams (key id and VXLAN id), the sender's address, and the session's id. */
export type SessionName = readonly [label: number, from: number, high: number, low: number];

/** An entry ("place") of the file has the session's name, then its window, in 32-bit words. Label 0 marks a free entry. */
const NAME_WORDS = 4;
const PLACE_WORDS = NAME_WORDS + REPLAY_WORDS;
/** Capacity in sessions; one lasts until a key is replaced or a node restarts. Only entries in use take up space. */
const PLACES = 1 << 15;

/**
 * The replay windows of all sessions, in a memory-mapped file, so that a restarted process refuses replays of packets that
 * its predecessor accepted, even after a crash. The file contains no secrets.
 */
export class ReplayMemory {
  readonly #words: Uint32Array;
  readonly #places = new Map<string, number>();
  #free: number[] = [];

  constructor(path: string) {
    const bytes = PLACES * PLACE_WORDS * Uint32Array.BYTES_PER_ELEMENT;
    const file = openSync(path, 'a+', 0o600);
    try {
      ftruncateSync(file, bytes);
      this.#words = new Uint32Array(mapFile(file, bytes));
    } finally {
      closeSync(file);
    }
    this.retain(() => true);
  }

  /** Returns the window of a session from which a packet was accepted before. */
  find(name: SessionName): Uint32Array | undefined {
    const place = this.#places.get(name.join());
    return place === undefined ? undefined : this.#windowAt(place);
  }

  /** Copies the window of a new session into the file, and returns the copy. If the file is full, returns `window` itself. */
  keep(name: SessionName, window: Uint32Array): Uint32Array {
    const place = this.#free.pop();
    if (place === undefined) return window;
    const kept = this.#windowAt(place);
    kept.set(window);
    this.#words.set(name, place * PLACE_WORDS);
    this.#places.set(name.join(), place);
    return kept;
  }

  /** Forgets the sessions whose label is not valid any more, because their key was removed. */
  retain(isValid: (label: number) => boolean): void {
    this.#places.clear();
    this.#free = [];
    for (let place = PLACES - 1; place >= 0; place--) {
      const at = place * PLACE_WORDS;
      const label = this.#words[at] as number;
      if (label !== 0 && isValid(label))
        this.#places.set(this.#words.subarray(at, at + NAME_WORDS).join(), place);
      else {
        if (label !== 0) this.#words[at] = 0;
        this.#free.push(place);
      }
    }
  }

  #windowAt(place: number): Uint32Array {
    const at = place * PLACE_WORDS + NAME_WORDS;
    return this.#words.subarray(at, at + REPLAY_WORDS);
  }
}

/**
 * Returns a test of whether a label can still be valid: false only if its network is listed and lacks its key. Labels of
 * unlisted networks stay valid, because a network without local containers may return with the same keys.
 */
export function labelsInUse(
  networks: readonly Pick<TunnelNetwork, 'vni' | 'keys'>[],
): (label: number) => boolean {
  const keys = new Map(networks.map((network) => [network.vni, new Set(network.keys.map(({ id }) => id))]));
  return (label) => keys.get(label & 0xffffff)?.has(label >>> 24) ?? true;
}
