import type { StackJson } from '#proto/api/stacks.ts';
import { invalid } from '#proto/base/errors.ts';
import { shortName } from '#proto/types/stacks.ts';
import type { LoadedStack } from '../compose/load.ts';
import { serviceNameOf } from '../compose/project.ts';
import { planBuilds } from './build/build-plan.ts';
import { findBuildSite } from './build/build-site.ts';
import { buildFor, buildNamed, imageMountsOf } from './build/run-builds.ts';
import { StackImages } from './build/stack-images.ts';
import { imagePrefixOf, requestOf } from './deploy-request.ts';
import type { Run } from './deploy-run.ts';
import { folderImagesOf } from './folders/folder-images.ts';
import { dependenciesOf, judgeDependencies, notesOnOthers, partOf, withHooks } from './only-services.ts';
import { unfinishedServices } from './other-deployments.ts';
import { StackClient } from './stack-client.ts';

/** Applies `--only`. The request has no spec of another service, so it cannot undo what a colleague deploys meanwhile. */
export async function withChosenServices(run: Run): Promise<Run> {
  const { loaded, opts } = run;
  if (opts.only === undefined || loaded.problems.length > 0) return run;
  const given = opts.only.flatMap((list) => list.split(',')).map((name) => fullNameOf(name, loaded));
  const names = withHooks(loaded.stack, given);
  const isChosen = (name: string): boolean => names.includes(serviceNameOf({ stack: loaded.name }, name));
  const other = opts.rebuild?.find((name) => !isChosen(name));
  if (other !== undefined)
    throw invalid(`--rebuild ${other} names a service that --only leaves out: add --only ${other}`);
  const deployed = [...loaded.running.services.keys()];
  const dependencies = dependenciesOf(loaded.stack, names);
  // Asked before the plan, which shows a job that fails in between as due.
  const unfinished = dependencies.some(({ mustComplete }) => mustComplete)
    ? await unfinishedServices(run.stack)
    : [];
  const outdated =
    dependencies.length === 0
      ? []
      : await outdatedAmong(narrowed(run, [...names, ...dependencies.map(({ name }) => name)]));
  const { problems, notices } = judgeDependencies(dependencies, {
    stack: loaded.name,
    deployed,

    outdated,
    unfinished,
    skipsJobs: opts.deps === false,
  });
  run.notices.add([...notices, ...notesOnOthers(loaded.name, loaded.stack, names, deployed)]);
  const warnings = loaded.warnings.filter(({ Service }) => Service === undefined || isChosen(Service));
  return narrowed({ ...run, loaded: { ...loaded, problems, warnings } }, names);
}

function fullNameOf(given: string, { name, stack }: LoadedStack): string {
  const known = stack.Services.map(({ Name }) => Name);
  const full = serviceNameOf({ stack: name }, given);
  const found = [full, given].find((each) => known.includes(each));
  if (found !== undefined) return found;
  if (stack.Inactive?.includes(full))
    throw invalid(`--only: the profile of service ${given} is not active: add it with --profile`);
  throw invalid(
    `--only: the files have no service ${JSON.stringify(given)}: expected one of ${known.map((each) => shortName(name, each)).join(', ')}`,
  );
}

/** Other builds stay known, because a chosen one may need their images. `StackImages` runs only those that are needed. */
function narrowed(run: Run, names: readonly string[]): Run {
  const stack = partOf(run.loaded.stack, names);
  const images = folderImagesOf(stack);
  const builds = usesBuilds(stack, run.loaded) ? run.loaded.builds : [];
  return {
    ...run,
    loaded: { ...run.loaded, stack, builds },
    unsent: run.unsent.filter(({ image }) => images.includes(image)),
  };
}

function usesBuilds({ Services }: StackJson, { builds }: LoadedStack): boolean {
  return Services.some(
    (service) =>
      buildFor(service, builds) ||
      Object.values(imageMountsOf(service)).some((image) => buildNamed(image, builds)),
  );
}

/** Returns the services that a deployment would build, change, run or refuse. Builds nothing. */
async function outdatedAmong(run: Run): Promise<string[]> {
  const { loaded, opts, stack, preview } = run;
  const { order, problems } = planBuilds(loaded.builds);
  if (problems.length > 0) return loaded.stack.Services.map(({ Name }) => Name);
  const request = await requestOf(run);
  const images = new StackImages({ order, prefix: await imagePrefixOf(run), rebuild: [] });
  if (order.size > 0) {
    const site = await findBuildSite(run, { buildOn: opts.buildOn, of: preview?.of });
    await images.compare(request, new StackClient(stack.name, site.client));
  }
  const planned = images.planned(request);
  const { Fields, Jobs, NewContainers = [], Problems } = await stack.plan(planned);
  const refused = Problems.flatMap(({ Service }) =>
    Service ? serviceNameOf({ stack: stack.name }, Service) : [],
  );
  return [...(planned.Unbuilt ?? []), ...Object.keys(Fields), ...NewContainers, ...Jobs, ...refused];
}
