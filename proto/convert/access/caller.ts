import type * as wire from '../../gen/shoal.ts';
import type { Caller, RightsLoss } from '../../types/access/caller.ts';
import type { Grant, Rights, Role } from '../../types/access/rights.ts';
import { flag, list, messageConverter, optional, text, word } from '../shape.ts';

const grant = messageConverter<Grant, wire.Grant>('grant', {
  project: text,
  role: word<Role>('role', { viewer: true, 'log-viewer': true, deployer: true, operator: true }),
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
  loss: optional(messageConverter<RightsLoss, wire.RightsLoss>('loss', { maker: text, granted: rights })),
});
