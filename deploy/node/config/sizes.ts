import { parseByteSize } from '#proto/base/bytes.ts';
import { invalid } from '#proto/base/errors.ts';

/** Returns the bytes of `64M`, `1.5g` or `67108864`; units are powers of 1024, as in Docker. */
export function bytesOf(setting: string, size: string | number): number {
  const bytes = parseByteSize(String(size));
  if (bytes !== undefined) return bytes;
  throw invalid(`${setting} is ${JSON.stringify(size)}: a size such as 64M is expected`);
}
