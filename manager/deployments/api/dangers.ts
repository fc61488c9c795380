import type { StackProblem } from '#proto/api/stacks.ts';
import { problemAt } from '#proto/text/deployment-problems.ts';
import type { Deployment } from '#proto/types/deployment.ts';
import { parseImageName } from '#proto/types/image-name.ts';
import type { Service } from '#proto/types/objects.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { Mount, PortConfig, ServiceSpec } from '#proto/types/specs.ts';
import { currentPinWithPlatforms } from '../../control/image-pin.ts';
import { pendingSpecsOf } from '../../control/pending-deployments.ts';
import { secondWriterWarnings } from '../../control/volume-checks.ts';
import { joinersOf } from '../../orchestrator/dependencies/partners.ts';
import { hasFirstStart, keepsData } from '../../orchestrator/lifecycle.ts';
import { normalTaskOf } from '../../orchestrator/normal-spec.ts';
import { keeperOf } from '../../orchestrator/stacks.ts';
import { mayBeScript } from '../../orchestrator/steps.ts';
import type { StoreView } from '../../store/view.ts';
import { isTie } from '../control/places/shared-volumes.ts';
import { hasVolume, volumeMountsOf } from '../control/volumes.ts';
import { isPublishedBy } from '../plan/conflicts.ts';
import { changesTasks, isUnchangedButScaled } from '../plan/wanted-spec.ts';
import { createdServicesOf, type Outline } from './outline.ts';
import { hiddenFolders, leftFolders } from './places.ts';

/** A range of ports can have thousands. */
const PORTS_NAMED_MAX = 5;

/** Returns the changes of a deployment that can lose data or requests. */
export function dangersOf(
  view: StoreView,
  stack: string,
  { writes, removed, deployment }: Outline,
): StackProblem[] {
  const wanted = deployment.spec.services;
  const ofChanged = writes.flatMap(({ before, spec }) => {
    const at = (key: string, messages: readonly string[]): StackProblem[] =>
      messages.map((message) => problemAt(stack, { service: spec.name, key }, message));
    const hidden = at('volumes', hiddenFolders(view, before?.spec, spec));
    if (before === undefined) return hidden;
    return [
      ...hidden,
      ...at('volumes', [...lostMounts(view, before.spec, spec), ...leftFolders(view, before.spec, spec)]),
      ...at('deploy.replicas', secondWriterWarnings(before.spec, spec)),
      ...at('deploy.placement.constraints', lostConstraints(before.spec, spec)),
      ...at('image', deployment.spec.restores === undefined ? movedTags(before.spec, spec) : []),
      ...at('volumes', cutFirstStarts(view, before, spec)),
      ...at('ports', lostPorts(before.spec, spec, wanted)),
    ];
  });
  const ofRemoved = removed.map(({ spec }) =>
    problemAt(stack, { service: spec.name }, removalText(spec, wanted)),
  );
  return [...ofChanged, ...ofRemoved, ...undoneChanges(view, deployment)];
}

/** The tasks of a removed service are gone, so a rollback cannot tell a finished script from a worker, and starts it. */
export function repeatedScripts(after: StoreView, outline: Outline): StackProblem[] {
  const { stack, spec } = outline.deployment;
  const message =
    'the removed service is created again, and starts. If it is a migration or seed script, it runs again on the present data: check first that it is safe to repeat';
  return createdServicesOf(after, outline)
    .filter((service) => spec.restores !== undefined && mayBeScript(after, service))
    .map((service) => problemAt(stack, { service: service.spec.name }, message));
}

/** The rest of the plan compares with the present state, so it cannot show what is undone of the deployments ahead. */
function undoneChanges(view: StoreView, { stack, spec }: Deployment): StackProblem[] {
  if (spec.replaces) return [];
  return view.deployments.unfinishedOf(stack).flatMap((ahead) =>
    pendingSpecsOf(ahead).flatMap((theirs) => {
      const { name } = theirs;
      const present = view.services.byName(name);
      const own = spec.services.find((each) => each.name === name);
      const danger = (text: string): StackProblem =>
        problemAt(stack, { service: name }, `deployment ${ahead.number} is about to ${text}`);
      if (present && own && isUnchangedButScaled(present, own) && !isUnchangedButScaled(present, theirs))
        return danger('change the service, and this deployment then changes it back');
      if (present || own || spec.keepsOthers || spec.inactive?.includes(name)) return [];
      return danger('create the service, and this deployment then removes it');
    }),
  );
}

function cutFirstStarts(view: StoreView, before: Service, spec: ServiceSpec): string[] {
  if (!changesTasks(before, spec)) return [];
  return [before, ...joinersOf(view, before)]
    .filter((service) => mayBeInFirstStart(view, service))
    .map(({ id, spec: { name } }) => {
      const task = id === before.id ? 'a task' : `a task of ${name} in its namespaces`;
      return `this change stops ${task} that may not have finished its first start. An import that is cut short is not repeated: if "shoal logs ${name}" shows one, wait for its end`;
    });
}

/**
 * Without a health check, only a failed deployment that has spared the service tells of a first start. If it has failed because
 * the service was not ready, the task's state tells.
 */
function mayBeInFirstStart(view: StoreView, service: Service): boolean {
  const { name } = service.spec;
  const { changed, failure } = keeperOf(view, service)?.status ?? {};
  const entry = changed?.find((each) => each.name === name);
  const wasSpared = entry && !entry.hasRun && failure?.service !== name && keepsData(view, service);
  return wasSpared || hasFirstStart(view, service);
}

