import type { ObjectPlan } from '#proto/api/plans.ts';
import type { DriftView } from '#proto/api/releases.ts';
import type { StackDanger, StackPlanView, StackProblem } from '#proto/api/stacks.ts';
import { NS_PER_MS } from '#proto/base/duration.ts';
import { withoutQuotedCredentials } from '#proto/text/credentials.ts';
import { asNote, asWarning, Findings } from '#proto/text/deployment-problems.ts';
import { driftText } from '#proto/text/drift.ts';
import { noticeFields } from '#proto/text/plans/notices.ts';
import { acceptanceOf } from '#proto/types/acceptance.ts';
import { projectOfName } from '#proto/types/access/owners.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { shortName } from '#proto/types/stacks.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { withAccepted } from '../../control/acceptance.ts';
import { certificateWarnings } from '../../control/certificates/status.ts';
import { stackVersionOf } from '../../control/planned-on.ts';
import { placeLines } from '../../control/preparation/places/lines.ts';
import { serviceSpecWarnings } from '../../control/service-checks.ts';
import { volumeWarnings } from '../../control/volume-checks.ts';
import { sharingGroupOf } from '../../orchestrator/dependencies/partners.ts';
import { admissionWarnings } from '../../orchestrator/policy/admission.ts';
import { answersToName, isRevoked } from '../../orchestrator/secret-versions.ts';
import { keeperOf } from '../../orchestrator/stacks.ts';
import { volumeDifferences } from '../../orchestrator/volumes/difference.ts';
import { groupOf, nextTasksOf } from '../../orchestrator/volumes/operations/group.ts';
import { settingsOfVolume } from '../../orchestrator/volumes/operations/operation.ts';
import { lacksBackup, unsavedHostFolders } from '../../orchestrator/volumes/recovery.ts';
import { changesTasks } from '../../orchestrator/wanted-spec.ts';
import { refuseUnreadable } from '../../store/releases.ts';
import type { StoreCopy, StoreView } from '../../store/view.ts';
import type { PreparedStack } from '../control/prepare.ts';
import { expiryChangeOf } from '../control/prepare.ts';
import { isRotated } from '../control/rotated.ts';
import { watchInterruptions } from '../forecast/interruptions.ts';
import { promiseWarnings } from '../forecast/promises.ts';
import { serviceDifferences } from '../forecast/routes.ts';
import { newObstacles } from '../forecast/volumes.ts';
import { driftEndedBy } from '../history/drift.ts';
import { fieldChanges, stackHider } from '../history/fields.ts';
import { stepsLeftRunning } from '../plan/running-steps.ts';
import { awaitedSteps } from '../plan/spared.ts';
import { dangersOf } from './dangers.ts';
import { backupsOf, dataNotices, fileWriteNotes } from './data-plan.ts';
import { forecastStack } from './forecast.ts';
import { clashWarnings } from './name-clashes.ts';
import { type Outline, outlineOf, putOf, type ServiceWrite } from './outline.ts';
import { portPlans } from './ports-plan.ts';
import { followerNotes, restartNotices, rolesOf } from './roles.ts';
import { routeDangers, routePlans } from './routes-plan.ts';
import { stopNotes, stopProblems, stoppedFieldOf } from './stops.ts';
import { roomWarningsOf } from './task-warnings.ts';

type TaskEffects = Pick<
  StackPlanView,
  'Services' | 'Volumes' | 'Complete' | 'Problems' | 'Interrupted' | 'WithoutBackup'
>;

