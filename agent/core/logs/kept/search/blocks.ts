import { BLOCK_BYTES } from '../log-file.ts';
import { overlaps, type Span, type Stamp } from '../stamps.ts';

/** A part of a task's log. It stays valid when its file is rotated or compressed. */
export interface Block {
  readonly name: Stamp;
  readonly offset: number;
  readonly bytes: number;
  /** Undefined if the block was not scanned. */
  readonly span: Span | undefined;
  /** The bytes before it are lost, or are not read. */
  readonly isAfterGap: boolean;
}

export interface PlannedBlock extends Block {
  readonly index: number;
  /** It is read only for the beginnings of later lines. */
  readonly isLeadIn: boolean;
}

/** Returns the indexes of the blocks that may have lines in a range. */
export function indexesIn(blocks: readonly Block[], range: Span): number[] {
  return blocks.flatMap(({ span }, index) => (span === undefined || overlaps(span, range) ? index : []));
}

/** Returns what must be read for the lines that end in some blocks. `indexes` rise, and may end with that of a future block. */
export function planReading(blocks: readonly Block[], indexes: readonly number[]): PlannedBlock[] {
  return indexes.flatMap((wanted, place) => {
    const next = (indexes[place - 1] ?? -1) + 1;
    const from = Math.max(next, leadInOf(blocks, wanted));
    return blocks.slice(from, wanted + 1).map((block, at) => ({
      ...block,
      index: from + at,
      isLeadIn: from + at < wanted,
      isAfterGap: block.isAfterGap || (at === 0 && from > next),
    }));
  });
}

/**
 * Returns the index at which reading must begin, so that the lines that end in a block are whole. That fails only for a line
 * that stays unfinished while the task writes more than a block to its other stream.
 */
function leadInOf(blocks: readonly Block[], index: number): number {
  let from = index;
  for (let bytes = 0; from > 0 && bytes < BLOCK_BYTES;) bytes += blocks[--from]?.bytes ?? 0;
  return from;
}