function moveText(port: PortConfig, wanted: readonly ServiceSpec[]): string | undefined {
  const taker = wanted.find((spec) => isPublishedBy([spec], port));
  return taker && `port ${portName(port)} moves to service ${taker.name}`;
}

function removalText(spec: ServiceSpec, wanted: readonly ServiceSpec[]): string {
  const volumes = volumeMountsOf(spec).map(({ source }) => `volume ${source}`);
  const named = publishedPortsOf(spec).slice(0, PORTS_NAMED_MAX);
  const ports = named.filter((port) => !isPublishedBy(wanted, port)).map((port) => `port ${portName(port)}`);
  const parts = [
    'the service is removed',
    ...(ports.length > 0 ? [`it is no longer reachable on ${ports.join(', ')}`] : []),
    ...named.flatMap((port) => moveText(port, wanted) ?? []),
    ...(volumes.length > 0 ? [`it no longer uses ${volumes.join(', ')}, whose data stays`] : []),
  ];
  return parts.join('; ');
}

/** Returns the mounts whose data outlives a task: named volumes, and folders of the node that the service may write. */
function lastingMountsOf(spec: ServiceSpec): Mount[] {
  const binds =
    spec.task.container.mounts?.filter(({ type, readOnly }) => type === 'bind' && !readOnly) ?? [];
  return [...volumeMountsOf(spec), ...binds];
}

/** Images that a deployment has built are named with their digests, so they do not count. */
function movedTags(before: ServiceSpec, after: ServiceSpec): string[] {
  const { container, pinned } = after.task;
  const name = parseImageName(container.image);
  if (name === undefined || name.digest !== undefined || pinned === undefined) return [];
  const running = currentPinWithPlatforms(before.task, name)?.image;
  const data = lastingMountsOf(after).filter(
    ({ readOnly, source }) => !readOnly && !source?.endsWith('.sock'),
  );
  if (
    running === undefined ||
    parseImageName(running)?.digest === parseImageName(pinned.image)?.digest ||
    data.length === 0
  )
    return [];
  return [
    `the tag ${container.image} has moved to another image, which may convert the data at ${data.map(({ target }) => target).join(', ')} for good. Back it up first. To pull only on request, write "pull_policy: missing"; to keep the running image, write "image: ${running}"`,
  ];
}

function lostMounts(view: StoreView, before: ServiceSpec, after: ServiceSpec): string[] {
  const mounts = lastingMountsOf(after);
  return lastingMountsOf(before).flatMap((old) => {
    const same = mounts.filter(({ source }) => source === old.source);
    if (same.some(({ target }) => target === old.target)) return [];
    const fate = same[0]
      ? `moves from ${old.target} to ${same[0].target}`
      : `is no longer used at ${old.target}; its data stays`;
    const next = mounts.find(({ target }) => target === old.target);
    return [`${mountName(old)} ${fate}${next ? `. The service gets ${successorText(view, next)}` : ''}`];
  });
}

function successorText(view: StoreView, mount: Mount): string {
  const place = `${mountName(mount)} there`;
  if (mount.type !== 'volume' || hasVolume(view, mount.source ?? '')) return place;
  const { folder, filesImage, dataImage } = volumeSettingsOf(mount.volume);
  return folder && (filesImage || dataImage)
    ? `the new ${place}, filled from your copy of ${folder}. What the service has written on the cluster is not copied`
    : `the new, empty ${place}`;
}

function mountName({ type, source }: Mount): string {
  return `${type === 'volume' ? 'volume' : 'host path'} ${source}`;
}

function lostConstraints(before: ServiceSpec, after: ServiceSpec): string[] {
  const [old = [], now = []] = [before, after].map(({ task }) => normalTaskOf(task).placement?.constraints);
  return old
    .filter((constraint) => !now.includes(constraint) && !isTie(before, constraint))
    .map((constraint) => `the constraint ${constraint} is removed, so tasks may run on other nodes`);
}

function publishedPortsOf({ endpoint }: ServiceSpec): readonly PortConfig[] {
  return endpoint?.ports ?? [];
}

function lostPorts(before: ServiceSpec, after: ServiceSpec, wanted: readonly ServiceSpec[]): string[] {
  const ports = new Map(publishedPortsOf(after).map((port) => [portName(port), port]));
  const lost = publishedPortsOf(before).flatMap((old) => {
    const now = ports.get(portName(old));
    if (now === undefined) return moveText(old, wanted) ?? `port ${portName(old)} is no longer published`;
    if (now.publishMode !== old.publishMode)
      return `port ${portName(old)} changes from mode ${old.publishMode} to ${now.publishMode}`;
    return now.targetPort === old.targetPort
      ? []
      : `port ${portName(old)} leads to ${now.targetPort} instead of ${old.targetPort}`;
  });
  const more = lost.length - PORTS_NAMED_MAX;
  return [...lost.slice(0, PORTS_NAMED_MAX), ...(more > 0 ? [`${more} more ports change`] : [])];
}

function portName({ publishedPort, targetPort, protocol }: PortConfig): string {
  return publishedPort ? `${publishedPort}/${protocol}` : `${targetPort}/${protocol} of the container`;
}
