import type { StackPlanView } from '#proto/api/stacks.ts';
import { asNote, asWarning, type StackWarning } from '#proto/text/deployment-problems.ts';
import { followsCompose } from '#proto/types/settings/read.ts';
import { isJob } from '#proto/types/specs.ts';
import { shortName } from '#proto/types/stacks.ts';
import { isStep, lacksRestart, roleOf } from '../../orchestrator/roles.ts';
import type { Outline } from './outline.ts';

export function rolesOf({ writes }: Outline): Pick<StackPlanView, 'Roles'> {
  const roles = writes
    .filter(({ spec }) => followsCompose(spec) || isJob(spec.mode))
    .map(({ before, spec }) => [spec.name, roleOf({ ...before, spec })]);
  return roles.length > 0 ? { Roles: Object.fromEntries(roles) } : {};
}

/** Names the services without `restart` that are new, and warns if one was restarted until now. */
export function restartNotices({ deployment, writes }: Outline): StackWarning[] {
  const named = writes
    .filter(({ before, spec }) => lacksRestart({ ...before, spec }) && !isStep({ ...before, spec }))
    .filter(({ before }) => !before || !lacksRestart(before));
  if (named.length === 0) return [];
  const names = named.map(({ spec }) => shortName(deployment.stack, spec.name)).join(', ');
  const text = `not restarted, as with Compose, unless they listen on a port: ${names}. For a service that must keep running, write restart: always`;
  return [named.some(({ before }) => before) ? asWarning(text) : asNote(text)];
}

export function followerNotes({ deployment, writes }: Outline): StackWarning[] {
  const short = (name: string): string => shortName(deployment.stack, name);
  return writes
    .filter(({ restartsAfter }) => restartsAfter.length > 0)
    .map(({ spec, restartsAfter }) =>
      asNote(
        `${short(spec.name)} restarts after ${restartsAfter.map(short).join(', ')}, as its depends_on says`,
      ),
    );
}
