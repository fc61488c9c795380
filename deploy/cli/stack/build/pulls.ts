import type { PullPolicyJson, StackJson, StackPlanView } from '#proto/api/stacks.ts';
import type { StackWarning } from '#proto/text/deployment-problems.ts';
import { acceptanceOf } from '#proto/types/acceptance.ts';
import { shortName } from '#proto/types/stacks.ts';
import type { StackBuild } from '../../compose/builds.ts';
import type { LoadedStack, Translation } from '../../compose/load.ts';
import { servicesNamedBy } from './build-order.ts';
import { buildFor } from './run-builds.ts';

/* Applies `pull_policy` and `--pull` on the client: which images are pulled, and which are built. */

export interface PullOpts {
  readonly pull?: 'always' | 'missing' | 'never' | 'policy';
  readonly pullBases?: boolean;
  readonly rebuild?: readonly string[];
  readonly preview?: string;
}

type Images = Pick<Translation, 'stack' | 'builds'>;
type Found = Pick<StackPlanView, 'FoundByPolicy'>;

/** Returns the policies of the services whose images are not built. `--pull` wins over the files. */
export function policiesFor({ stack, builds }: Images, { pull = 'policy' }: PullOpts): PullPolicyJson[] {
  return stack.Services.filter((service) => buildFor(service, builds) === undefined)
    .map(
      ({ Name }): PullPolicyJson => ({
        Service: Name,
        Policy: 'always',
        ...writtenPolicy(stack, Name),
        ...(pull !== 'policy' && { Policy: pull }),
      }),
    )
    .filter(({ Policy, OrBuild }) => Policy !== 'always' || OrBuild);
}

/** A user who asks to pull a tag accepts that it has moved. The managers get no policy for that, because it is their default. */
export function acceptedPulls(
  { name, stack }: Pick<LoadedStack, 'name' | 'stack'>,
  { pull }: PullOpts,
): string[] {
  return stack.Services.filter(({ Name }) => pull === 'always' || writtenPolicy(stack, Name)).map(
    ({ Name }) => acceptanceOf('moved-tag', shortName(name, Name)),
  );
}

function writtenPolicy({ PullPolicies }: StackJson, name: string): PullPolicyJson | undefined {
  return PullPolicies?.find(({ Service }) => Service === name);
}

/**
 * Leaves out the builds whose policies prefer a pull, if that finds the image. `planWith` plans the stack with only these builds.
 * A preview always builds, because it is meant to show its branch.
 */
export async function chooseBuilds(
  { stack, builds }: Images,
  { rebuild = [], preview }: PullOpts,
  planWith: (builds: readonly StackBuild[]) => Promise<Found>,
): Promise<{ builds: readonly StackBuild[]; notices: StackWarning[] }> {
  const needed = [...rebuild, ...builds.flatMap(({ build }) => servicesNamedBy(build))];
  const optional = builds.filter(
    ({ service, fullName }) => writtenPolicy(stack, fullName) && !needed.includes(service),
  );
  if (optional.length === 0 || preview !== undefined) return { builds, notices: [] };
  const { FoundByPolicy = [] } = await planWith(builds.filter((build) => !optional.includes(build)));
  const pulled = optional.filter(({ fullName }) => FoundByPolicy.includes(fullName));
  return {
    builds: builds.filter((build) => !pulled.includes(build)),
    notices: optional.map((build) => choiceNote(build, pulled.includes(build))),
  };
}

/** Applies `--pull-bases`. */
export function withPulledBases(build: StackBuild): StackBuild {
  return { ...build, build: { ...build.build, pull: true } };
}

function choiceNote({ service, image }: StackBuild, isPulled: boolean): StackWarning {
  const choice = isPulled
    ? 'is pulled, not built. To build it, write "pull_policy: build"'
    : 'is built, because it was built before or cannot be pulled. To only pull it, remove "build"';
  return { Level: 'note', Service: service, Key: 'pull_policy', Message: `${image} ${choice}` };
}

/** Replaces periods by what the plan has shown. A period may end after the plan, and the leader counts its own. */
export function withPlannedPulls<Stack extends StackJson>(
  stack: Stack,
  { Fields, Services }: Pick<StackPlanView, 'Fields' | 'Services'>,
): Stack {
  const getsImage = (name: string): boolean =>
    Services.some(({ Name, Action }) => Name === name && Action === 'create') ||
    (Fields[name] ?? []).some(({ Field }) => Field === 'TaskTemplate.ContainerSpec.Image');
  const PullPolicies = (stack.PullPolicies ?? []).map(
    (each): PullPolicyJson =>
      each.Policy === 'refresh' ? { ...each, Policy: getsImage(each.Service) ? 'always' : 'missing' } : each,
  );
  return { ...stack, PullPolicies };
}
