import type { Caller } from '#proto/types/access/caller.ts';
import type { Maker } from '#proto/types/access/maker.ts';
import { commonRights, includesRights, type Rights } from '#proto/types/access/rights.ts';
import type { StoreView } from '../../store/view.ts';
import { externalRights } from './external-rights.ts';

/** Returns those of the rights that their maker has now; undefined if the maker is gone. */
export function limitedByMaker(view: StoreView, rights: Rights, maker: Maker): Rights | undefined {
  const { name, userAtMs, external, isRemoved } = maker;
  if (isRemoved) return undefined;
  if (external === undefined && userAtMs === undefined) return rights;
  const user = view.users.get(name);
  const ofUser = user && userAtMs !== undefined && user.createdAtMs <= userAtMs ? user.rights : undefined;
  const limit = external ? externalRights(view, external) : ofUser;
  return limit && (limit.isAdministrator ? rights : commonRights(rights, limit));
}

/** Returns the field of a caller that has only `left` of the rights that its maker has granted. */
export function lossOf(granted: Rights, left: Rights, { name }: Maker): Pick<Caller, 'loss'> {
  return includesRights(left, granted) ? {} : { loss: { maker: name, granted } };
}
