import type { IncomingHttpHeaders } from 'node:http';
import { maybeParseJson } from '../base/json.ts';
import type { RegistryAuth } from '../types/specs.ts';
import { fieldNames, type JsonObject } from './json-names.ts';

const FIELDS = ['username', 'password', 'identitytoken', 'registrytoken', 'serveraddress'] as const;
const spelled = fieldNames([...FIELDS, 'auth']);

/**
 * Reads the credentials in the header `X-Registry-Auth`: base64url of JSON, with or without padding. Undefined if it has none.
 * As in Docker, an invalid header is ignored.
 */
export function registryAuth(headers: IncomingHttpHeaders): RegistryAuth | undefined {
  const auth = parseAuthObject(decoded(headers['x-registry-auth']) ?? {});
  return Object.keys(auth).length === 0 ? undefined : auth;
}

/** Reads the header `X-Registry-Config`: credentials by registry, encoded like `X-Registry-Auth`. */
export function registryAuths(headers: IncomingHttpHeaders): Record<string, RegistryAuth> {
  const parsed = decoded(headers['x-registry-config']) ?? {};
  return Object.fromEntries(
    Object.entries(parsed).map(([host, auth]) => [host, parseAuthObject((auth ?? {}) as JsonObject)]),
  );
}

/** Reads credentials from a JSON object. Its field `auth` is `user:password` in base64, used if there is no `username`. */
export function parseAuthObject(parsed: JsonObject): RegistryAuth {
  const given = spelled(parsed);
  const known = FIELDS.filter((field) => typeof given[field] === 'string' && given[field] !== '');
  const auth = Object.fromEntries(known.map((field) => [field, given[field]])) as RegistryAuth;
  if (auth.username !== undefined || typeof given['auth'] !== 'string' || given['auth'] === '') return auth;
  const [username = '', ...password] = Buffer.from(given['auth'], 'base64').toString('utf8').split(':');
  return { ...auth, username, password: password.join(':') };
}

function decoded(header: string | string[] | undefined): JsonObject | undefined {
  if (typeof header !== 'string' || header === '') return undefined;
  const parsed = maybeParseJson(Buffer.from(header, 'base64url').toString('utf8'));
  return typeof parsed === 'object' && parsed !== null ? (parsed as JsonObject) : undefined;
}
