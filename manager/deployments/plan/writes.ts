import { LIMITS } from '#proto/base/limits.ts';
import type { ChangedService } from '#proto/types/deployment.ts';
import { deriveId } from '#proto/types/ids.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import type { Service } from '#proto/types/objects.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import { newTasksOf } from '../../orchestrator/due-jobs/controller.ts';
import { stateOf } from '../../orchestrator/in-scope.ts';
import { readinessOf } from '../../orchestrator/rollout/readiness.ts';
import type { ServiceState } from '../../orchestrator/service-state.ts';
import { leavingServices, servicesOfStack } from '../../orchestrator/stacks.ts';
import { outdatedSlots } from '../../orchestrator/update-progress.ts';
import { restartMarkOf, resumeChanges, specWriteChanges } from '../../orchestrator/updates/spec-writes.ts';
import { stableVersionOf } from '../../orchestrator/updates/stable-revision.ts';
import { changesTasks } from '../../orchestrator/wanted-spec.ts';
import type { Change } from '../../store/changes.ts';
import { keptSpecOf } from '../../store/kept-spec.ts';
import {
  isPublishedBy,
  missingObjectOf,
  mustMakeWay,
  portReleases,
  surroundingsOf,
  whyUnwritable,
} from './conflicts.ts';
import { awaitedReaders } from './directories.ts';
import { stepChangesOf } from './finished-steps.ts';
import type { Member, Members } from './members.ts';
import { cutMarkOf } from './running-steps.ts';
import { awaitsRemoval, replacesSidecar } from './sidecars.ts';
import { removal, type Transition, type TransitionInput } from './transition.ts';
import type { Cause } from './verdicts.ts';

/* Gives services their wanted specs, and records in the same transaction what they go back to. */

/** The specs to go back to are part of one change. The rest of the limit is left for a failure and its log lines. */
const BEFORE_BYTES_MAX = LIMITS.raftEntryBytesMax - 256 * 1024;

interface Write {
  readonly entry: ChangedService;
  readonly changes: readonly Change[];
}

/** Writes every member whose prerequisites are met. Returns undefined if there is none, or the cause if one is impossible. */
export function planWrites(input: TransitionInput, members: Members): Transition | Cause | undefined {
  const { view, deployment } = input;
  const ready = members.all.filter((member) => members.isUnwritten(member) && !members.awaitedBy(member));
  // A rollback changes all services at once.
  const awaitsAll = deployment.spec.restores !== undefined;
  const next = ready.filter(({ wanted }) => !awaitedReaders(input, awaitsAll ? undefined : wanted)[0]);
  const removals = earlyRemovals(input, next);
  const due = next.filter(({ wanted }) => !awaitsRemoval(input, wanted));
  if (due.length === 0 && removals.length === 0) return undefined;
  const refusal = whyImpossible(input, members);
  if (refusal !== undefined) return refusal;
  const specs = due.map(({ wanted }) => wanted);
  const writes = [
    ...removals,
    ...members.all
      .filter((member) => !due.includes(member))
      .flatMap((member) => maybeGiveUpPorts(input, member, specs)),
    ...due.map((member) => writeMember(input, members, member)),
  ];
  const changed = withEntries(
    deployment.status.changed,
    writes.map(({ entry }) => entry),
  );
  if (new TextEncoder().encode(JSON.stringify(changed)).length > BEFORE_BYTES_MAX)
    return {
      message: `the present specs take more than ${BEFORE_BYTES_MAX} bytes, too many to roll back to: change fewer services at once`,
    };
  // The allocator passes on the ports of a service when it is removed.
  const leaving = leavingServices(view, deployment);
  const staying = servicesOfStack(view, deployment.stack).filter((each) => !leaving.includes(each));
  const releases = portReleases(staying, specs);
  return {
    status: { ...deployment.status, changed },
    changes: [...releases, ...writes.flatMap(({ changes }) => changes)],
  };
}

/** Checks all members that have yet to be written, so that a deployment that cannot succeed changes as little as possible. */
export function whyImpossible(input: TransitionInput, members: Members): Cause | undefined {
  const { view, deployment } = input;
  const specs = [...deployment.spec.services, ...leavingServices(view, deployment).map(({ spec }) => spec)];
  const surroundings = surroundingsOf(
    view,
    specs.map(({ name }) => name),
  );
  for (const { wanted } of members.all.filter((member) => members.isUnwritten(member))) {
    const refusal = whyUnwritable(input, wanted, surroundings);
    if (refusal !== undefined) return { service: wanted.name, message: `service ${wanted.name}: ${refusal}` };
  }
  return undefined;
}

/** Returns the entries with these added at the end, in place of earlier ones of the same services. */
export function withEntries(
  changed: readonly ChangedService[],
  added: readonly ChangedService[],
): ChangedService[] {
  const names = new Set(added.map(({ name }) => name));
  return [...changed.filter(({ name }) => !names.has(name)), ...added];
}

