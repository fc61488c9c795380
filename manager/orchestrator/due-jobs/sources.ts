import type { Service } from '#proto/types/objects.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import { networkIdsOf } from '#proto/types/specs.ts';
import { shortName } from '#proto/types/stacks.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../store/view.ts';
import { stateOf } from '../in-scope.ts';
import { servicesOfStack, stackOf } from '../stacks.ts';
import { withPrerequisites } from '../steps.ts';
import { mountOf } from '../volumes/bindings.ts';

/* Finds the services whose data a job may have changed. */

export interface Sources {
  /** The job, the services that it names, and all that these depend on. */
  readonly known: readonly Service[];
  /** If none of those has data: the other services that the job can reach. Its image may name its database. */
  readonly guessed: readonly Service[];
}

export function sourcesOf(view: StoreView, job: Service): Sources {
  const reachable = reachableFrom(view, job);
  const words = wordsOf(job);
  const named = reachable.filter((other) => hostNamesOf(other).some((name) => words.has(name)));
  const known = [...withPrerequisites(view, [job, ...named])];
  // A job's own directory of the project usually has its scripts.
  const hasData = (service: Service): boolean =>
    dataOfSlots(view, service)
      .flat()
      .some((volume) => service.id !== job.id || volumeSettingsOf(volume).folder === undefined);
  return { known, guessed: known.some(hasData) ? [] : reachable.filter((other) => !known.includes(other)) };
}

/** Returns for each slot the followed volumes that it writes to. A service that is scaled to 0 counts as one slot. */
export function dataOfSlots(view: StoreView, service: Service): Volume[][] {
  const state = stateOf(view, service);
  if (!state.hasVolumes || state.isGlobal) return [];
  const { id: serviceId, specVersion } = service;
  return (state.slotKeys.length > 0 ? state.slotKeys.map(Number) : [1]).map((slot) =>
    state.volumesOf(slot).filter(({ id }) => !mountOf(view, { serviceId, specVersion, slot }, id)?.readOnly),
  );
}

/** Returns the services of a job's stack that share a network with it. One that starts after the job is not its database. */
function reachableFrom(view: StoreView, job: Service): Service[] {
  const networks = networkIdsOf(job.spec.task);
  return servicesOfStack(view, stackOf(job) ?? '').filter(
    (other) =>
      networkIdsOf(other.spec.task).some((id) => networks.includes(id)) &&
      ![...withPrerequisites(view, [other])].some(({ id }) => id === job.id),
  );
}

/** Returns the words of a job's command and environment that could be host names. A URL's scheme and a path are none. */
function wordsOf({ spec }: Service): Set<string> {
  const { command = [], args = [], env = [] } = spec.task.container;
  const text = [...command, ...args, ...env.map((entry) => entry.slice(entry.indexOf('=') + 1))].join(' ');
  return new Set(text.match(/(?<=^|[\s@=,("']|\/\/)[\w.-]+(?![\w.@=-]|:\D)/g));
}

function hostNamesOf(service: Service): string[] {
  const { name, task } = service.spec;
  const aliases = (task.networks ?? []).flatMap((attachment) => attachment.aliases ?? []);
  return [name, shortName(stackOf(service) ?? '', name), ...aliases];
}
