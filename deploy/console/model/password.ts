import { PASSWORD_CHARS_MIN } from '#proto/api/access.ts';

export const PASSWORD_HINT = `${PASSWORD_CHARS_MIN} or more characters, for later logins.`;

/** Returns what the form for a new password still lacks. */
export function passwordLack(password: string, repeated: string): string | undefined {
  if ([...password].length < PASSWORD_CHARS_MIN) return `Enter ${PASSWORD_CHARS_MIN} or more characters.`;
  return password === repeated ? undefined : 'Enter the same password twice.';
}
