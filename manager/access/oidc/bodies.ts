import { X509Certificate } from 'node:crypto';
import type { BodyOf } from '#proto/api/routes.ts';
import type { CodeChecks } from '#proto/api/single-sign-on.ts';
import {
  booleanField,
  type Field,
  listField,
  mappedField,
  objectField,
  textField,
  withDefault,
} from '#proto/api/specs/fields.ts';
import { invalid } from '#proto/base/errors.ts';
import {
  type ClaimValue,
  isLoopbackUri,
  type SsoProvider,
  type TrustRule,
} from '#proto/types/access/oidc.ts';
import type { Stored } from '#proto/types/objects.ts';
import { lifetimeMs, required, rightsFields } from '../login/bodies.ts';
import type { ClientKey } from '../login/clients.ts';
import type { RightsChange } from '../login/users.ts';

/* The bodies of the requests, with all checks that need only one value. */

const WORD_CHARS_MAX = 256;
/** Codes and tokens of providers are up to a few kilobytes long. */
const PROOF_CHARS_MAX = 16_384;
const AUTHORITY_CHARS_MAX = 16_384;
const LIST_ITEMS_MAX = 20;
const DEFAULT_LOGIN_MS = 12 * 3_600_000;
/** Not all providers accept any port of the loopback address, as RFC 8252 asks. */
const DEFAULT_REDIRECT_URI = 'http://127.0.0.1:8250/callback';
/** Every token has these, whatever its repository. */
const COMMON_CLAIMS = ['iss', 'aud', 'exp', 'iat', 'nbf', 'jti'];

/** The refusal does not repeat the value, which may be secret. */
function checked<T>(field: Field<T>, expected: string, holds: (value: T) => boolean): Field<T> {
  const decode = (value: T, path: string): T => {
    if (!holds(value)) throw invalid(`invalid ${path}: expected ${expected}`);
    return value;
  };
  return mappedField(field, { decode, encode: (value) => value });
}

function line(charsMax: number): Field<string> {
  const expected = `up to ${charsMax} characters, without control characters`;
  return checked(textField, expected, (text) => text.length <= charsMax && !/\p{C}/u.test(text));
}

function few<T>(item: Field<T>): Field<readonly T[]> {
  return checked(listField(item), `up to ${LIST_ITEMS_MAX} items`, ({ length }) => length <= LIST_ITEMS_MAX);
}

function areCertificates(text: string): boolean {
  const blocks = text.match(/-----BEGIN [^-]*-----[^-]*-----END [^-]*-----/g) ?? [];
  try {
    return text.length <= AUTHORITY_CHARS_MAX && blocks.map((block) => new X509Certificate(block)).length > 0;
  } catch {
    return false;
  }
}

const word = line(WORD_CHARS_MAX);
const proof = line(PROOF_CHARS_MAX);

const issuerFields = {
  issuer: [
    'Issuer',
    required(
      checked(
        word,
        'an https:// URL without user, query and fragment',
        (text) => /^https:\/\/[^\s@?#]+$/.test(text) && URL.canParse(text),
      ),
    ),
  ],
  ca: [
    'Authority',
    checked(textField, `certificates in PEM, of up to ${AUTHORITY_CHARS_MAX} characters`, areCertificates),
  ],
} as const;

export type ProviderRequest = Omit<SsoProvider, keyof Stored | 'id' | 'source' | 'groups'>;

const redirectUri = checked(word, 'http://127.0.0.1:PORT/PATH or http://localhost:PORT/PATH', isLoopbackUri);
const scope = checked(word, 'one word', (text) => !text.includes(' '));

export const providerBody = objectField<ProviderRequest, BodyOf<'POST /shoal/access/sso'>>({
  ...issuerFields,
  clientId: ['ClientID', required(word)],
  clientSecret: ['ClientSecret', proof],
  redirectUri: ['RedirectUri', withDefault(redirectUri, DEFAULT_REDIRECT_URI)],
  scopes: ['Scopes', withDefault(few(scope), [])],
  nameClaim: ['NameClaim', withDefault(word, 'preferred_username')],
  groupsClaim: ['GroupsClaim', withDefault(word, 'groups')],
  loginMs: [lifetimeMs[0], withDefault(lifetimeMs[1], DEFAULT_LOGIN_MS)],
});

export const groupBody = objectField<
  RightsChange & { readonly group: string },
  BodyOf<'POST /shoal/access/sso/groups'>
>({
  group: ['Group', required(word)],
  ...rightsFields,
  removedProjects: ['RemoveProjects', listField(word)],
});

export interface RuleRequest
  extends Omit<TrustRule, keyof Stored | 'source' | 'audience' | 'rights'>,
    Omit<RightsChange, 'removedProjects'> {
  readonly audience?: string;
}

const claimValue = objectField<ClaimValue>({
  claim: ['Claim', required(word)],
  value: ['Value', required(word)],
});
const repository = checked(
  claimValue,
  'a claim that identifies one repository, and its value without *',
  ({ claim, value }) => !COMMON_CLAIMS.includes(claim) && !value.includes('*'),
);
const condition = checked(claimValue, 'a value with * only at its end', ({ value }) => !/\*./.test(value));

export const ruleBody = objectField<RuleRequest, BodyOf<'POST /shoal/access/trust'>>({
  id: ['Name', withDefault(textField, '')],
  ...issuerFields,
  audience: ['Audience', word],
  repository: ['Repository', required(repository)],
  conditions: ['Conditions', withDefault(few(condition), [])],
  nameClaim: ['NameClaim', withDefault(word, '')],
  actorClaim: ['ActorClaim', withDefault(word, '')],
  ...rightsFields,
});

const keyFields = { publicKey: ['PublicKey', required(textField)], project: ['Project', textField] } as const;

/** `ClientKey` without `undefined` as a value. */
type Key = Pick<ClientKey, 'publicKey'> & { readonly project?: string };

export const startBody = objectField<
  { readonly isDevice?: boolean },
  BodyOf<'POST /shoal/access/login/sso/start'>
>({ isDevice: ['Device', booleanField] });

const checks = objectField<CodeChecks>({
  State: ['State', required(word)],
  Nonce: ['Nonce', required(word)],
  Verifier: ['Verifier', required(word)],
});

/** The provider's answer to a code flow. */
export interface Redirect {
  readonly query: string;
  readonly checks: CodeChecks;
}

const redirectFields = { query: ['Query', required(proof)], checks: ['Checks', required(checks)] } as const;

export const redirectBody = objectField<Redirect, BodyOf<'POST /shoal/access/session/sso/code'>>(
  redirectFields,
);

export const codeBody = objectField<Key & Redirect, BodyOf<'POST /shoal/access/login/sso/code'>>({
  ...keyFields,
  ...redirectFields,
});

export const deviceBody = objectField<
  Key & { readonly deviceCode: string },
  BodyOf<'POST /shoal/access/login/sso/device'>
>({
  ...keyFields,
  deviceCode: ['DeviceCode', required(proof)],
});

export interface JobRequest extends Key {
  readonly token: string;
  /** The name of the only rule to try. */
  readonly rule?: string;
}

export const jobBody = objectField<JobRequest, BodyOf<'POST /shoal/access/login/ci'>>({
  ...keyFields,
  token: ['Token', required(proof)],
  rule: ['Rule', word],
});
