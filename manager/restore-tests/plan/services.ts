import type { Service } from '#proto/types/objects.ts';
import { settingsOf, volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { Dependency } from '#proto/types/settings/value-types.ts';
import { fullNamesOf } from '#proto/types/stacks.ts';
import type { TestRun } from '#proto/types/volumes/restore-test.ts';
import { namedMountsOf } from '#proto/types/volumes/rules.ts';
import { isStep } from '../../orchestrator/roles.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import { usesOf } from '../../orchestrator/volumes/uses.ts';
import type { StoreView } from '../../store/view.ts';

/* Chooses the services of a stack that its restore test starts. */

export interface Original {
  readonly view: StoreView;
  readonly stack: string;
}

export interface Test extends Original {
  readonly run: TestRun;
}

/** Returns the services that own the restored volumes, and those that these and the checks need. */
export function servicesToStart(test: Test): Service[] {
  const neededBy = (service: Service): Service[] =>
    [...dependenciesOf(test, service).keys(), joinedBy(test, service) ?? []].flat();
  const checked = test.run.checks.flatMap(({ service }) => findMember(test, [service]) ?? []);
  const chosen = new Set([...ownersOf(test, test.run.volumes), ...checked.flatMap(neededBy)]);
  // The loop also visits the entries that it adds.
  for (const service of chosen) for (const other of neededBy(service)) chosen.add(other);
  return [...chosen];
}

/** Returns the servers that write to the volumes or load their dumps. One that is scaled to 0 counts only if no other does. */
export function ownersOf(original: Original, volumes: readonly string[]): Service[] {
  const { view, stack } = original;
  // A test starts no step: a migration would make an empty database look good.
  const servers = servicesOfStack(view, stack).filter((service) => !isStep(service));
  const owners = volumes.flatMap((name) => {
    const all = servers.filter((service) => owns(view, service, name));
    const running = all.filter(({ spec: { mode } }) => mode.kind === 'replicated' && mode.replicas > 0);
    return running.length > 0 ? running : all;
  });
  return [...new Set(owners)];
}

function owns(view: StoreView, { id, spec }: Service, name: string): boolean {
  const use = usesOf(view, id).get(name);
  if (!use?.isInSpec || spec.mode.kind !== 'replicated') return false;
  const { commandService, restoreCommand } = volumeSettingsOf(view.volumes.get(name));
  const loads = commandService
    ? fullNamesOf(commandService, spec.labels).includes(spec.name)
    : restoreCommand;
  return !use.mount.readOnly || Boolean(loads);
}

/** Returns the servers of the stack on which a service depends, also through steps such as migrations. */
export function dependenciesOf(original: Original, service: Service): Map<Service, Dependency['condition']> {
  const servers = new Map<Service, Dependency['condition']>();
  const dependents = new Set([service]);
  for (const { spec } of dependents)
    for (const { fullNames, condition } of settingsOf(spec).dependsOn ?? []) {
      const other = findMember(original, fullNames);
      if (other === undefined) continue;
      if (isStep(other)) dependents.add(other);
      else if (servers.get(other) !== 'healthy') servers.set(other, condition);
    }
  return servers;
}

export function joinedBy(original: Original, { spec }: Service): Service | undefined {
  return findMember(original, settingsOf(spec).joins?.fullNames ?? []);
}

export function findMember({ view, stack }: Original, names: readonly string[]): Service | undefined {
  return servicesOfStack(view, stack).find(({ spec }) => names.includes(spec.name));
}

/** Returns the slots that the copy of a service runs: one, unless each has volumes of its own. */
export function slotsOf(service: Service): number[] {
  const { mode } = service.spec;
  const isPerSlot = volumesOfSlot(service, 1).join() !== volumesOfSlot(service, 2).join();
  const length = isPerSlot && mode.kind === 'replicated' ? Math.max(1, mode.replicas) : 1;
  return Array.from({ length }, (_item, at) => at + 1);
}

export function volumesOfSlot({ id, spec }: Service, slot: number): string[] {
  const { name, labels = {}, task } = spec;
  const revision = { serviceId: id, serviceName: name, serviceLabels: labels, task };
  return namedMountsOf(revision, slot).map(({ source }) => source);
}

/** Returns the names that the volumes of the started tasks have in the original stack. */
export function mountedVolumesOf(test: Test): string[] {
  return servicesToStart(test).flatMap((each) => slotsOf(each).flatMap((slot) => volumesOfSlot(each, slot)));
}
