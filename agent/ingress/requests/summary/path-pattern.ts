import { clientText } from '../log-line.ts';

const PATH_CHARS_MAX = 200;
/** A whole segment, or its part before an extension, that is a number, a UUID, or a long word with digits such as a hash or token. */
const ID =
  /(?<=\/)(?:\d+|[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}|(?=[a-z]*\d)[a-z\d]{16,})(?=\/|(?:\.[a-z]\w*)?$)/gi;

/** Returns the path under which a request is counted, with `:id` for its ids. It is never empty. */
export function pathPatternOf(escaped: string): string {
  // Nearly all paths have only these escapes, which need no decoding of bytes.
  const text = /\\[^/]/.test(escaped) ? clientText(escaped) : escaped.replaceAll('\\/', '/');
  const pattern = text.replace(ID, ':id');
  return pattern.length > PATH_CHARS_MAX
    ? `${pattern.slice(0, PATH_CHARS_MAX).toWellFormed()}…`
    : pattern || '-';
}
