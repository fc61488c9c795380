import { invalid, type ShoalError } from '#proto/base/errors.ts';
import { nameOf } from '#proto/image/tar-entry.ts';
import { resolveLinks } from '../../core/linux/files/root-path.ts';
import { kindOf, type ListedFile } from './packets.ts';
import type { FileTarget } from './receive.ts';

/** Limit on the total size of the files. A Dockerfile has only a few kilobytes. */
const BYTES_MAX = 16 * 1024 * 1024;
const FILES_MAX = 1_000;

interface TextFile {
  readonly stat: ListedFile;
  readonly parts: Uint8Array[];
}

/** Small files that a client sends, such as the Dockerfile, in memory. */
export class TextFiles implements FileTarget {
  readonly #files = new Map<string, TextFile>();
  readonly #incomplete = new Map<number, TextFile>();
  #bytes = 0;

  add(stat: ListedFile, number: number): boolean {
    if (this.#files.size >= FILES_MAX) throw notADockerfile(`more than ${FILES_MAX} files`);
    const file = { stat, parts: [] };
    this.#files.set(stat.path, file);
    if (kindOf(stat.mode) !== 'file' || stat.linkname !== '') return false;
    this.#incomplete.set(number, file);
    return true;
  }

  write(number: number, data: Uint8Array): Promise<void> {
    const file = this.#incomplete.get(number);
    if (!file) throw notADockerfile(`content that was not requested (file ${number})`);
    this.#bytes += data.length;
    if (this.#bytes > BYTES_MAX) throw notADockerfile(`more than ${BYTES_MAX} bytes`);
    if (data.length > 0) file.parts.push(data);
    else this.#incomplete.delete(number);
    return Promise.resolve();
  }

  get isIncomplete(): boolean {
    return this.#incomplete.size > 0;
  }

  finish(): Promise<void> {
    return Promise.resolve();
  }

  [Symbol.asyncDispose](): Promise<void> {
    return Promise.resolve();
  }

  /** Returns the content of a file; undefined if there is none with this name. Follows links among the sent files. */
  read(name: string): string | undefined {
    const path = resolveLinks(nameOf(name), (part) => this.#linkAt(part));
    const found = this.#files.get(path);
    // A hard link names the file that was sent first.
    const file = this.#files.get(found?.stat.linkname || path);
    if (!found || !file || kindOf(found.stat.mode) !== 'file') return undefined;
    return Buffer.concat(file.parts).toString();
  }

  #linkAt(path: string): string | undefined {
    const stat = this.#files.get(path)?.stat;
    return stat && kindOf(stat.mode) === 'symlink' ? stat.linkname : undefined;
  }
}

function notADockerfile(what: string): ShoalError {
  return invalid(`the build client sent ${what} instead of a Dockerfile`);
}
