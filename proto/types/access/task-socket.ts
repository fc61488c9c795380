import { settingsOf } from '../settings/read.ts';
import type { LabelMap } from '../specs.ts';
import type { Rights } from './rights.ts';

/** Returns the rights that the labels of a service in `ownProject` give its tasks; undefined if they get no socket. */
export function socketRightsOf(
  spec: { readonly labels?: LabelMap | undefined },
  ownProject: string,
): Rights | undefined {
  const { apiRole: role, apiProjects = [ownProject], isApiReadOnly } = settingsOf(spec);
  if (role === undefined) return undefined;
  const grants = apiProjects.map((project) => ({ project, role }));
  return { isAdministrator: false, grants, ...(isApiReadOnly && { isReadOnly: true }) };
}
