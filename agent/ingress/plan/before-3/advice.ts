/** Returns why an operator should replace this version, such as `2.6`; undefined from 3.0 on. */
export function upgradeAdvice(version: string): string | undefined {
  if (!version.startsWith('2.')) return undefined;
  const fault =
    version === '2.6' ? '' : '; with 2.8.0, a response that a task had cut could look whole by HTTP/2';
  return `Debian 13 with its HAProxy 3.0 is recommended: routes are faster there, and need less memory${fault}`;
}
