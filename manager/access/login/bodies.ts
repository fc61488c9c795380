import type { BodyOf } from '#proto/api/routes.ts';
import {
  booleanField,
  decodeBody,
  type Field,
  givenBooleanField,
  givenCountField,
  listField,
  mappedField,
  objectField,
  oneOf,
  type RequiredField,
  textField,
  textListField,
  withDefault,
} from '#proto/api/specs/fields.ts';
import { invalid } from '#proto/base/errors.ts';
import type { ApiRequest } from '#proto/http/types.ts';
import { type Grant, ROLES } from '#proto/types/access/rights.ts';
import type { EnableRequest } from './port-settings.ts';
import type { InvitationOpts, RightsChange } from './users.ts';

/* The bodies of the requests under /shoal/access. */

export async function bodyOf<T>(request: ApiRequest, field: Field<T>): Promise<T> {
  return decodeBody(field, await request.json());
}

export function required<T>({ decode, encode }: Field<T>): RequiredField<T> {
  return {
    encode,
    decode(json, path) {
      const value = decode(json, path);
      if (value === undefined) throw invalid(`invalid JSON: ${path} is missing`);
      return value;
    },
  };
}

const grant = objectField<Grant>({
  project: ['Project', required(textField)],
  role: ['Role', required(oneOf('role', ROLES))],
});

export const rightsFields = {
  isAdministrator: ['Administrator', givenBooleanField],
  grants: ['Grants', listField(grant)],
} as const;

export const lifetimeMs = [
  'LifetimeSeconds',
  mappedField(givenCountField, { decode: (seconds) => seconds * 1_000, encode: (ms: number) => ms / 1_000 }),
] as const;

export const enableBody = objectField<EnableRequest, BodyOf<'POST /shoal/access/port/enable'>>({
  port: ['Port', givenCountField],
  hosts: ['Hosts', textListField],
  source: ['Source', oneOf('source', ['authority', 'acme', 'secret'])],
  secretName: ['Secret', textField],
  user: ['User', textField],
});

/** A new user or token. */
interface Creation extends Omit<RightsChange, 'removedProjects'> {
  readonly name: string;
  readonly lifetimeMs?: number;
}

export const creationBody = objectField<Creation, BodyOf<'POST /shoal/access/users'>>({
  name: ['Name', withDefault(textField, '')],
  ...rightsFields,
  lifetimeMs,
});

export const rightsBody = objectField<RightsChange, BodyOf<'POST /shoal/access/users/{name}/roles'>>({
  ...rightsFields,
  removedProjects: ['RemoveProjects', textListField],
});

export const invitationBody = objectField<InvitationOpts, BodyOf<'POST /shoal/access/users/{name}/invite'>>({
  lifetimeMs,
  resets: ['Reset', booleanField],
});

export const handOverBody = objectField<
  { readonly to: string },
  BodyOf<'POST /shoal/access/users/{name}/hand-over'>
>({
  to: ['To', withDefault(textField, '')],
});

export interface LoginProof {
  readonly user?: string;
  /** With an invitation: the new password. */
  readonly password?: string;
  readonly invitation?: string;
  readonly token?: string;
}

export interface LoginRequest extends LoginProof {
  readonly publicKey: string;
  readonly project?: string;
}

const proofFields = {
  user: ['User', textField],
  password: ['Password', textField],
  invitation: ['Invitation', textField],
  token: ['Token', textField],
} as const;

export const loginBody = objectField<LoginRequest, BodyOf<'POST /shoal/access/login'>>({
  publicKey: ['PublicKey', required(textField)],
  project: ['Project', textField],
  ...proofFields,
});

export const renewalBody = objectField<
  { readonly publicKey: string },
  BodyOf<'POST /shoal/access/credentials/{id}/renew'>
>({
  publicKey: ['PublicKey', required(textField)],
});

export const sessionBody = objectField<
  LoginProof & { readonly link?: string },
  BodyOf<'POST /shoal/access/session'>
>({
  ...proofFields,
  link: ['Link', textField],
});

export const passwordBody = objectField<
  { readonly current: string; readonly next: string },
  BodyOf<'POST /shoal/access/password'>
>({
  current: ['Password', withDefault(textField, '')],
  next: ['NewPassword', withDefault(textField, '')],
});