function writeMember(input: TransitionInput, members: Members, member: Member): Write {
  const { deployment, nowMs } = input;
  const { wanted, state } = member;
  const [runs, staysFinished] = [members.runsJob(member), members.staysFinished(member)];
  const spec = members.specOf(member);
  const serviceId =
    state?.service.id ?? deriveId<'service'>(`${deployment.id}/${deployment.number}/${wanted.name}`);
  const isSame = spec === state?.service.spec && !runs;
  const isRestart =
    isSame && member.entry === undefined && (isJob(spec.mode) || outdatedSlots(state).length === 0);
  const before = isRestart ? undefined : specToGoBackTo(input, wanted.name, state);
  const hasRun = runs || member.entry?.action === 'run';
  const action = isRestart ? 'restart' : hasRun ? 'run' : state && before ? 'update' : 'create';
  const { ignoresRequests, restores } = deployment.spec;
  // Going back to a service that was down would help no request.
  const isCompared =
    action === 'update' && member.readiness?.ready && !ignoresRequests && restores === undefined;
  const compared = isCompared &&
    routesOf(wanted).length > 0 && { requestsBefore: { requests: 0, serverErrors: 0 } };
  const stopsTasks = state && (isJob(spec.mode) ? !isSame : changesTasks(state.service, wanted));
  return {
    entry: {
      name: wanted.name,
      serviceId,
      action,
      atMs: nowMs,
      ...(before && { before }),
      ...compared,
      ...(stopsTasks && cutMarkOf(input, state.service)),
    },
    changes: [
      ...(isSame
        ? []
        : specWriteChanges(serviceId, spec, {
            deployment: deployment.number,
            author: deployment.author,
            isConfined: deployment.spec.isConfined,
            withoutRun: !runs,
            staysFinished,
            ...(state && members.restartCausesOf(member).length > 0 && restartMarkOf(state, nowMs)),
          })),
      ...(state === undefined ? [] : resumeChanges(state)),
      ...(state && runs && !isJob(spec.mode) ? newTasksOf(state) : []),
      ...(state ? stepChangesOf(state, spec, staysFinished) : []),
    ],
  };
}

/** Returns the spec that an earlier write has recorded, else the last spec of the service that ran well. */
function specToGoBackTo(
  { deployment }: TransitionInput,
  name: string,
  state: ServiceState | undefined,
): ServiceSpec | undefined {
  const entry = deployment.status.changed.find((each) => each.name === name && each.action !== 'restart');
  return entry === undefined ? state && lastGoodSpec(state) : entry.before;
}

function lastGoodSpec(state: ServiceState): ServiceSpec {
  const { id, spec, update, previousSpec, previousSpecVersion } = state.service;
  if (update === undefined || readinessOf(state).isUp) return spec;
  const version = stableVersionOf(state, update);
  const revision = state.view.revision(id, version);
  if (revision === undefined || state.isSameTask(version)) return spec;
  const stable = version === previousSpecVersion ? previousSpec : keptSpecOf(revision);
  return stable === undefined || missingObjectOf(state.view, stable) ? spec : { ...stable, mode: spec.mode };
}

/** Removes the services that have left the stack and hold a port or volume of these members. Others are removed at the end. */
function earlyRemovals(input: TransitionInput, members: readonly Member[]): Write[] {
  const { view, deployment } = input;
  const isInTheWay = (service: Service): boolean =>
    members.some(
      ({ wanted }) => mustMakeWay(view, service, wanted) || replacesSidecar(view, service, wanted),
    );
  return leavingServices(view, deployment)
    .filter((service) => !isJob(service.spec.mode) && isInTheWay(service))
    .map((service) => ({ entry: entryOf(input, service, 'remove'), changes: [removal(service.id)] }));
}

/** Takes from a member, whose own turn comes later, the ports that move to other services now. */
function maybeGiveUpPorts(
  input: TransitionInput,
  { state, wanted }: Member,
  takers: readonly ServiceSpec[],
): Write[] {
  if (state === undefined) return [];
  const { id, spec } = state.service;
  const present = spec.endpoint?.ports ?? [];
  const ports = present.filter((port) => !isPublishedBy(takers, port) || isPublishedBy([wanted], port));
  if (ports.length === present.length) return [];
  const { number, author } = input.deployment;
  const write = { deployment: number, author, withoutRun: true };
  const changes = specWriteChanges(id, { ...spec, endpoint: { ...spec.endpoint, ports } }, write);
  return [{ entry: { ...entryOf(input, state.service, 'update'), isPending: true }, changes }];
}

function entryOf(input: TransitionInput, service: Service, action: 'update' | 'remove'): ChangedService {
  const { name } = service.spec;
  const before = specToGoBackTo(input, name, stateOf(input.view, service));
  return {
    name,
    serviceId: service.id,
    action,
    atMs: input.nowMs,
    ...(before && { before }),
    ...(action === 'remove' && cutMarkOf(input, service)),
  };
}
