import type { RightsView } from '../api/access.ts';

/** Returns a text such as `deployer in shop, viewer in all projects`. */
export function rolesText({ Administrator, Grants }: RightsView): string {
  const roles = Grants.map(({ Project, Role }) => `${Role} in ${Project === '*' ? 'all projects' : Project}`);
  return [...(Administrator ? ['administrator'] : []), ...roles].join(', ') || 'none';
}
