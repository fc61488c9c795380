/* Hides what looks like a credential in the differences of specs. */

export const HIDDEN = '(hidden)';
/** Plans end up in the logs of CI systems, and `.env` files hold passwords. */
const CREDENTIAL_NAME = /pass|secret|token|credential|private|salt|key($|_)|pwd|dsn/i;
const PASSWORD_IN_URL = /(:\/\/[^\s:/@]*:)[^\s/]+@/g;

export function withoutUrlPasswords(text: string): string {
  return text.replace(PASSWORD_IN_URL, `$1${HIDDEN}@`);
}

/** Returns the value of a field. A variable loses its value if its name suggests a credential. */
export function shownValue(field: string, value: string): string {
  const [name = ''] = value.split('=', 1);
  const isHidden =
    field.endsWith('.Env') && value !== name && CREDENTIAL_NAME.test(name) && !name.endsWith('_FILE');
  return isHidden ? `${name}=${HIDDEN}` : value;
}
