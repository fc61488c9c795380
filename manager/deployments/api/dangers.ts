import type { StackDanger, StackProblem } from '#proto/api/stacks.ts';
import { problemAt } from '#proto/text/deployment-problems.ts';
import type { DangerKind } from '#proto/types/acceptance.ts';
import { dataMountsOf, secondWriterText } from '#proto/types/dangers.ts';
import { DATABASE_PORTS } from '#proto/types/database-ports.ts';
import type { Deployment } from '#proto/types/deployment.ts';
import type { Service } from '#proto/types/objects.ts';
import type { PortConfig, ServiceSpec } from '#proto/types/specs.ts';
import { dangerAt } from '../../control/acceptance.ts';
import { pendingSpecsOf } from '../../control/pending-deployments.ts';
import { lostWrites } from '../../control/preparation/container-data.ts';
import { foreignWriters, lostMounts } from '../../control/preparation/data-dangers.ts';
import { volumeMountsOf } from '../../control/preparation/mounts.ts';
import { hiddenFolders, leftFolders } from '../../control/preparation/places/lines.ts';
import { isTie } from '../../control/preparation/places/shared-volumes.ts';
import { joinersOf } from '../../orchestrator/dependencies/partners.ts';
import { mayBeCutShort } from '../../orchestrator/first-starts/judge.ts';
import { cutAdviceOf, cutStartsOf, keepingOf, keyOf } from '../../orchestrator/first-starts/records.ts';
import { normalTaskOf } from '../../orchestrator/normal-spec.ts';
import { changesTasks, isUnchangedButScaled } from '../../orchestrator/wanted-spec.ts';
import type { StoreView } from '../../store/view.ts';
import { imageBeforeMove } from '../control/images.ts';
import type { PreparedStack } from '../control/prepare.ts';
import { isPublishedBy } from '../plan/conflicts.ts';
import { abandonsData, joiningReplicas, revivedData } from './data-dangers.ts';
import type { Outline, ServiceWrite } from './outline.ts';
import { isLimited, isSamePort } from './ports-plan.ts';

/** A range of ports can have thousands. */
const PORTS_NAMED_MAX = 5;

/** Returns the changes of a deployment that can lose or expose data, or drop requests. */
export function dangersOf(view: StoreView, prepared: PreparedStack, outline: Outline): StackDanger[] {
  const { writes, removed, deployment } = outline;
  const { stack } = prepared;
  const ofRemoved = removed.map(({ spec }) => {
    const text = removalText(spec, deployment.spec.services);
    return abandonsData(view, outline, spec)
      ? dangerAt(stack, spec, { kind: 'removal' }, text)
      : problemAt(stack, { service: spec.name }, text);
  });
  const ofWrites = writes.flatMap((write) => dangersOfWrite(view, prepared, write));
  return [
    ...ofWrites,
    ...ofRemoved,
    ...unfinishedStarts(view, deployment),
    ...undoneChanges(view, deployment),
  ];
}

function dangersOfWrite(
  view: StoreView,
  prepared: PreparedStack,
  { before, spec }: ServiceWrite,
): StackDanger[] {
  const { stack, movedTags } = prepared;
  const { restores, services: wanted } = prepared.spec;
  const warn = (key: string, messages: readonly string[]): StackDanger[] =>
    messages.map((message) => problemAt(stack, { service: spec.name, key }, message));
  const stop = (kind: DangerKind, key: string, messages: readonly string[]): StackDanger[] =>
    messages.map((message) => dangerAt(stack, spec, { kind, key }, message));
  const ofAny = [
    ...stop('data-left', 'volumes', hiddenFolders(view, before?.spec, spec)),
    ...stop('old-data', 'volumes', restores === undefined ? [] : revivedData(view, stack, spec)),
    ...stop('second-writer', 'volumes', foreignWriters(view, stack, spec)),
    ...stop('second-writer', 'deploy.replicas', joiningReplicas(view, stack, spec, restores !== undefined)),
    ...stop('database-port', 'ports', openedDatabasePorts(before?.spec, spec)),
  ];
  if (before === undefined) return ofAny;
  const moves = restores === undefined ? tagMoves(before.spec, spec) : [];
  return [
    ...ofAny,
    ...lostMounts(view, stack, before.spec, spec),
    ...stop('data-left', 'volumes', restores === undefined ? [] : lostWrites(view, before, spec)),
    ...stop('data-left', 'volumes', leftFolders(view, before.spec, spec)),
    ...stop('second-writer', 'deploy.replicas', [secondWriterText(before, spec) ?? []].flat()),
    ...warn('deploy.placement.constraints', lostConstraints(before.spec, spec)),
    ...(movedTags?.includes(spec.name) ? stop('moved-tag', 'image', moves) : warn('image', moves)),
    ...warn('volumes', cutFirstStarts(view, before, spec)),
    ...warn('ports', lostPorts(before.spec, spec, wanted)),
  ];
}

function openedDatabasePorts(before: ServiceSpec | undefined, after: ServiceSpec): string[] {
  const isNew = (port: PortConfig): boolean =>
    !isLimited(after, port) &&
    !before?.endpoint?.ports?.some(
      (old) => isSamePort(old, port) && old.targetPort === port.targetPort && !isLimited(before, old),
    );
  return publishedPortsOf(after)
    .filter((port) => port.protocol === 'tcp' && DATABASE_PORTS.has(port.targetPort) && isNew(port))
    .slice(0, PORTS_NAMED_MAX)
    .map(
      ({ publishedPort, targetPort }) =>
        `the database port ${targetPort} is published on every address, and the node's firewall does not stop it. Other services need no published port. For your own tools, write "127.0.0.1:${publishedPort || targetPort}:${targetPort}", or name their addresses in the label shoal.network.allow-from`,
    );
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
    .filter((service) => view.tasks.byService(service.id).some((task) => mayBeCutShort(view, service, task)))
    .map(({ id, spec: { name } }) => {
      const task = id === before.id ? 'a task' : `a task of ${name} in its namespaces`;
      return `this change stops ${task} in its first start. If that has written files, the deployment fails, because they may be incomplete. If "shoal logs ${name}" shows an import, wait for its end`;
    });
}

/** Returns a danger for each volume or directory whose first start was cut short. Each has the name of the service that ran it. */
function unfinishedStarts(view: StoreView, { stack, spec }: Deployment): StackDanger[] {
  const cuts = new Map(
    spec.services.flatMap((each) =>
      cutStartsOf(view, each).map((cut) => [keyOf(cut), [each.name, cut] as const]),
    ),
  );
  return [...cuts.values()].map(([service, cut]) => ({
    ...problemAt(stack, { service, key: 'volumes' }, cutAdviceOf(view, cut)),
    Accept: keepingOf(cut),
  }));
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

function tagMoves(before: ServiceSpec, after: ServiceSpec): string[] {
  const running = imageBeforeMove(before, after);
  if (running === undefined) return [];
  const targets = dataMountsOf(after).map(({ target }) => target);
  return [
    `the tag ${after.task.container.image} has moved to another image, which may convert the data at ${targets.join(', ')} for good. Back it up first. To pull only on request, write "pull_policy: missing"; to follow the tag, "pull_policy: always"; to keep the running image, write "image: ${running}"`,
  ];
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
