import type {
  ClaimValue,
  GroupRights,
  SpentToken,
  SsoProvider,
  TrustRule,
} from '#proto/types/access/oidc.ts';
import { type Grant, type Rights, ROLES } from '#proto/types/access/rights.ts';
import fc from '#test/support/fast-check.ts';
import { count, flag, object, text } from './specs.ts';

const few = <T>(item: fc.Arbitrary<T>): fc.Arbitrary<T[]> => fc.array(item, { maxLength: 2 });

const common = { version: count, createdAtMs: count, updatedAtMs: count, source: text, issuer: text };
const grant = object<Grant>({ project: text, role: fc.constantFrom(...ROLES) }, {});
const rights = object<Rights>({ isAdministrator: flag, grants: few(grant) }, { isReadOnly: flag });
const claimValue = object<ClaimValue>({ claim: text, value: text }, {});

export const anySsoProvider = object<SsoProvider>(
  {
    ...common,
    id: fc.constant('sso'),
    clientId: text,
    redirectUri: text,
    scopes: few(text),
    nameClaim: text,
    groupsClaim: text,
    loginMs: count,
    groups: few(object<GroupRights>({ group: text, rights }, {})),
  },
  { ca: text, clientSecret: text },
);

export const anyTrustRule = object<TrustRule>(
  {
    ...common,
    id: fc.constantFrom('shop-ci', 'blog-ci'),
    audience: text,
    repository: claimValue,
    conditions: few(claimValue),
    nameClaim: text,
    actorClaim: text,
    rights,
  },
  { ca: text },
);

export const anySpentToken = object<SpentToken>(
  {
    version: count,
    createdAtMs: count,
    updatedAtMs: count,
    id: fc.constantFrom('a', 'b'),
    rule: text,
    expiresAtMs: count,
  },
  {},
);
