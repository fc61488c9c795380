import type { TarEntry, TarSink } from '#proto/image/tar-entry.ts';
import { headerOf, paddingOf, TAR_END } from '#proto/image/tar-writer.ts';
import { TarReader } from './reader.ts';

/** Maps an old modification time to the new one, both in seconds since the epoch. */
export type TimeChange = (mtime: number) => number;

/** Rewrites the entries of an archive with changed modification times. */
class TimeChanger implements TarSink {
  readonly #change: TimeChange;
  #written: Buffer[] = [];
  #size = 0;

  constructor(change: TimeChange) {
    this.#change = change;
  }

  entry(entry: TarEntry): void {
    this.#size = entry.size;
    this.#written.push(headerOf({ ...entry, mtime: this.#change(entry.mtime) }));
  }

  data(bytes: Buffer): void {
    this.#written.push(Buffer.from(bytes));
  }

  hole(bytes: number): void {
    this.#written.push(Buffer.alloc(bytes));
  }

  endEntry(): void {
    this.#written.push(paddingOf(this.#size));
  }

  take(): Buffer {
    const written = Buffer.concat(this.#written);
    this.#written = [];
    return written;
  }
}

/** Returns the archive with `change` applied to the modification time of each entry. */
export async function* withTimes(
  change: TimeChange,
  archive: AsyncIterable<Buffer> | Iterable<Buffer>,
): AsyncGenerator<Buffer> {
  const changer = new TimeChanger(change);
  const reader = new TarReader(changer);
  for await (const chunk of archive) {
    reader.write(chunk);
    const written = changer.take();
    if (written.length > 0) yield written;
  }
  reader.end();
  yield Buffer.concat([changer.take(), TAR_END]);
}
