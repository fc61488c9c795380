import { DAY_MS } from '#proto/base/duration.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { ALL_PROJECTS, DEFAULT_PROJECT, type Rights } from '#proto/types/access/rights.ts';
import type { StoreView } from '../../store/view.ts';

const GRANTS_MAX = 200;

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
