import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { maybeReadText } from '#agent/core/linux/files/maybe-read.ts';
import type { Log } from '#proto/base/log.ts';

const NOTES_MAX = 100;

/**
 * Notes on state that was lost because a file was damaged. The notes are stored in a file, so the node keeps warning across
 * restarts until an operator deletes that file.
 */
export class DamageNotes {
  readonly #path: string;
  readonly #log: Pick<Log, 'error'>;

  constructor(dataRoot: string, { log }: { readonly log: Pick<Log, 'error'> }) {
    this.#path = join(dataRoot, 'damaged.txt');
    this.#log = log;
  }

  /** `note` names the file, what was lost and the remedy. */
  add(note: string): void {
    this.#log.error('a file was damaged', { reason: note });
    const notes = new Set([...this.#read(), note.replaceAll('\n', ' ')]);
    try {
      writeFileSync(this.#path, `${[...notes].slice(-NOTES_MAX).join('\n')}\n`, { flush: true });
    } catch (err) {
      this.#log.error('cannot store the note on a damaged file', { err });
    }
  }

  /** Returns the message of the node's condition; undefined without notes. */
  summary(): string | undefined {
    const notes = this.#read();
    if (notes.length === 0) return undefined;
    const more = notes.length > 1 ? ` (and ${notes.length - 1} more)` : '';
    return `${notes.at(-1)}${more}. This warning ends when you delete ${this.#path}`;
  }

  #read(): string[] {
    return maybeReadText(this.#path)?.split('\n').filter(Boolean) ?? [];
  }
}
