import { invalid } from '#proto/base/errors.ts';

const DEFAULT = 'ctrl-p,ctrl-q';

/** Parses detach keys such as `ctrl-p,ctrl-q`, `a,b` or `ctrl-@`. Throws INVALID_ARGUMENT for any other text. */
export function parseDetachKeys(text: string | null | undefined): Buffer {
  const keys = (text || DEFAULT).split(',').map((key) => {
    if (key.length === 1) return key.charCodeAt(0);
    const letter = /^ctrl-([a-z@[\\\]^_])$/.exec(key)?.[1];
    if (letter === undefined)
      throw invalid(`Invalid detach keys (${text}) provided: unknown character: '${key}'`);
    return letter.toUpperCase().charCodeAt(0) - 64;
  });
  return Buffer.from(keys);
}

/** Searches a client's input for the detach keys. */
export class DetachScanner {
  readonly #keys: Buffer;
  #matched = 0;

  constructor(keys: Buffer) {
    this.#keys = keys;
  }

  /** Returns the input to pass on, and whether the detach keys are complete. */
  scan(input: Buffer): { pass: Buffer; detached: boolean } {
    const pass: number[] = [];
    for (const byte of input) {
      if (byte === this.#keys[this.#matched]) {
        this.#matched += 1;
        if (this.#matched === this.#keys.length) return { pass: Buffer.from(pass), detached: true };
        continue;
      }
      pass.push(...this.#keys.subarray(0, this.#matched));
      this.#matched = byte === this.#keys[0] ? 1 : 0;
      if (this.#matched === 0) pass.push(byte);
    }
    return { pass: Buffer.from(pass), detached: false };
  }
}