/** Returns what a deployment would change, and why it would be refused. Changes only `copy`. */
export async function planStack(
  copy: StoreCopy,
  prepared: PreparedStack,
  signal: AbortSignal,
): Promise<StackPlanView> {
  const { stack, problems = [], warnings = [] } = prepared;
  const { nowMs } = copy;
  const before = copy.view();
  const outline = outlineOf(copy, prepared);
  const { writes, removed, down, objects } = outline;
  const unfinished = before.deployments.unfinishedOf(stack);
  const unwritten = fileWriteNotes(before, prepared);
  const work = [writes, removed, down, objects, unfinished, unwritten, problems];
  const isAsWanted = work.every(({ length }) => length === 0);
  const adopted = isAsWanted ? driftEndedBy(before, prepared).map(adoptionNote) : [];
  const isIdle = isAsWanted && adopted.length === 0;
  const Fields = fieldsOf(copy, prepared, outline);
  const effects = await taskEffects(copy, prepared, outline, signal);
  const broken =
    writes.length > 0
      ? await promiseWarnings(before, copy.view(), copy.nowMs, sightOf(copy.view(), prepared))
      : [];
  const Routes = routePlans(before, prepared);
  const Ports = portPlans(before, copy.view(), prepared.spec.services);
  const NewContainers = writes.filter(changesContainers).map(({ spec }) => spec.name);
  const Places = placeLines(before, stack, prepared.spec.services, writes);
  return {
    Stack: stack,
    ...effects,
    Objects: objects,
    Problems: [
      ...problems.map(withoutCredentials),
      ...(isIdle ? [] : releaseProblems(before, outline, nowMs)),
      ...stopProblems(before, outline),
      ...effects.Problems,
    ],
    Fields,
    ...(NewContainers.length > 0 && { NewContainers }),
    ...rolesOf(outline),
    Jobs: writes.filter(({ runsJob }) => runsJob).map(({ spec }) => spec.name),
    ...backupsOf(before, outline, isIdle),
    ...(Routes.length > 0 && { Routes }),
    ...(Ports.length > 0 && { Ports }),
    ...(Places.length > 0 && { Places }),
    Dangers: allDangersOf(before, prepared, outline),
    ...noticeFields([
      ...warnings,
      ...dataNotices(before, outline, isIdle),
      ...restartNotices(outline),
      ...followerNotes(outline),
      ...(effects.Problems.length > 0 ? [] : roomWarningsOf(copy.view(), outline.deployment)).map(asWarning),
      ...[...warningsOf(before, outline, nowMs), ...clashWarnings(before, outline), ...broken].map(asWarning),
      ...[...unwritten, ...adopted, ...(isIdle ? [] : waitNotes(before, outline, nowMs))].map(asNote),
    ]),
    ...stoppedFieldOf(before, outline.deployment),
    PlannedOn: stackVersionOf(before, stack),
    Unchanged: isIdle,
    ...expiryOf(prepared),
  };
}

function adoptionNote(drift: DriftView): string {
  return `${driftText(drift)}. The files now agree, and the deployment only records that`;
}

/** Returns the dangers that follow from the specs, without a forecast. */
export function allDangersOf(view: StoreView, prepared: PreparedStack, outline: Outline): StackDanger[] {
  const dangers = [
    ...(prepared.dangers ?? []),
    ...dangersOf(view, prepared, outline),
    ...rotationDangers(view, prepared, outline.objects),
    ...routeDangers(view, prepared),
  ];
  return withAccepted(dangers, prepared.accepted);
}

/** The forecast has all projects, and only an administrator's plan may name the volumes of others. */
function sightOf(view: StoreView, { stack, spec }: PreparedStack): (volume: string) => boolean {
  const project = projectOfName(view, 'stack', stack);
  return (volume) => !spec.isConfined || projectOfName(view, 'volume', volume) === project;
}

function expiryOf(prepared: PreparedStack): Pick<StackPlanView, 'Expires'> {
  const change = expiryChangeOf(prepared);
  if (change === undefined) return {};
  return { Expires: change.kind === 'putStack' ? (change.stack.expiry?.lifetimeMs ?? 0) * NS_PER_MS : 0 };
}

function changesContainers({ before, spec }: Pick<ServiceWrite, 'before' | 'spec'>): boolean {
  return before !== undefined && changesTasks(before, spec);
}

