import { HOOK_LABELS, HOOKS } from '#proto/types/settings/task-table.ts';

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
  if (HOOK_LABELS.some((label) => field.endsWith(label))) return shownHooks(value);
  const [name = ''] = value.split('=', 1);
  const isHidden =
    field.endsWith('.Env') && value !== name && CREDENTIAL_NAME.test(name) && !name.endsWith('_FILE');
  return isHidden ? `${name}=${HIDDEN}` : value;
}

function shownHooks(label: string): string {
  const hooks = HOOKS.parse(label)?.map((hook) => ({
    ...hook,
    environment: hook.environment?.map((variable) => shownValue('.Env', variable)),
  }));
  return hooks === undefined ? label : JSON.stringify(hooks);
}
