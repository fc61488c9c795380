import { formatDurationOrDays } from '#proto/base/duration.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { Quota } from '#proto/types/access/project.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { placementCheckOf } from '../orchestrator/placement.ts';
import type { Subject } from '../orchestrator/policy/rules.ts';
import type { StoreView } from '../store/view.ts';

export type Usage = Required<Quota>;

const MIB = 1024 * 1024;

const RESOURCES = [
  { key: 'replicas', option: 'replicas', text: (count: number) => `${count} replicas` },
  { key: 'nanoCpus', option: 'cpus', text: (nanoCpus: number) => `${nanoCpus / 1e9} CPUs` },
  {
    key: 'memoryBytes',
    option: 'memory',
    text: (bytes: number) => `${Math.ceil(bytes / MIB)} MiB of memory`,
  },
] as const;

/** Returns the most that services can use. Of several specs with one name, such as those of a deployment, the largest counts. */
export function usageOf(view: StoreView, specs: readonly ServiceSpec[]): Usage {
  const sum = { replicas: 0, nanoCpus: 0, memoryBytes: 0 };
  for (const versions of Map.groupBy(specs, ({ name }) => name).values()) {
    const usages = versions.map((spec) => usageOfSpec(view, spec));
    for (const { key } of RESOURCES) sum[key] += Math.max(...usages.map((usage) => usage[key]));
  }
  return sum;
}

function usageOfSpec(view: StoreView, spec: ServiceSpec): Usage {
  const replicas = replicasOf(view, spec);
  const { limits, reservations } = spec.task.resources ?? {};
  const amountOf = (key: 'nanoCpus' | 'memoryBytes'): number =>
    replicas * Math.max(limits?.[key] ?? 0, reservations?.[key] ?? 0);
  return { replicas, nanoCpus: amountOf('nanoCpus'), memoryBytes: amountOf('memoryBytes') };
}

function replicasOf({ nodes }: StoreView, spec: ServiceSpec): number {
  const { mode, task } = spec;
  if (mode.kind === 'replicated') return Math.max(mode.replicas, settingsOf(spec).replicasMax ?? 0);
  if (mode.kind === 'replicated-job') return Math.min(mode.maxConcurrent || Infinity, mode.totalCompletions);
  return [...nodes.all()].filter(placementCheckOf(task)).length;
}

/** The specs of a project around a transaction. */
export interface SpecChange {
  readonly before: readonly ServiceSpec[];
  readonly after: readonly ServiceSpec[];
}

/** Throws FORBIDDEN if a change makes a project use more, and more than its quota. So a project above its quota can shrink. */
export function checkQuota(view: StoreView, project: string, { before, after }: SpecChange): void {
  const quota = view.projects.get(project)?.quota ?? {};
  if (RESOURCES.every(({ key }) => quota[key] === undefined)) return;
  const [had, needs] = [usageOf(view, before), usageOf(view, after)];
  for (const { key, option, text } of RESOURCES) {
    const limit = quota[key];
    if (limit === undefined) continue;
    if (key !== 'replicas') checkLimits(view, project, { before, after }, key, option);
    if (needs[key] > limit && needs[key] > had[key])
      throw new ShoalError(
        'FORBIDDEN',
        `project ${project} would have ${text(needs[key])}, and its quota is ${text(limit)}. An administrator can raise it: shoal project update ${project} --${option} AMOUNT`,
      );
  }
}

const NAMED_MAX = 5;

/** Returns what a project's quotas mean for the services that it has already. */
export function quotaWarnings(view: StoreView, project: string, specs: readonly ServiceSpec[]): string[] {
  const quota = view.projects.get(project)?.quota ?? {};
  return RESOURCES.flatMap(({ key, option, text }) => {
    const limit = quota[key];
    if (limit === undefined) return [];
    const used = usageOf(view, specs)[key];
    const names =
      key === 'replicas' ? [] : specs.filter((spec) => lacksLimit(spec, key)).map(({ name }) => name);
    const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : '';
    const above = `project ${project} has ${text(used)}, more than its quota of ${text(limit)}: its tasks keep running, but deployers cannot add to that`;
    const unlimited = `the quota of ${option} does not count ${names.slice(0, NAMED_MAX).join(', ')}${more}: without deploy.resources.limits.${option}, deployers can neither scale a service up nor use "shoal run" with it`;
    return [...(used > limit ? [above] : []), ...(names.length > 0 ? [unlimited] : [])];
  });
}

function lacksLimit({ task }: ServiceSpec, key: 'nanoCpus' | 'memoryBytes'): boolean {
  return !task.resources?.limits?.[key];
}

/** A task without a limit can use its whole node. Those that were there before the quota may stay. */
function checkLimits(
  view: StoreView,
  project: string,
  { before, after }: SpecChange,
  key: 'nanoCpus' | 'memoryBytes',
  option: string,
): void {
  const isUnlimited = (spec: ServiceSpec): boolean => lacksLimit(spec, key);
  const had = Map.groupBy(before.filter(isUnlimited), ({ name }) => name);
  const grown = after
    .filter(isUnlimited)
    .find((spec) => replicasOf(view, spec) > usageOf(view, had.get(spec.name) ?? []).replicas);
  if (grown === undefined) return;
  throw new ShoalError(
    'FORBIDDEN',
    `service ${grown.name} needs a limit, because project ${project} has a quota of ${option}: set --limit-${key === 'nanoCpus' ? 'cpu' : 'memory'}, or deploy.resources.limits.${option} in its file`,
  );
}

/** Throws FORBIDDEN if the project limits the life of its stacks, and this one would live longer. */
export function checkLifetime({ view, project }: Subject, stack: string | undefined): void {
  const msMax = view.projects.get(project)?.lifetimeMsMax;
  const expiry = stack === undefined ? undefined : view.stacks.get(stack)?.expiry;
  if (msMax === undefined || (expiry !== undefined && expiry.lifetimeMs <= msMax)) return;
  const limit = formatDurationOrDays(msMax);
  throw new ShoalError(
    'FORBIDDEN',
    `project ${project} takes only stacks that expire within ${limit}: use "shoal deploy" with --preview NAME, or with --expires ${limit}`,
  );
}
