import type * as wire from '../../gen/shoal.ts';
import type {
  ClaimValue,
  ExternalIdentity,
  GroupRights,
  SpentToken,
  SsoProvider,
  TrustRule,
} from '../../types/access/oidc.ts';
import { rowConverter } from '../common.ts';
import { list, messageConverter, optional, text, uint64 } from '../shape.ts';
import { rights } from './caller.ts';

const groupRights = messageConverter<GroupRights, wire.GroupRights>('group', { group: text, rights });
const claimValue = messageConverter<ClaimValue, wire.ClaimValue>('claim', { claim: text, value: text });

export const ssoProvider = rowConverter<SsoProvider, wire.SsoProvider>('provider', {
  id: text,
  source: text,
  issuer: text,
  ca: optional(text),
  clientId: text,
  clientSecret: optional(text),
  redirectUri: text,
  scopes: list(text),
  nameClaim: text,
  groupsClaim: text,
  loginMs: uint64,
  groups: list(groupRights),
});

export const trustRule = rowConverter<TrustRule, wire.TrustRule>('rule', {
  id: text,
  source: text,
  issuer: text,
  ca: optional(text),
  audience: text,
  repository: claimValue,
  conditions: list(claimValue),
  nameClaim: text,
  actorClaim: text,
  rights,
});

export const spentToken = rowConverter<SpentToken, wire.SpentToken>('token', {
  id: text,
  rule: text,
  expiresAtMs: uint64,
});

export const externalIdentity = messageConverter<ExternalIdentity, wire.ExternalIdentity>('identity', {
  source: text,
  subject: text,
  groups: list(text),
});
