/** The roles in a project. Each has the rights of those before it. */
export const ROLES = ['viewer', 'log-viewer', 'deployer', 'operator'] as const;
export type Role = (typeof ROLES)[number];

/** Owns all objects that no other project owns. It exists without a row. */
export const DEFAULT_PROJECT = 'default';
/** In a grant: all projects, also those that are created later. */
export const ALL_PROJECTS = '*';

export interface Grant {
  /** The name of a project, or ALL_PROJECTS. */
  readonly project: string;
  readonly role: Role;
}

export interface Rights {
  /** An administrator may do everything, whatever `grants` says. */
  readonly isAdministrator: boolean;
  readonly grants: readonly Grant[];
  /** Only the rights that change nothing apply. */
  readonly isReadOnly?: boolean;
}

/** Whether the rights include a role in a project. Without `project`: in at least one. */
export function hasRole({ isAdministrator, grants }: Rights, role: Role, project?: string): boolean {
  const covers = (grant: Grant): boolean =>
    project === undefined || grant.project === project || grant.project === ALL_PROJECTS;
  const includes = (grant: Grant): boolean => ROLES.indexOf(grant.role) >= ROLES.indexOf(role);
  return isAdministrator || grants.some((grant) => covers(grant) && includes(grant));
}

/** Whether `rights` allow all that `other` allows. */
export function includesRights(rights: Rights, other: Rights): boolean {
  if (rights.isReadOnly && !other.isReadOnly) return false;
  if (other.isAdministrator) return rights.isAdministrator;
  return other.grants.every(({ role, project }) => hasRole(rights, role, project));
}

/** Returns the rights that allow what both `a` and `b` allow. */
export function commonRights(a: Rights, b: Rights): Rights {
  const projects = new Set([...a.grants, ...b.grants].map(({ project }) => project));
  const grants = [...projects].flatMap((project) => {
    const role = ROLES.findLast((each) => hasRole(a, each, project) && hasRole(b, each, project));
    return role === undefined ? [] : [{ project, role }];
  });
  const isReadOnly = a.isReadOnly === true || b.isReadOnly === true;
  return {
    isAdministrator: a.isAdministrator && b.isAdministrator,
    grants,
    ...(isReadOnly && { isReadOnly }),
  };
}
