import { createHmac } from 'node:crypto';
import { shownLabels } from '#proto/types/access/shown-labels.ts';
import { ROUTE_SETTINGS } from '#proto/types/settings/http-table.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import { HOOK_LABELS } from '#proto/types/settings/task-table.ts';
import type { ContainerSpec, LabelMap, Mount, ServiceSpec, TaskSpec } from '#proto/types/specs.ts';

/*
 * Specs as viewers see them. A hidden value is replaced by a mark that changes with it, so each comparison of two specs shows
 * that the field has changed, in managers and in clients.
 */

/** Returns the mark of a value. */
export type Mark = (value: unknown) => string;

/** Returns the marks of one object. Without `key` no guess can be tested, and no deployer can test one with another `object`. */
export function marksOf(key: string, object: string): Mark {
  return (value) =>
    createHmac('sha256', key)
      .update(JSON.stringify(['hidden value', object, value]))
      .digest('hex')
      .slice(0, 8);
}

export function hiddenText(value: unknown, mark: Mark): string {
  return `(hidden from viewers, ${mark(value)})`;
}

/** A new field does not compile until it is listed. */
type Fields<Spec> = {
  readonly [Key in keyof Spec]-?: 'shown' | ((value: NonNullable<Spec[Key]>, mark: Mark) => Spec[Key]);
};

function redactor<Spec extends object>(fields: Fields<Spec>): (spec: Spec, mark: Mark) => Spec {
  const rules = fields as Record<string, 'shown' | ((value: unknown, mark: Mark) => unknown)>;
  return (spec, mark) =>
    Object.fromEntries(
      Object.entries(spec).flatMap(([key, value]) => {
        const rule = rules[key];
        if (rule === undefined || value === undefined) return [];
        return [[key, rule === 'shown' ? value : rule(value, mark)]];
      }),
    ) as Spec;
}

function hiddenList(words: readonly string[], mark: Mark): string[] {
  return words.length === 0 ? [] : [hiddenText(words, mark)];
}

/** The options of log and volume drivers hold the passwords of their servers. */
function withHiddenOptions<Driver extends { readonly options?: LabelMap }>(
  driver: Driver,
  mark: Mark,
): Driver {
  // The type of a volume tells whether it keeps data.
  const options = Object.entries(driver.options ?? {}).map(([name, value]) => [
    name,
    name === 'type' ? value : hiddenText(value, mark),
  ]);
  return { ...driver, ...(driver.options && { options: Object.fromEntries(options) }) };
}

const HEADER_LABELS: readonly string[] = [
  ROUTE_SETTINGS.requestHeaders.label,
  ROUTE_SETTINGS.responseHeaders.label,
  SERVICE_SETTINGS.canaryHeader.label,
];

/** The values stay valid: a route with an invalid label would not be listed. */
export function redactedLabels(labels: LabelMap, mark: Mark): LabelMap {
  return shownLabels(labels, (value, label) => {
    if (HEADER_LABELS.includes(label)) return `Hidden-From-Viewers: ${mark(value)}`;
    const text = hiddenText(value, mark);
    return HOOK_LABELS.includes(label) ? JSON.stringify([{ command: [text] }]) : text;
  });
}

const redactedVolume = redactor<NonNullable<Mount['volume']>>({
  noCopy: 'shown',
  subpath: 'shown',
  labels: redactedLabels,
  driver: withHiddenOptions,
});

const redactedContainer = redactor<ContainerSpec>({
  command: hiddenList,
  args: hiddenList,
  env: (env, mark) => hiddenList(env.toSorted(), mark),
  // The first word is NONE, CMD or CMD-SHELL.
  healthcheck: ({ test, ...timing }, mark) => ({
    ...timing,
    ...(test && { test: [...test.slice(0, 1), ...hiddenList(test.slice(1), mark)] }),
  }),
  labels: redactedLabels,
  mounts: (mounts, mark) =>
    mounts.map((mount) => (mount.volume ? { ...mount, volume: redactedVolume(mount.volume, mark) } : mount)),
  // No reply contains it.
  registryAuth: 'shown',
  ...{ image: 'shown', hostname: 'shown', dir: 'shown', user: 'shown', groups: 'shown', init: 'shown' },
  ...{ stopSignal: 'shown', stopGracePeriodNs: 'shown', tty: 'shown', openStdin: 'shown' },
  ...{ hosts: 'shown', dns: 'shown', secrets: 'shown', configs: 'shown', readOnly: 'shown' },
  ...{ privileges: 'shown', privileged: 'shown', securityOpt: 'shown', isolation: 'shown' },
  ...{ capabilityAdd: 'shown', capabilityDrop: 'shown', devices: 'shown', deviceCgroupRules: 'shown' },
  ...{ sysctls: 'shown', ulimits: 'shown', oomScoreAdj: 'shown', shmSize: 'shown' },
  ...{ pidMode: 'shown', ipcMode: 'shown', cgroupnsMode: 'shown', umask: 'shown' },
});

export const redactedTaskSpec = redactor<TaskSpec>({
  container: redactedContainer,
  logDriver: withHiddenOptions,
  ...{ resources: 'shown', restart: 'shown', placement: 'shown', networks: 'shown' },
  ...{ forceUpdate: 'shown', runtime: 'shown', pinned: 'shown' },
});

export const redactedSpec = redactor<ServiceSpec>({
  task: redactedTaskSpec,
  labels: redactedLabels,
  ...{ name: 'shown', mode: 'shown', update: 'shown', rollback: 'shown', endpoint: 'shown' },
  ...{ networks: 'shown', networksForTasks: 'shown' },
});