function withoutCredentials(problem: StackProblem): StackProblem {
  return { ...problem, Message: withoutQuotedCredentials(problem.Message) };
}

function fieldsOf(
  copy: StoreCopy,
  { stack, spec, changes }: PreparedStack,
  { writes }: Outline,
): StackPlanView['Fields'] {
  if (writes.length === 0) return {};
  const view = copy.draft();
  view.apply(...changes);
  const hide = stackHider(view, stack, spec.services);
  const entries = writes.flatMap(({ before, spec: after }) => {
    const fields = before === undefined ? [] : fieldChanges(view, before.spec, after, hide);
    return fields.length === 0 ? [] : [[after.name, fields] as const];
  });
  return Object.fromEntries(entries);
}

/** Runs the forecast, which reads all tasks of the cluster, only if a service changes. */
async function taskEffects(
  copy: StoreCopy,
  prepared: PreparedStack,
  outline: Outline,
  signal: AbortSignal,
): Promise<TaskEffects> {
  const ids = [...outline.writes, ...outline.removed].map(({ id }) => id);
  if (ids.length === 0) return { Services: [], Complete: true, Problems: [] };
  const before = copy.view();
  const interruptions = watchInterruptions(copy, outline.writes);
  const { isComplete, problems } = await forecastStack(copy, prepared, outline, signal);
  const Interrupted = interruptions();
  const after = copy.view();
  const sharing = withPartners(after, ids);
  const affected = withPartners(after, [...sharing, ...servicesMovingWith(before, after, sharing)]);
  const used = new Set(
    [before, after]
      .flatMap(({ volumes }) => affected.flatMap((id) => volumes.byService(id)))
      .map(({ id }) => id),
  );
  const obstacles = await newObstacles(before, after, copy.nowMs);
  const volumes = volumeDifferences(before, after, obstacles, copy.nowMs).filter(({ Name }) =>
    used.has(Name),
  );
  const WithoutBackup = [
    ...[...used].filter((name) => getsNoBackup(after, name)).map((name) => `volume ${name}`),
    ...unsavedHostFolders(outline.writes),
  ];
  return {
    ...(WithoutBackup.length > 0 && { WithoutBackup }),
    Services: serviceDifferences(before, after, affected),
    ...(volumes.length > 0 && { Volumes: volumes }),
    ...(Interrupted.length > 0 && { Interrupted }),
    Complete: isComplete,
    Problems: problems,
  };
}

function getsNoBackup(view: StoreView, name: string): boolean {
  const volume = view.volumes.get(name);
  if (volume === undefined || !lacksBackup(view, volume)) return false;
  const { backupRepository, backupSchedule } = settingsOfVolume(view, volume);
  return backupRepository === undefined || backupSchedule === undefined;
}

/** Adds the services that share namespaces, and so a node, with these. */
function withPartners(view: StoreView, ids: readonly ServiceId[]): ServiceId[] {
  const group = sharingGroupOf(
    view,
    ids.flatMap((id) => view.services.get(id) ?? []),
  );
  return [...new Set([...ids, ...group.map(({ id }) => id)])];
}

/** Returns the services that must follow if these take a volume to another node. */
function servicesMovingWith(before: StoreView, after: StoreView, ids: readonly ServiceId[]): ServiceId[] {
  const hasMoved = ({ id, data }: Volume): boolean =>
    (before.volumes.get(id)?.data?.nodeId ?? data?.nodeId) !== data?.nodeId;
  const moved = new Set(ids.flatMap((id) => after.volumes.byService(id)).filter(hasMoved));
  return [...moved]
    .flatMap((volume) => nextTasksOf(after, groupOf(after, volume)))
    .map(({ serviceId }) => serviceId);
}

