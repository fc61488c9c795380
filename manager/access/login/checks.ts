import { invalid, ShoalError } from '#proto/base/errors.ts';
import { ADMINISTRATOR, anonymousAt } from '#proto/http/access.ts';
import { ALL_PROJECTS, DEFAULT_PROJECT, type Rights } from '#proto/types/access/rights.ts';
import type { StoreView } from '../../store/view.ts';

const NAME = /^[a-z0-9][a-z0-9._@-]{0,63}$/;
const RESERVED_NAMES = [ADMINISTRATOR.name, anonymousAt('').name];
const GRANTS_MAX = 200;
export const DAY_MS = 86_400_000;

/** Names have no colon: that marks the callers that are not users, such as `token:ci`. */
export function checkName(kind: 'user' | 'token' | 'rule', name: string): void {
  if (!NAME.test(name))
    throw invalid(
      `invalid ${kind} name: expected up to 64 small letters, digits and . _ @ -, beginning with a letter or digit`,
    );
  if (RESERVED_NAMES.includes(name)) throw invalid(`the name ${name} is reserved: choose another`);
}

export function checkRights(view: StoreView, { grants }: Rights): void {
  if (grants.length > GRANTS_MAX)
    throw invalid(`${grants.length} roles are too many: expected at most ${GRANTS_MAX}. Use --project '*'`);
  for (const { project } of grants) if (project !== ALL_PROJECTS) checkProject(view, project);
}

export function checkProject(view: StoreView, project: string): void {
  if (project === DEFAULT_PROJECT || view.projects.get(project) !== undefined) return;
  throw new ShoalError('NOT_FOUND', `project ${project} not found: "shoal project ls" lists the projects`);
}

/** Returns the end of a lifetime that starts now. */
export function endOf(nowMs: number, lifetimeMs: number, daysMax: number): number {
  if (lifetimeMs <= 0 || lifetimeMs > daysMax * DAY_MS)
    throw invalid(`invalid lifetime: expected more than 0 and at most ${daysMax} days`);
  return Math.floor(nowMs + lifetimeMs);
}
