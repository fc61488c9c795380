import type { NamedJson, StackJson, StackProblem } from '#proto/api/stacks.ts';
import { asNote, asWarning, type StackWarning } from '#proto/text/deployment-problems.ts';
import { isHookOf } from '#proto/types/pre-start.ts';
import { ROUTE_PREFIX } from '#proto/types/settings/http-table.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { fullNamesOf, shortName } from '#proto/types/stacks.ts';

/* Decides what `deploy --only` sends, and what it says about the other services. Names are full names. Pure. */

interface ServiceJson extends NamedJson {
  readonly TaskTemplate?: {
    readonly Networks?: readonly { readonly Target: string }[];
    readonly ContainerSpec?: {
      readonly Secrets?: readonly { readonly SecretName: string }[];
      readonly Configs?: readonly { readonly ConfigName: string }[];
    };
  };
}

/** Adds the `pre_start` hooks, which are part of their service. */
export function withHooks({ Services }: StackJson, names: readonly string[]): string[] {
  const hooks = Services.map(({ Name }) => Name).filter((name) =>
    Services.some(
      ({ Name, Labels: labels = {} }) => names.includes(Name) && isHookOf(name, { name: Name, labels }),
    ),
  );
  return [...new Set([...names, ...hooks])];
}

/** Returns these services of a stack, with only the networks, secrets and configs that they use. */
export function partOf(stack: StackJson, names: readonly string[]): StackJson {
  const Services: ServiceJson[] = stack.Services.filter(({ Name }) => names.includes(Name));
  const tasks = Services.flatMap(({ TaskTemplate }) => TaskTemplate ?? []);
  const ofRoutes = Services.flatMap(namesInRoutes);
  const networks = tasks.flatMap(({ Networks = [] }) => Networks).map(({ Target }) => Target);
  const secrets = tasks.flatMap((task) => task.ContainerSpec?.Secrets ?? []).map((each) => each.SecretName);
  const configs = tasks.flatMap((task) => task.ContainerSpec?.Configs ?? []).map((each) => each.ConfigName);
  const used = (objects: readonly NamedJson[] | undefined, wanted: readonly string[]): NamedJson[] =>
    (objects ?? []).filter(({ Name }) => wanted.includes(Name));
  return {
    ...stack,
    Services,
    Networks: used(stack.Networks, networks),
    Secrets: used(stack.Secrets, [...secrets, ...ofRoutes]),
    Configs: used(stack.Configs, [...configs, ...ofRoutes]),
  };
}

/** The labels of routes name secrets and configs, such as a certificate. */
function namesInRoutes({ Labels = {} }: NamedJson): string[] {
  return Object.entries(Labels).flatMap(([label, value]) =>
    label.startsWith(ROUTE_PREFIX) ? fullNamesOf(value, Labels) : [],
  );
}

/** A service that the chosen ones depend on, directly or indirectly. */
export interface Dependency {
  readonly name: string;
  /** Whether a service waits for its end, as for a migration. */
  readonly mustComplete: boolean;
}

export function dependenciesOf({ Services }: StackJson, names: readonly string[]): Dependency[] {
  const labels = new Map(Services.map(({ Name, Labels = {} }) => [Name, Labels]));
  const [reached, awaited] = [new Set(names), new Set<string>()];
  // The loop also visits the names that it adds.
  for (const name of reached)
    for (const { fullNames, condition } of settingsOf({ labels: labels.get(name) ?? {} }).dependsOn ?? []) {
      const found = fullNames.find((each) => labels.has(each));
      if (found === undefined) continue;
      reached.add(found);
      if (condition === 'completed') awaited.add(found);
    }
  return [...reached]
    .filter((name) => !names.includes(name))
    .map((name) => ({ name, mustComplete: awaited.has(name) }));
}

interface Facts {
  readonly stack: string;
  readonly deployed: readonly string[];
  /** The services that a whole deployment would build, change or run. */
  readonly outdated: readonly string[];
  /** The services that other deployments have yet to finish. */
  readonly unfinished: readonly string[];
  /** `--no-deps`. */
  readonly skipsJobs: boolean;
}

/** Refuses missing dependencies, and jobs that are due: new code must not meet an old schema unless the user says so. */
export function judgeDependencies(
  dependencies: readonly Dependency[],
  { stack, deployed, outdated, unfinished, skipsJobs }: Facts,
): { problems: StackProblem[]; notices: StackWarning[] } {
  const [problems, notices]: [StackProblem[], StackWarning[]] = [[], []];
  for (const { name, mustComplete } of dependencies) {
    const short = shortName(stack, name);
    const refuse = (text: string): unknown =>
      problems.push({ Key: '--only', Message: `the dependency ${short} ${text}` });
    if (!deployed.includes(name)) refuse(`is not deployed: add --only ${short}`);
    else if (unfinished.includes(name) && mustComplete && !skipsJobs)
      refuse(
        `has yet to complete in another deployment, and may fail: run "shoal stack wait ${stack}" first, or add --only ${short}`,
      );
    else if (!outdated.includes(name)) continue;
    else if (mustComplete && !skipsJobs)
      refuse(
        `has changed or is due, and must complete first: add --only ${short} to run it, or --no-deps to deploy without it`,
      );
    else {
      const effect = mustComplete
        ? 'has changed or is due, and does not run'
        : 'differs from the files, and stays as it is';
      notices.push(asWarning(`the dependency ${short} ${effect}: --only ${short} adds it`));
    }
  }
  return { problems, notices };
}

/** Returns the lines of the plan about the deployed services that were not chosen. */
export function notesOnOthers(
  stack: string,
  { Services }: StackJson,
  names: readonly string[],
  deployed: readonly string[],
): StackWarning[] {
  const others = deployed.filter((name) => !names.includes(name)).sort();
  const joiners = Services.filter(
    ({ Name, Labels: labels = {} }) =>
      others.includes(Name) && settingsOf({ labels }).joins?.fullNames.some((host) => names.includes(host)),
  ).map(({ Name }) => Name);
  const note = (title: string, all: readonly string[]): StackWarning[] =>
    all.length === 0 ? [] : [asNote(`${title}: ${all.map((name) => shortName(stack, name)).join(', ')}`)];
  return [
    ...note('left as they are (--only)', others),
    ...note('restarted with the tasks whose namespaces they share', joiners),
  ];
}
