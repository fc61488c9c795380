import { memoize } from '../../base/memoize.ts';
import type { Revision } from '../objects.ts';
import type { LabelMap, PortConfig } from '../specs.ts';
import { ROUTE_SETTINGS } from './http-table.ts';
import type { Setting } from './setting.ts';
import { NODE_SETTINGS, SERVICE_SETTINGS, SWARM_SETTINGS } from './table.ts';
import { INHERITED_SETTINGS, VOLUME_SETTINGS } from './volume-table.ts';

type Values<Table extends Record<string, Setting>> = {
  readonly [Key in keyof Table]: Exclude<
    ReturnType<Table[Key]['type']['parse']>,
    Table[Key] extends { fallback: string } ? undefined : never
  >;
} & {
  /** Labels with an invalid value, which an older release may have stored. Their settings have the default. */
  readonly invalidLabels: readonly string[];
};

export type ServiceSettings = Values<typeof SERVICE_SETTINGS>;
export type RouteSettings = Values<typeof ROUTE_SETTINGS>;

/** Returns the settings in the labels of a service. Never throws. */
export const settingsOf = readerOf(SERVICE_SETTINGS);
export const nodeSettingsOf = readerOf(NODE_SETTINGS);
export const swarmSettingsOf = readerOf(SWARM_SETTINGS);
export const volumeSettingsOf = readerOf(VOLUME_SETTINGS);
/** Reads single labels of the unnamed route. `routesOf` returns all routes, and only valid ones. */
export const routeSettingsOf = readerOf(ROUTE_SETTINGS);

/** Whether a service is the job of a one-off task (`shoal run`). */
export function isOneOff(spec: { readonly labels?: LabelMap | undefined } | undefined): boolean {
  return settingsOf(spec).oneOffOf !== undefined;
}

/**
 * Whether the tasks of a service live by the rules of Compose instead of Swarm's. Stacks of 0.5.0 have only `shoal.names`, and
 * their data must be safe before their next deployment.
 */
export function followsCompose(spec: { readonly labels?: LabelMap | undefined } | undefined): boolean {
  const { lifecycle, nameRules } = settingsOf(spec);
  return (lifecycle ?? nameRules) === 'compose';
}

/** Returns the ports at which a task of a revision gets requests: the published ones, and those of loopback addresses. */
export function servedPortsOf(revision: Pick<Revision, 'ports' | 'serviceLabels'>): readonly PortConfig[] {
  const { loopbackPorts = [] } = settingsOf({ labels: revision.serviceLabels });
  return [...(revision.ports ?? []), ...loopbackPorts];
}

/** Returns the labels that are settings of a volume: its own, and those of the swarm as defaults. */
export function withSwarmDefaults(volume: LabelMap = {}, swarm: LabelMap = {}): LabelMap {
  const pick = (table: Record<string, Setting>, labels: LabelMap): [string, string][] =>
    Object.values(table).flatMap(({ label }) =>
      labels[label] === undefined ? [] : [[label, labels[label]]],
    );
  const { backupMode, backupCommand } = VOLUME_SETTINGS;
  // A volume with a dump needs no pause, and may be too large for one.
  const applies = ([label, value]: [string, string]): boolean =>
    !(volume[backupCommand.label] && label === backupMode.label && value === 'pause');
  return Object.fromEntries([
    ...pick(INHERITED_SETTINGS, swarm).filter(applies),
    ...pick(VOLUME_SETTINGS, volume),
  ]);
}

/** Labels are immutable, so each map is parsed once. The cache has no visible effect, so pure code may call a reader. */
function readerOf<Table extends Record<string, Setting>>(
  table: Table,
): (spec: { readonly labels?: LabelMap | undefined } | undefined) => Values<Table> {
  const parsed = memoize(new WeakMap<LabelMap, Values<Table>>(), (labels) => parseAll(table, labels));
  const none: LabelMap = {};
  // Callers make a new empty map for each object without labels.
  return (spec) => parsed(spec?.labels !== undefined && hasKeys(spec.labels) ? spec.labels : none);
}

function hasKeys(labels: LabelMap): boolean {
  for (const _ in labels) return true;
  return false;
}

function parseAll<Table extends Record<string, Setting>>(table: Table, labels: LabelMap): Values<Table> {
  const invalidLabels: string[] = [];
  const values = Object.entries(table).map(([key, { label, type, fallback }]) => {
    const text = labels[label];
    const value = text === undefined ? undefined : type.parse(text, labels);
    if (text !== undefined && value === undefined) invalidLabels.push(label);
    return [key, value ?? (fallback && type.parse(fallback))];
  });
  return { ...Object.fromEntries(values), invalidLabels } as Values<Table>;
}
