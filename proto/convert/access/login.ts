import type * as wire from '../../gen/shoal.ts';
import { type AccessPort, type Credential, LOGIN_ADDRESSES, type User } from '../../types/access/login.ts';
import { MAKERS, type Maker } from '../../types/access/maker.ts';
import { rowConverter } from '../common.ts';
import { flag, list, messageConverter, optional, since, text, uint32, uint64, word } from '../shape.ts';
import { rights } from './caller.ts';
import { externalIdentity } from './oidc.ts';

export const accessPort = rowConverter<AccessPort, wire.AccessPort>('access port', {
  id: text,
  isEnabled: flag,
  port: uint32,
  hosts: list(text),
  source: word<AccessPort['source']>('source', { authority: true, acme: true, secret: true }),
  secretName: optional(text),
  root: text,
  key: text,
});

export const user = rowConverter<User, wire.User>('user', { id: text, rights, secret: optional(text) });

export const maker = since(
  MAKERS,
  messageConverter<Maker, wire.Maker>('maker', {
    name: text,
    userAtMs: optional(uint64),
    external: optional(externalIdentity),
    isRemoved: optional(flag),
  }),
);

export const credential = rowConverter<Credential, wire.Credential>('credential', {
  id: text,
  kind: word<Credential['kind']>('kind of credential', {
    certificate: true,
    token: true,
    invitation: true,
    session: true,
    link: true,
  }),
  name: text,
  user: optional(text),
  rights: optional(rights),
  external: optional(externalIdentity),
  maker: optional(maker),
  project: optional(text),
  origin: text,
  address: optional(since(LOGIN_ADDRESSES, text)),
  secret: text,
  expiresAtMs: uint64,
});
