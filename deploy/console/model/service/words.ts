/** A run of spaces, or a part of a word: in single quotes, in double quotes, escaped, or plain. */
const PART = /(\s+)|'([^']*)'|"((?:\\.|[^"\\])*)"|\\(.)|([^\s'"\\]+)/gsy;

/** Splits a command as a POSIX shell does, but expands nothing. Returns undefined if a quote is not closed. */
export function commandWords(line: string): string[] | undefined {
  const words: string[] = [];
  let [read, isInWord] = [0, false];
  for (const [whole, spaces, single, double, escaped, plain] of line.matchAll(PART)) {
    const text = single ?? double?.replace(/\\([$`"\\])/g, '$1') ?? escaped ?? plain;
    if (text !== undefined) words.push(`${isInWord ? words.pop() : ''}${text}`);
    [read, isInWord] = [read + whole.length, spaces === undefined];
  }
  return read === line.length ? words : undefined;
}
