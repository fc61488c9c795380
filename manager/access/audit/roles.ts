import type { ApiRequest } from '#proto/http/types.ts';
import { rolesText } from '#proto/text/access.ts';
import type { Rights } from '#proto/types/access/rights.ts';
import { rightsView } from '../login/views.ts';

/** Adds to a request's audit record the roles that a user, token, group or rule has from now on. */
export function noteRoles({ note }: Pick<ApiRequest, 'note'>, rights: Rights): void {
  note({ roles: rolesText(rightsView(rights)) });
}
