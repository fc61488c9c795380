/* Text for man(7). */

/** Returns plain text so that roff prints it unchanged. */
export function plain(text: string): string {
  return text
    .replaceAll('\\', '\\e')
    .replaceAll('-', '\\-')
    .replace(/^([.'])/gm, '\\&$1');
}

export function titleLine(name: string, section: number, version: string): string {
  return `.TH ${quoted(name.toUpperCase())} ${section} "" ${quoted(`Shoal ${version}`)} "Shoal manual"`;
}

export function heading(title: string): string {
  return `.SH ${quoted(title)}`;
}

export function subheading(title: string): string {
  return `.SS ${quoted(title)}`;
}

/** Returns a term in bold with its description, indented below it. Each line of the description is a paragraph. */
export function item(term: string, description: string): string {
  const lines = description.split('\n').map(plain).join('\n.br\n');
  return `.TP\n\\fB${plain(term)}\\fR\n${lines === '' ? '\\&' : lines}`;
}

/** Returns lines for a shell, unfilled. roff would print a plain apostrophe as a typographic one. */
export function example(lines: readonly string[]): string {
  return ['.PP', '.EX', ...lines.map((line) => plain(line).replaceAll("'", '\\(aq')), '.EE'].join('\n');
}

function quoted(text: string): string {
  return `"${plain(text).replaceAll('"', '\\(dq')}"`;
}
