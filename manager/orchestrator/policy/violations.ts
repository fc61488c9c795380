import { ShoalError } from '#proto/base/errors.ts';
import { shellLine } from '#proto/base/text.ts';
import { countsAsManager, mayUseManagers } from '#proto/types/access/confinement.ts';
import { projectOf } from '#proto/types/access/owners.ts';
import type { Node, Service } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { NetworkSpec, SecretOrConfigSpec, ServiceSpec } from '#proto/types/specs.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { hostServiceOf } from '../dependencies/joins.ts';
import { sharingGroupOf } from '../dependencies/partners.ts';
import { versionOf } from '../secret-versions.ts';
import { NETWORK } from './networks.ts';
import type { Subject, Violation } from './rules.ts';
import { SECRET_OR_CONFIG } from './secrets.ts';
import { SERVICE } from './service.ts';

/* Judges complete specs for callers who are not administrators. */

/** Returns what a service's spec has beyond the allowed fields and the project's exceptions. */
export function serviceViolations(subject: Subject, spec: ServiceSpec): Violation[] {
  return [
    ...SERVICE.check(spec, '', subject),
    ...volumesOf(subject, spec).flatMap((volume) => privilegedUse(subject, volume, spec.name)),
    ...privilegedSharing(subject, spec),
  ];
}

/** Tasks in shared namespaces reach each other's networks and local ports, so a service with more rights must not be among them. */
function privilegedSharing(subject: Subject, spec: ServiceSpec): Violation[] {
  const { view, project } = subject;
  const known = [view.services.byName(spec.name), hostServiceOf(view, settingsOf(spec))];
  const hasMoreRights = (other: Service): boolean =>
    projectOf(view, 'service', other) !== project || SERVICE.check(other.spec, '', subject).length > 0;
  const others = sharingGroupOf(
    view,
    known.filter((each) => each !== undefined),
  ).filter((other) => other.spec.name !== spec.name);
  const found = 'namespaces that it shares with a service whose rights the project lacks';
  return others.some(hasMoreRights) ? [{ field: 'labels', found }] : [];
}

/** Returns why the project may not run commands in a task of this spec on this node, nor use its files. */
export function entryViolations(subject: Subject, spec: ServiceSpec, node: Node | undefined): Violation[] {
  return [...serviceViolations(subject, spec), ...onManager(subject, node, 'a task on a manager')];
}

function onManager({ view, project }: Subject, node: Node | undefined, found: string): Violation[] {
  const isRefused = node !== undefined && countsAsManager(node) && !mayUseManagers(view, project);
  return isRefused ? [{ field: 'node', found, exception: 'managers' }] : [];
}

export function networkViolations(subject: Subject, spec: NetworkSpec): Violation[] {
  return NETWORK.check(spec, '', subject);
}

export function secretOrConfigViolations(
  subject: Subject,
  kind: 'secret' | 'config',
  spec: SecretOrConfigSpec,
): Violation[] {
  const { view, project } = subject;
  const current = view[`${kind}s`].byName(versionOf(spec) ?? '');
  const isForeign = current !== undefined && projectOf(view, kind, current) !== project;
  return [
    ...SECRET_OR_CONFIG.check(spec, '', subject),
    ...(isForeign ? [{ field: 'labels', found: `a version of a ${kind} that is not the project's` }] : []),
  ];
}

/** Returns why the project may not start the operation that this row of one of its volumes has. */
export function volumeViolations(
  subject: Subject,
  volume: Pick<Volume, 'id' | 'users' | 'operation'>,
): Violation[] {
  const { operation } = volume;
  const target = operation?.kind === 'move' ? subject.view.nodes.get(operation.nodeId) : undefined;
  return [...privilegedUse(subject, volume), ...onManager(subject, target, 'a move to a manager')];
}

/** Returns the stored volumes that tasks of a spec can mount. */
function volumesOf({ view }: Subject, { task }: ServiceSpec): Volume[] {
  const mounts = (task.container.mounts ?? []).filter(({ type }) => type === 'volume');
  const patterns = mounts.map(({ source = '' }) => source);
  const exact = patterns.flatMap((source) => view.volumes.get(source) ?? []);
  // A template can expand to every name that begins with the text before it. `{{-` trims spaces.
  const prefixes = patterns.flatMap((source) => /^(.*?)\s*\{\{/s.exec(source)?.[1] ?? []);
  if (prefixes.length === 0) return exact;
  return [
    ...exact,
    ...[...view.volumes.all()].filter(({ id }) => prefixes.some((each) => id.startsWith(each))),
  ];
}

/** Files and backup commands of a volume reach all its users, so a service with more rights must not be among them. */
function privilegedUse(
  subject: Subject,
  { id, users }: Pick<Volume, 'id' | 'users'>,
  self?: string,
): Violation[] {
  const { view, project } = subject;
  return users
    .flatMap(({ serviceId }) => view.services.get(serviceId) ?? [])
    .filter((user) => user.spec.name !== self && projectOf(view, 'service', user) === project)
    .filter(({ spec }) => SERVICE.check(spec, '', subject).length > 0)
    .map(({ spec }) => ({
      field: 'task.container.mounts',
      found: `the volume ${id}, which service ${spec.name} uses with rights that the project lacks`,
    }));
}

const SHOWN_MAX = 10;
const TEXT_CHARS_MAX = 300;

/** Throws FORBIDDEN if there are violations. `object` is the kind and name, such as `service web`. */
export function refuseViolations(project: string, object: string, violations: readonly Violation[]): void {
  if (violations.length === 0) return;
  const texts = [...new Set(violations.map(textOf))];
  const more = texts.length > SHOWN_MAX ? [`and ${texts.length - SHOWN_MAX} more`] : [];
  const listed = [...texts.slice(0, SHOWN_MAX), ...more].join('; ');
  throw new ShoalError(
    'FORBIDDEN',
    `${object}: not allowed in project ${project}: ${listed}. ${remedyOf(project, violations)}`,
  );
}

function textOf({ field, found, advice }: Violation): string {
  const text = (field === '' ? found : `${field}: ${found}`).slice(0, TEXT_CHARS_MAX);
  return advice === undefined ? text : `${text} (${advice})`;
}

function remedyOf(project: string, violations: readonly Violation[]): string {
  const exceptions = [...new Set(violations.flatMap(({ exception }) => exception ?? []))];
  if (exceptions.length === 0) return 'Only an administrator can do this';
  const part = violations.every(({ exception }) => exception !== undefined) ? 'this' : 'a part of this';
  return `An administrator can allow ${part}: ${allowCommand(project, exceptions.slice(0, SHOWN_MAX))}`;
}

/** An administrator will paste the command, so a value from a spec must stay one word of the shell. */
export function allowCommand(project: string, exceptions: readonly string[]): string {
  return shellLine([
    'shoal',
    'project',
    'update',
    project,
    ...exceptions.flatMap((each) => ['--allow', each]),
  ]);
}
