import { projectOf, projectOfName, stacksAbove } from '#proto/types/access/owners.ts';
import { ownerKey } from '#proto/types/access/project.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import { settingsOf, swarmSettingsOf } from '#proto/types/settings/read.ts';
import { INHERITED_SETTINGS } from '#proto/types/settings/volume-table.ts';
import type { LabelMap, ServiceSpec } from '#proto/types/specs.ts';
import { findByNames, fullNamesOf, STACK_LABEL } from '#proto/types/stacks.ts';
import type { Subject, Violation } from '../orchestrator/policy/rules.ts';
import { filesOfRoute } from '../orchestrator/routes/files.ts';
import { versionOf } from '../orchestrator/secret-versions.ts';
import { stackOf } from '../orchestrator/stacks.ts';
import type { StoreView } from '../store/view.ts';
import type { OwnedRow, RowKind } from './names.ts';
import { type VolumeNames, volumeNamesOf } from './volume-names.ts';

/* A service may name only objects of its own project. Messages repeat what the spec says, and nothing else. */

/** An object that a label names. It is looked up whenever it is needed, so the name can pass to another object. */
interface NamedReference {
  readonly kind: RowKind;
  readonly name: string;
  /** The names that it can have, in order of preference. */
  readonly fullNames: readonly string[];
}

const BACKUP_SECRETS = [
  INHERITED_SETTINGS.backupPasswordSecret.label,
  INHERITED_SETTINGS.backupKeysSecret.label,
];

export function namedReferencesOf(spec: ServiceSpec): NamedReference[] {
  const { dependsOn = [], placeWith = [], placeApartFrom = [], oneOffOf, joins } = settingsOf(spec);
  const named = (kind: RowKind, name: string | undefined, labels: LabelMap = {}): NamedReference[] =>
    name ? [{ kind, name, fullNames: fullNamesOf(name, labels) }] : [];
  return [
    ...[...dependsOn, ...placeWith, ...placeApartFrom].flatMap(({ service }) =>
      named('service', service, spec.labels),
    ),
    ...named('service', oneOffOf),
    ...named('service', joins?.service, spec.labels),
    ...routesOf(spec).flatMap((route) => [
      ...named('service', route.forwardAuth?.service, spec.labels),
      ...filesOfRoute(route).flatMap(({ kind, name }) => named(kind, name, spec.labels)),
    ]),
    ...volumeLabelsOf(spec).flatMap((labels) =>
      BACKUP_SECRETS.flatMap((label) => named('secret', labels[label], labels)),
    ),
  ];
}

function volumeLabelsOf({ task }: ServiceSpec): LabelMap[] {
  return (task.container.mounts ?? []).map(({ volume }) => volume?.labels ?? {});
}

/** Whether the swarm's settings name an object. It then belongs to the administrator, whatever its project. */
export function isOfSwarm({ cluster, accessPorts }: StoreView, kind: RowKind, name: string): boolean {
  const { acmeEabSecret, acmeRootConfig, acmeDnsHook, dnsSecret, addressHook } = swarmSettingsOf(
    cluster?.spec,
  );
  const ofBackups = BACKUP_SECRETS.map((label) => cluster?.spec.labels?.[label]);
  const names: Record<RowKind, readonly (string | undefined)[]> = {
    secret: [...ofBackups, acmeEabSecret, dnsSecret, accessPorts.first()?.secretName],
    config: [acmeRootConfig],
    service: [acmeDnsHook, addressHook],
    network: [],
  };
  return names[kind].includes(name);
}

/** Returns the secrets, configs and volumes that a spec gives to its tasks, and that are not the project's. */
export function foreignMounts(subject: Subject, spec: ServiceSpec): Violation[] {
  const { view, project } = subject;
  const files = (['secret', 'config'] as const).flatMap((kind) =>
    (spec.task.container[`${kind}s`] ?? []).flatMap(({ id, name }) => {
      const row = view[`${kind}s`].get(id);
      if (row === undefined) return [];
      const isOwn =
        projectOf(view, kind, row) === project &&
        !isOfSwarm(view, kind, versionOf(row.spec) ?? row.spec.name);
      return isOwn ? [] : [{ field: `task.container.${kind}s`, found: notOwn(kind, name) }];
    }),
  );
  return [...files, ...volumeNamesOf(spec).flatMap((names) => foreignVolume(subject, spec, names))];
}

function foreignVolume({ view, project }: Subject, spec: ServiceSpec, names: VolumeNames): Violation[] {
  const { source, text, isPrefix } = names;
  const field = 'task.container.mounts';
  if (!isPrefix)
    return projectOfName(view, 'volume', text) === project
      ? []
      : [{ field, found: notOwn('volume', source), advice: 'choose another name' }];
  // The default project has stacks without an owner's row, which only their objects prove.
  const isOwn = (stack: string): boolean =>
    projectOfName(view, 'stack', stack) === project &&
    (stack === stackOf({ spec }) || view.owners.get(ownerKey('stack', stack)) !== undefined);
  if (stacksAbove(text).some(isOwn)) return [];
  const advice = 'begin it with the name of a stack of the project and "_"';
  return [{ field, found: `the volume ${source}, whose template could give the name of any volume`, advice }];
}

/** Returns the labels that name objects outside the project. `siblings` are services that are written with the spec. */
export function foreignLabels(
  subject: Subject,
  spec: ServiceSpec,
  siblings: readonly ServiceSpec[],
): Violation[] {
  const { view, project } = subject;
  const isOwn = ({ kind, fullNames }: NamedReference): boolean => {
    if (kind === 'service' && siblings.some(({ name }) => name === fullNames[0])) return true;
    const row = findByNames<OwnedRow>(view[`${kind}s`], fullNames);
    // `docker stack deploy` writes the services of a stack in any order.
    if (row === undefined) return kind === 'service' && stackOf({ spec }) !== undefined;
    return projectOf(view, kind, row) === project && !isOfSwarm(view, kind, row.spec.name);
  };
  const ofTemplates = volumeLabelsOf(spec)
    .filter((labels) => labels[STACK_LABEL]?.includes('{{'))
    .map(() => ({ field: 'task.container.mounts', found: `a template in the label ${STACK_LABEL}` }));
  return namedReferencesOf(spec)
    .filter((reference) => !isOwn(reference))
    .map(({ kind, name }) => ({ field: 'labels', found: notOwn(kind, name) }))
    .concat(ofTemplates);
}

function notOwn(kind: string, name: string): string {
  return `the ${kind} ${name}, which the project does not have`;
}
