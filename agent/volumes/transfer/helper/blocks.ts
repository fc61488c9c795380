import { readSync, writeFileSync } from 'node:fs';
import { frameOf } from '#proto/rpc/frames.ts';
import { PEER_ENDED } from './protocol.ts';

/*
 * A list on a blocking descriptor: frames that each hold a JSON array, and then an empty frame. The reader takes no byte
 * after that frame, so that rsync can continue on the same descriptor.
 */

const BLOCK_ITEMS = 256;
/** Enough for BLOCK_ITEMS paths of 4,096 bytes that are all escaped. */
const BLOCK_BYTES_MAX = 8 * 1024 * 1024;

/** Writes one list. */
export class ListWriter<Item> {
  readonly #fd: number;
  #items: Item[] = [];

  constructor(fd: number) {
    this.#fd = fd;
  }

  add(item: Item): void {
    if (this.#items.push(item) === BLOCK_ITEMS) this.#flush();
  }

  end(): void {
    this.#flush();
    this.#write('');
  }

  #flush(): void {
    this.#write(JSON.stringify(this.#items));
    this.#items = [];
  }

  #write(text: string): void {
    writeFileSync(this.#fd, frameOf(Buffer.from(text, 'latin1')));
  }
}

/** Yields the items of a list. Throws if the list is cut off or damaged. */
export function* readList<Item>(fd: number): Generator<Item, void, undefined> {
  for (;;) {
    const length = readExactly(fd, 4).readUInt32LE();
    if (length === 0) return;
    if (length > BLOCK_BYTES_MAX) throw new Error(`a list of files has a block of ${length} bytes`);
    yield* JSON.parse(readExactly(fd, length).toString('latin1')) as Item[];
  }
}

function readExactly(fd: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length);
  for (let at = 0; at < length;) {
    const count = readSync(fd, bytes, at, length - at, null);
    if (count === 0) throw new Error(PEER_ENDED);
    at += count;
  }
  return bytes;
}
