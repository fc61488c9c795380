import type { ChangedService, Deployment, DeploymentSpec } from '#proto/types/deployment.ts';
import { isScheduled } from '#proto/types/job-schedule.ts';
import { isHookOf, serviceOfHook } from '#proto/types/pre-start.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { Dependency } from '#proto/types/settings/value-types.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import { findByNames } from '#proto/types/stacks.ts';
import { TaskState } from '#proto/types/states.ts';
import { arePeers } from '../../orchestrator/dependencies/peers.ts';
import { lostRunOf } from '../../orchestrator/due-jobs/due.ts';
import { cutStartsOf } from '../../orchestrator/first-starts/records.ts';
import { stateOf } from '../../orchestrator/in-scope.ts';
import { isRunHeldUp, resultOfRun } from '../../orchestrator/jobs.ts';
import { type Readiness, readinessOf } from '../../orchestrator/rollout/readiness.ts';
import { mustRun, placedCountOf } from '../../orchestrator/rollout/room.ts';
import { isFinishedByRollback, openCanaryOf, type ServiceState } from '../../orchestrator/service-state.ts';
import { keeperOf } from '../../orchestrator/stacks.ts';
import { withPrerequisites } from '../../orchestrator/steps.ts';
import { outdatedSlots } from '../../orchestrator/update-progress.ts';
import { forcedSpecOf } from '../../orchestrator/updates/spec-writes.ts';
import { changesTasks, isUnchanged, specToWrite } from '../../orchestrator/wanted-spec.ts';
import type { StoreView } from '../../store/view.ts';
import { hasFinishedWith } from './finished-steps.ts';
import { followersOf } from './followers.ts';
import { isServing } from './peers.ts';
import { mayAwaitSidecar } from './sidecars.ts';

/** A service that a deployment wants the stack to have. */
export interface Member {
  readonly wanted: ServiceSpec;
  /** Undefined, like `readiness`, while the service does not exist. */
  readonly state: ServiceState | undefined;
  readonly readiness: Readiness | undefined;
  /** What the deployment has done to the service. */
  readonly entry: ChangedService | undefined;
}

export type WrittenMember = Member & { readonly entry: ChangedService };

/** A member that another one depends on. */
interface Prerequisite {
  readonly member: Member;
  readonly condition: Dependency['condition'];
}

type Subject = Pick<Deployment, 'spec'> & { readonly status: Pick<Deployment['status'], 'changed'> };

/** The services that a deployment wants, compared with one view of the store. */
export class Members {
  readonly all: readonly Member[];
  readonly #spec: DeploymentSpec;
  readonly #byName: ReadonlyMap<string, Member>;
  readonly #unwritten: ReadonlySet<Member>;
  readonly #followers: ReadonlyMap<Member, readonly Member[]>;
  readonly #awaited = new Map<Member, Prerequisite | undefined>();

