import type { ServiceJson } from '#proto/api/docker.ts';
import type { LifecycleVerb } from '#proto/api/services.ts';
import { type ServiceSettings, settingsOf } from '#proto/types/settings/read.ts';
import { findByNames } from '#proto/types/stacks.ts';
import { isJob } from './jobs.ts';

/** Returns the services that one depends on or shares namespaces with, also through others. */
export function dependenciesOf(service: ServiceJson, all: readonly ServiceJson[]): ServiceJson[] {
  return reachedFrom(service, all, ({ dependsOn = [], joins = [] }) => [dependsOn, joins].flat());
}

/** Returns the services in whose namespaces one runs, also through others. */
export function hostsOf(service: ServiceJson, all: readonly ServiceJson[]): ServiceJson[] {
  return reachedFrom(service, all, ({ joins }) => (joins ? [joins] : []));
}

/** Returns the running services that restart after these, by the label `shoal.restart-with`, also through others. */
export function followersOf(services: readonly ServiceJson[], all: readonly ServiceJson[]): ServiceJson[] {
  return all.filter(
    (each) =>
      !each.Stopped &&
      !isJob(each) &&
      reachedFrom(each, all, ({ restartWith = [] }) => restartWith).some((other) => services.includes(other)),
  );
}

function reachedFrom(
  service: ServiceJson,
  all: readonly ServiceJson[],
  linksOf: (settings: ServiceSettings) => readonly { readonly fullNames: readonly string[] }[],
): ServiceJson[] {
  const byName = (name: string): ServiceJson | undefined => all.find(({ Spec }) => Spec.Name === name);
  const reached = new Set([service]);
  for (const { Spec } of reached)
    for (const { fullNames } of linksOf(settingsOf({ labels: Spec.Labels })))
      reached.add(findByNames({ byName }, fullNames) ?? service);
  return [...reached].slice(1);
}

/**
 * Returns groups of services that can change together: dependencies first, and for a stop last. Jobs come after all other
 * services, because cron jobs rarely name the database that they need.
 */
export function stagesOf(
  verb: LifecycleVerb,
  chosen: readonly ServiceJson[],
  all: readonly ServiceJson[],
): ServiceJson[][] {
  const left = new Map(
    chosen.filter((each) => !isJob(each)).map((each) => [each, dependenciesOf(each, all)]),
  );
  const stages: ServiceJson[][] = [];
  while (left.size > 0) {
    const free = [...left].flatMap(([each, needs]) => (needs.some((other) => left.has(other)) ? [] : each));
    // Older releases may have stored a cycle.
    const stage = free.length > 0 ? free : [...left.keys()];
    for (const each of stage) left.delete(each);
    stages.push(...(verb === 'restart' ? inTurns(stage) : [stage]));
  }
  stages.push(chosen.filter(isJob));
  return verb === 'stop' ? stages.reverse() : stages;
}

/** Running services with data restart one at a time, because they may be the servers of one replicated database. */
function inTurns(stage: readonly ServiceJson[]): ServiceJson[][] {
  const alone = stage.filter((each) => !each.Stopped && keepsData(each));
  return [stage.filter((each) => !alone.includes(each)), ...alone.map((each) => [each])];
}

function keepsData({ Spec }: ServiceJson): boolean {
  const mounts = Spec.TaskTemplate.ContainerSpec.Mounts ?? [];
  return mounts.some(({ Type, ReadOnly }) => (Type === 'volume' || Type === 'bind') && !ReadOnly);
}