/** During an upgrade, nodes of an older release may be unable to read the deployment or one of its services. */
function releaseProblems(
  view: StoreView,
  { deployment, writes }: Outline,
  atMs: number,
): readonly StackProblem[] {
  const findings = new Findings(deployment.stack);
  findings.attempt({}, () =>
    refuseUnreadable({ changes: [{ kind: 'putDeployment', deployment }], atMs }, view),
  );
  if (findings.problems.length > 0) return findings.problems;
  for (const write of writes)
    findings.attempt({ service: write.spec.name }, () =>
      refuseUnreadable({ changes: [putOf(write)], atMs }, view),
    );
  return findings.problems;
}

function warningsOf(view: StoreView, { writes }: Outline, nowMs: number): string[] {
  return writes.flatMap(({ id, spec }) => [
    ...serviceSpecWarnings(spec).map((warning) => `service ${spec.name}: ${warning}`),
    ...volumeWarnings(view, id, spec),
    ...certificateWarnings(view, spec, nowMs),
    ...admissionWarnings(view, id, spec),
  ]);
}

function waitNotes(view: StoreView, outline: Outline, nowMs: number): string[] {
  return [...stopNotes(view, outline), ...waitsOf(view, outline), ...stepNotes(view, outline, nowMs)];
}

function waitsOf(view: StoreView, { deployment, down }: Outline): string[] {
  const ofDown = down.map((name) => {
    const service = view.services.byName(name);
    const keeper = service && keeperOf(view, service);
    return keeper
      ? `service ${name} stays as deployment ${keeper.number} has left it: this one waits until it is ready`
      : `service ${name} is unchanged, but not all of its tasks run: the deployment waits for them`;
  });
  const last = view.deployments.unfinishedOf(deployment.stack).at(-1);
  if (last === undefined) return ofDown;
  const effect = deployment.spec.replaces ? 'replaces it' : 'waits for it';
  return [
    `deployment ${last.number} has not ended: this one ${effect}, and the plan starts from the present state`,
  ];
}

function stepNotes(view: StoreView, { deployment }: Outline, nowMs: number): string[] {
  const { stack, spec } = deployment;
  const note = (name: string, command: string): string =>
    `${name} may be migrating data, so it gets time to finish first. To stop it halfway, run ${command}`;
  const [first] = view.deployments.unfinishedOf(stack);
  if (first === undefined)
    return stepsLeftRunning(view, deployment, nowMs).map(({ name }) =>
      note(name, `"shoal stop ${name}" before this deployment`),
    );
  const steps = spec.replaces ? awaitedSteps(view, first, nowMs) : [];
  return steps.map(({ name }) => note(name, `"shoal stack abort ${stack} ${first.number}"`));
}

/** Returns a danger for each secret or config whose rotation a file or a rollback undoes. */
function rotationDangers(
  view: StoreView,
  { stack, spec }: PreparedStack,
  objects: readonly ObjectPlan[],
): StackDanger[] {
  return objects.flatMap(({ Kind: kind, Name, Action }) => {
    if (kind === 'network' || Action !== 'update') return [];
    const current = view[`${kind}s`].byName(Name);
    if (current === undefined || spec[`${kind}s`].includes(current.id)) return [];
    const isRevived = spec[`${kind}s`]
      .flatMap((id) => view[`${kind}s`].get(id) ?? [])
      .some(
        (each) => answersToName(each, Name) && isRevoked(each.spec) && each.createdAtMs < current.createdAtMs,
      );
    if (!isRevived && !isRotated(view, { stack, kind, current })) return [];
    const successor =
      spec.restores === undefined ? 'that of the files' : `that of deployment ${spec.restores}`;
    return {
      Key: `${kind}s.${shortName(stack, Name)}`,
      Message: isRevived
        ? `the files have a value that "shoal ${kind} rotate" has replaced`
        : `the value that was set outside a deployment, as by "shoal ${kind} rotate", is replaced by ${successor}`,
      Accept: acceptanceOf('rotated-value', shortName(stack, Name)),
    };
  });
}
