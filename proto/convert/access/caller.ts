import type * as wire from '../../gen/shoal.ts';
import type { Caller } from '../../types/access/caller.ts';
import type { Grant, Rights, Role } from '../../types/access/rights.ts';
import type { Need } from '../../types/version.ts';
import { flag, list, messageConverter, optional, since, text, word } from '../shape.ts';

export const ACCESS: Need = { release: '0.4.0', what: 'users and projects' };

const grant = messageConverter<Grant, wire.Grant>('grant', {
  project: text,
  role: since(
    { release: '0.5.0', what: 'the role log-viewer' },
    word<Role>('role', { viewer: true, 'log-viewer': true, deployer: true, operator: true }),
    (role) => role === 'log-viewer',
  ),
});

export const rights = messageConverter<Rights, wire.Rights>('rights', {
  isAdministrator: flag,
  grants: list(grant),
  isReadOnly: optional(flag),
});

export const caller = messageConverter<Caller, wire.Caller>('caller', {
  name: text,
  credential: text,
  address: text,
  rights,
  project: optional(text),
});
