import { isJsonObject } from '#proto/base/json.ts';
import { parseAuthObject } from '#proto/http/registry-auth.ts';
import type { RegistryAuth } from '#proto/types/specs.ts';

/** Returns the logins in the field `RegistryAuth` of a body, by their keys. Empty ones are left out. */
export function loginsIn(body: unknown): Map<string, RegistryAuth> {
  const given = isJsonObject(body) ? body['RegistryAuth'] : undefined;
  const logins = Object.entries(isJsonObject(given) ? given : {}).map(
    ([key, json]) => [key, isJsonObject(json) ? parseAuthObject(json) : {}] as const,
  );
  return new Map(logins.filter(([, auth]) => Object.keys(auth).length > 0));
}
