import { readFileSync } from 'node:fs';
import { invalid } from '#proto/base/errors.ts';
import { decodeText } from '#proto/base/text.ts';

/** Returns the text of a file that the user has named. `bytes` is its content, if that is read already. */
export function readTextFile(path: string, bytes: Uint8Array = readFileSync(path)): string {
  try {
    return decodeText(bytes);
  } catch (cause) {
    throw invalid(`${path} is binary or has another encoding: save it as text in UTF-8`, { cause });
  }
}
