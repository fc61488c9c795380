import type { Service } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import type {
  ContainerSpec,
  LabelMap,
  Mount,
  ResourceRequirements,
  ServiceSpec,
  TaskSpec,
} from '#proto/types/specs.ts';
import type { StoreView } from '../../store/view.ts';
import { hostServiceOf } from '../dependencies/joins.ts';
import { networkRulesOf } from '../policy/network-rules.ts';
import { isDerivedVolume } from '../volumes/derived.ts';
import { type AccessFacts, dataAccessOf } from './data-access.ts';

/* A one-off task is a job of its own, whose spec is derived from that of a service. */

/** What a one-off task has in place of its service's settings. Variables are added to those of the service. */
export interface OneOffCommand {
  readonly entrypoint?: readonly string[];
  readonly args?: readonly string[];
  readonly env?: readonly string[];
  readonly user?: string;
  readonly dir?: string;
  /** The node starts the container when a client has attached to it. */
  readonly openStdin?: boolean;
  readonly tty?: boolean;
}

export interface OneOff {
  readonly spec: ServiceSpec;
  readonly warnings: readonly string[];
  /** The data in use on which the command would start a second server. The job gets it read-only. */
  readonly secondWriterOf: readonly string[];
}

/** The service's own log may be rotated or not kept, but the client must get the whole output. */
const WHOLE_LOG = { name: 'json-file', options: { 'max-size': '-1', 'max-file': '1' } };
/** Leaves room for the suffix within the 63 characters of a service's name. */
const BASE_NAME_CHARS_MAX = 50;

/**
 * Returns the job that runs a command like a task of the service. It has none of the ports, aliases, host name and labels by
 * which requests find the service's tasks, and belongs to no stack. `suffix` makes its name unique.
 */
export function oneOffOf(
  view: StoreView,
  service: Service,
  command: OneOffCommand,
  suffix: string,
  facts: AccessFacts = {},
): OneOff {
  const { name, task } = service.spec;
  const container = containerOf(service, command);
  const { readOnly, overlaps, secondWriterOf } = dataAccessOf(view, service, container, facts);
  const mounts = container.mounts?.map((mount) =>
    readOnly.has(mount) ? { ...mount, readOnly: true } : mount,
  );
  return {
    spec: {
      name: `${name.slice(0, BASE_NAME_CHARS_MAX)}-run-${suffix}`,
      labels: {
        [SERVICE_SETTINGS.oneOffOf.label]: name,
        ...(overlaps && { [SERVICE_SETTINGS.oneOffOverlaps.label]: 'true' }),
        ...joinLabelsOf(view, service),
        ...ruleLabelsOf(view, service),
      },
      task: taskOf(task, { ...container, ...(mounts && { mounts }) }),
      mode: { kind: 'replicated-job', maxConcurrent: 1, totalCompletions: 1 },
      endpoint: { mode: 'dnsrr' },
    },
    warnings: [...readOnly.values()],
    secondWriterOf,
  };
}

/** The job belongs to no stack, so it needs the full name of the service that it joins. */
function joinLabelsOf(view: StoreView, { spec }: Service): LabelMap {
  const settings = settingsOf(spec);
  if (settings.joins === undefined) return {};
  return {
    [SERVICE_SETTINGS.joins.label]: hostServiceOf(view, settings)?.spec.name ?? settings.joins.service,
    [SERVICE_SETTINGS.joinedNamespaces.label]: settings.joinedNamespaces.join(),
  };
}

/** The task follows the rules of its service. These copies hold if it outlives the service. */
function ruleLabelsOf(view: StoreView, service: Service): LabelMap {
  const { allowFrom, allowTo, onlyRecords } = networkRulesOf(view, service).rules ?? {};
  return {
    ...(allowFrom && { [SERVICE_SETTINGS.allowFrom.label]: allowFrom }),
    ...(allowTo && { [SERVICE_SETTINGS.allowTo.label]: allowTo }),
    ...(onlyRecords && { [SERVICE_SETTINGS.enforcesRules.label]: 'false' }),
  };
}

function taskOf(task: TaskSpec, container: ContainerSpec): TaskSpec {
  const { networks, resources } = task;
  return {
    ...task,
    container,
    restart: { condition: 'none' },
    logDriver: WHOLE_LOG,
    ...(networks && { networks: networks.map(({ aliases: _, ...network }) => network) }),
    ...(resources && { resources: withoutReservedAmounts(resources) }),
  };
}

/** A node may have no room for a second reservation of the service's size. Devices must still be reserved. */
function withoutReservedAmounts({ reservations, ...others }: ResourceRequirements): ResourceRequirements {
  return reservations?.generic ? { ...others, reservations: { generic: reservations.generic } } : others;
}

function containerOf(
  service: Service,
  { entrypoint, args, env = [], ...others }: OneOffCommand,
): ContainerSpec {
  const { hostname: _hostname, labels: _labels, ...own } = service.spec.task.container;
  const replaced = new Set(env.map(variableOf));
  const kept = (own.env ?? []).filter((entry) => !replaced.has(variableOf(entry)));
  const fill = (text: string): string => withServiceValues(text, service);
  // As in `docker compose run`, the command gets anonymous volumes of its own.
  const mountOf = ({ source, ...mount }: Mount): Mount =>
    source && !isDerivedVolume(service.spec, { ...mount, source })
      ? { ...mount, source: fill(source) }
      : mount;
  return {
    ...own,
    ...{ tty: false, openStdin: false },
    ...others,
    // As in `docker run`, another entrypoint does not get the arguments that were meant for the usual one.
    ...(entrypoint && { command: entrypoint, args: [] }),
    ...(args && { args }),
    env: [...kept.map(fill), ...env.map((entry) => entry.replaceAll('{{', '{{"{{"}}'))],
    ...(own.secrets && {
      secrets: own.secrets.filter(({ environment }) => !environment || !replaced.has(environment.name)),
    }),
    ...(own.mounts && {
      mounts: own.mounts.map(mountOf),
    }),
    healthcheck: { test: ['NONE'] },
  };
}

function variableOf(entry: string): string {
  return entry.split('=', 1)[0] ?? '';
}

const SERVICE_VALUE = /index\s+\.Service\.Labels\s+"([^"]*)"|\.Service\.(?:Labels\.(\w+)|(Name|ID))/g;

/** Writes the service's name, id and labels into a template, which would otherwise get those of the job. */
export function withServiceValues(template: string, { id, spec }: Service): string {
  const literalOf = (_match: string, indexed?: string, named?: string, field?: string): string => {
    if (field !== undefined) return JSON.stringify(field === 'ID' ? id : spec.name);
    return JSON.stringify(spec.labels?.[indexed ?? named ?? ''] ?? '');
  };
  return template.replace(/\{\{.*?\}\}/gs, (action) => action.replace(SERVICE_VALUE, literalOf));
}