  constructor(view: StoreView, { spec, status }: Subject) {
    const entries = new Map(status.changed.map((entry) => [entry.name, entry]));
    this.#spec = spec;
    this.all = spec.services.map((wanted) => {
      const service = view.services.byName(wanted.name);
      const state = service && stateOf(view, service);
      return { wanted, state, readiness: state && readinessOf(state), entry: entries.get(wanted.name) };
    });
    this.#byName = new Map(this.all.map((member) => [member.wanted.name, member]));
    this.#followers = followersOf(this.all, spec.restores !== undefined);
    const open = this.all.filter((member) => !isWritten(member));
    const changing = new Set(open.filter((member) => this.#needsChange(member)));
    // A service that has lost only some tasks must not block a change of the others, such as while a node is down.
    const isIdle = changing.size === 0 && status.changed.every(({ action }) => action === 'restart');
    // Nor must one that is down block a rollback, which would return to the version that the user wants to leave.
    const isDown = ({ state, readiness }: Member): boolean =>
      !readiness?.isUp &&
      !(state && needsStopped(state)) &&
      (isIdle || (readiness?.ready === 0 && spec.restores === undefined && !(state && lacksRoom(state))));
    // What a failed deployment has left running has yet to be judged, so that the stack gets a good deployment. So has what
    // runs on the data of a first start that was cut short.
    const isUnjudged = ({ state, readiness }: Member): boolean =>
      spec.restores === undefined &&
      Boolean(
        state &&
          readiness?.isUp &&
          (keeperOf(view, state.service) || cutStartsOf(view, state.service.spec).length > 0),
      );
    this.#unwritten = changing.union(new Set(open.filter((member) => isDown(member) || isUnjudged(member))));
  }

  byName(name: string): Member | undefined {
    return this.#byName.get(name);
  }

  /** Whether the deployment has yet to create, change, run or restart a member. */
  isUnwritten(member: Member): boolean {
    return this.#unwritten.has(member);
  }

  /** Returns the members after which the deployment restarts this one, by its label `shoal.restart-with`. */
  restartCausesOf(member: Member): readonly Member[] {
    return this.#followers.get(member) ?? [];
  }

  /** Returns the spec that the deployment writes; the service's own if nothing changes. */
  specOf(member: Member): ServiceSpec {
    const spec = specToWrite(member.state?.service, member.wanted);
    return this.#followers.has(member) ? forcedSpecOf(spec) : spec;
  }

  /** Whether the deployment starts a run when it writes a member. */
  runsJob({ wanted, state }: Member): boolean {
    if (isScheduled(wanted) || this.#spec.restores !== undefined || state?.service.stopped) return false;
    if (state && lostRunOf(state) && !changesTasks(state.service, wanted)) return true;
    if (!isJob(wanted.mode)) return false;
    if (state === undefined || settingsOf(wanted).deployRun === 'always' || this.#precedesNewTasks(wanted))
      return true;
    const { service } = state;
    if (changesTasks(service, wanted) || !sameValue(service.spec.mode, wanted.mode)) return true;
    if (service.withoutRun) return !hasLastRunCompleted(state);
    const result = isScheduled(service.spec) ? 'failed' : resultOfRun(state, 0);
    // Any new spec stops a run in progress, so the run has to start again.
    return result === undefined ? isRunHeldUp(state) || !isUnchanged(service, wanted) : result === 'failed';
  }

  /** Whether a job is a `pre_start` hook of a service whose containers the deployment creates. */
  #precedesNewTasks({ name }: ServiceSpec): boolean {
    const owner = this.byName(serviceOfHook(name) ?? '');
    if (owner === undefined || !isHookOf(name, owner.wanted)) return false;
    return (
      owner.state === undefined || changesTasks(owner.state.service, owner.wanted) || this.runsJob(owner)
    );
  }

  /** Whether a service that has exited with 0 gets its spec without running, as a job does in a rollback. */
  staysFinished({ wanted, state }: Member): boolean {
    if (state === undefined) return false;
    if (!changesTasks(state.service, wanted)) return isFinishedByRollback(state.service);
    return this.#spec.restores !== undefined && hasFinishedWith(state, wanted);
  }

  /** Returns the members that a member depends on. Other services are left to the label `shoal.depends-on` itself. */
  prerequisitesOf(dependent: Member): Prerequisite[] {
    if (this.#spec.restores !== undefined)
      return this.restartCausesOf(dependent).map((member) => ({ member, condition: 'healthy' }));
    return (settingsOf(dependent.wanted).dependsOn ?? []).flatMap(({ fullNames, condition }) => {
      const member = findByNames(this, fullNames);
      return member === undefined ? [] : [{ member, condition }];
    });
  }

  /** Whether a member is another one, or depends on it directly or indirectly. */
  dependsOn(dependent: Member, other: Member): boolean {
    const reached = new Set([dependent]);
    for (const each of reached) for (const { member } of this.prerequisitesOf(each)) reached.add(member);
    return reached.has(other);
  }

  /** Returns the first prerequisite that a member still waits for; undefined if the member may be written. */
  awaitedBy(member: Member): Prerequisite | undefined {
    return this.#awaitedDependency(member) ?? this.#awaitedPeer(member);
  }

  /** Healthy peers take turns, after those that are down. A new peer may need the others' new settings, so none waits for it. */
  #awaitedPeer(member: Member): Prerequisite | undefined {
    if (!isServing(member.readiness)) return undefined;
    const goesFirst = (other: Member): boolean => {
      if (other.state === undefined || other.entry?.action === 'create') return false;
      if (isWritten(other)) return !other.readiness?.isUp;
      const isDue = this.isUnwritten(other) && !this.#awaitedDependency(other);
      return isDue && (!isServing(other.readiness) || this.all.indexOf(other) < this.all.indexOf(member));
    };
    const peer = this.all.find((other) => arePeers(member.wanted, other.wanted) && goesFirst(other));
    return peer && { member: peer, condition: 'healthy' };
  }

  #awaitedDependency(member: Member): Prerequisite | undefined {
    if (this.#awaited.has(member)) return this.#awaited.get(member);
    // Ends the recursion in a cycle. Deployments with cycles are refused when they are submitted.
    this.#awaited.set(member, undefined);
    const awaited = this.prerequisitesOf(member).find((each) => !this.#isMet(each, member));
    this.#awaited.set(member, awaited);
    return awaited;
  }

  #isMet({ member, condition }: Prerequisite, dependent: Member): boolean {
    const { state, readiness } = member;
    // An unchanged service passes on what it depends on itself.
    if (!isWritten(member)) return !this.isUnwritten(member) && this.#awaitedDependency(member) === undefined;
    if (state?.service.stopped) return true;
    if (state === undefined || readiness === undefined || openCanaryOf(state.service)) return false;
    if (isJob(state.service.spec.mode))
      return readiness.isUp || (condition !== 'completed' && readiness.started > 0);
    if (condition === 'completed')
      return readiness.isUp && !state.tasks.some((task) => task.state === TaskState.Running);
    if (condition === 'started' && mayAwaitSidecar(state, member.entry.before, dependent.wanted)) return true;
    // The first failed task ends an update, so a service that runs already waits for healthy tasks in any case.
    const mayStartEarly = condition === 'started' && !dependent.readiness?.ready;
    return readiness.isUp || (mayStartEarly && readiness.started === readiness.desired);
  }

  #needsChange(member: Member): boolean {
    const { state, wanted, entry } = member;
    if (state === undefined || entry !== undefined || !isUnchanged(state.service, wanted)) return true;
    if (state.service.stopped) return false;
    if (this.#followers.has(member)) return true;
    return this.runsJob(member) || (!isJob(wanted.mode) && outdatedSlots(state).length > 0);
  }
}

/** Whether a stop may be why a service is down. */
function needsStopped({ view, service }: ServiceState): boolean {
  return [...withPrerequisites(view, [service])].some(({ stopped }) => stopped);
}

/** Whether all replicas of a service wait for a node, which no deployment can change. A step that waits holds up others. */
function lacksRoom(state: ServiceState): boolean {
  return state.slotKeys.length > 0 && placedCountOf(state) === 0 && !mustRun(state.service);
}

/** Whether the deployment has given a member its wanted spec, or has restarted it. */
export function isWritten(member: Member): member is WrittenMember {
  const { entry } = member;
  return entry !== undefined && !entry.isPending;
}

/** Whether the newest task with the job's spec has succeeded in every slot that still has such a task. */
function hasLastRunCompleted(state: ServiceState): boolean {
  return state.slots.every(({ tasks }) => {
    const last = tasks.findLast(({ specVersion }) => state.isSameTask(specVersion));
    return last === undefined || last.status.state === TaskState.Complete;
  });
}

/** Whether a deployment with this spec, if it began now, would create, change, run or restart a service. */
export function writesServices(view: StoreView, spec: DeploymentSpec): boolean {
  const members = new Members(view, { spec, status: { changed: [] } });
  return members.all.some((member) => members.isUnwritten(member));
}
