/* The syntax of HAProxy's configuration (sections 2.2 and 8.2.4 of its manual). */

/** A list of lines in which `false` and `undefined` stand for none. */
export type Lines = readonly (string | false | undefined)[];

export function section(title: string, lines: Lines): string {
  return [title, ...lines.flatMap((line) => (line ? `  ${line}` : []))].join('\n');
}

/** Returns a text as one word that HAProxy takes literally. */
export function quoted(text: string): string {
  const escaped = text
    .replace(/["\\$]/g, '\\$&')
    .replace(
      /[^ -~\u0080-\uffff]/g,
      (control) => `\\x${control.charCodeAt(0).toString(16).padStart(2, '0')}`,
    );
  return `"${escaped}"`;
}

/** Like `quoted`, for the places where `%` begins an expression, such as the values of headers. */
export function quotedFormat(text: string): string {
  return quoted(text.replaceAll('%', '%%'));
}

/** Returns the condition that an expression has a value. */
export function found(expression: string): string {
  return `{ ${expression} -m found }`;
}

/** Declares an ACL with one line for each subnet, because a line may have only 64 words. */
export function subnetAcl(name: string, address: string, subnets: readonly string[]): string[] {
  return subnets.map((subnet) => `acl ${name} ${address} ${subnet}`);
}
