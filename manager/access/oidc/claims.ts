import { isJsonObject } from '#proto/base/json.ts';

/** The payload of a token. */
export type Claims = Readonly<Record<string, unknown>>;

const NAME_CHARS_MAX = 100;

/** Returns a claim. If the token has none of this name, dots lead into objects: `realm_access.roles`. */
function claimOf(claims: Claims, name: string): unknown {
  const field = (value: unknown, key: string): unknown =>
    isJsonObject(value) && Object.hasOwn(value, key) ? value[key] : undefined;
  return field(claims, name) ?? name.split('.').reduce(field, claims);
}

/** Returns a claim that is a text, a number or a boolean, as text. */
export function textClaim(claims: Claims, name: string): string | undefined {
  const value = claimOf(claims, name);
  if (typeof value === 'number' || typeof value === 'boolean') return String(value);
  return typeof value === 'string' && value !== '' ? value : undefined;
}

/** Returns the texts of a claim that is a list or one text. */
export function listClaim(claims: Claims, name: string): string[] | undefined {
  const value = claimOf(claims, name);
  return value === undefined ? undefined : [value].flat().filter((item) => typeof item === 'string');
}

/** Returns a provider's text in a form that is short, and cannot control the terminal that shows it. */
export function printable(text: string, charsMax = NAME_CHARS_MAX): string {
  return text.slice(0, charsMax).replace(/[\p{C}\p{Zl}\p{Zp}]/gu, '?');
}

/** Whether roles would depend on an e-mail address that the provider has not verified. Many let users enter any. */
export function lacksProof(claims: Claims, groupsClaim: string): boolean {
  return groupsClaim === 'email' && textClaim(claims, 'email_verified') !== 'true';
}

/** Whether the provider has left the groups out because there are too many, as Entra does above 200. */
export function hasTooManyGroups(claims: Claims, groupsClaim: string): boolean {
  return (
    textClaim(claims, `_claim_names.${groupsClaim}`) !== undefined ||
    textClaim(claims, 'hasgroups') === 'true'
  );
}
