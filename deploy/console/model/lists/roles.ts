import type { RightsChangeJson, RightsView } from '#proto/api/access.ts';
import { prepared } from '#proto/api/client.ts';
import { ROLES } from '#proto/types/access/rights.ts';
import { type Change, shoalCommand } from './changes.ts';

/** The scope of the role `administrator`. No project has this name. */
export const ADMINISTRATOR = '(cluster)';
export const NO_ROLE = 'none';

/** `scope` is a project, ALL_PROJECTS or ADMINISTRATOR. */
export type RoleValues = Readonly<Record<'scope' | 'role', string>>;

export function roleIn({ Administrator, Grants }: RightsView, scope: string): string {
  if (scope === ADMINISTRATOR) return Administrator ? 'administrator' : NO_ROLE;
  return Grants.find(({ Project }) => Project === scope)?.Role ?? NO_ROLE;
}

export function roleChange(
  name: string,
  { scope, role }: RoleValues,
): Change<'POST /shoal/access/users/{name}/roles'> {
  const change = (words: readonly string[], body: RightsChangeJson) => ({
    command: shoalCommand(['user', role === NO_ROLE ? 'revoke' : 'grant', name, ...words]),
    ...prepared('POST /shoal/access/users/{name}/roles', { name, body }),
  });
  if (scope === ADMINISTRATOR)
    return role === NO_ROLE
      ? change(['--administrator'], { Administrator: false })
      : change(['--role', role], { Administrator: true });
  const Role = ROLES.find((each) => each === role);
  return Role === undefined
    ? change(['--project', scope], { RemoveProjects: [scope] })
    : change(['--role', role, '--project', scope], { Grants: [{ Project: scope, Role }] });
}
