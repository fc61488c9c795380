import type { ObjectPlan } from '#proto/api/plans.ts';
import type { Deployment, DeploymentId } from '#proto/types/deployment.ts';
import { firstStatus } from '#proto/types/deployment.ts';
import { deriveId, type ServiceId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { objectDifferences } from '../../orchestrator/plan-difference.ts';
import { versionOf } from '../../orchestrator/secret-versions.ts';
import { keptDeployments, leavingServices } from '../../orchestrator/stacks.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreCopy, StoreView } from '../../store/view.ts';
import type { PreparedStack } from '../control/prepare.ts';
import { Members } from '../plan/members.ts';
import { settleObjects } from '../plan/objects.ts';

/** A service that a deployment creates or changes, or a job that it runs. */
export interface ServiceWrite {
  /** For a new service, an id that only the plan uses. */
  readonly id: ServiceId;
  readonly before: Service | undefined;
  readonly spec: ServiceSpec;
  readonly runsJob: boolean;
  readonly staysFinished: boolean;
  /** The services after which it restarts, without a change of its containers. */
  readonly restartsAfter: readonly string[];
}

/** What a deployment would do, as far as that follows from specs alone. */
export interface Outline {
  readonly writes: readonly ServiceWrite[];
  readonly removed: readonly Service[];
  /** The names of unchanged services that do not run as their specs say, or that a failed deployment has left running. */
  readonly down: readonly string[];
  readonly objects: readonly ObjectPlan[];
  /** The deployment that would be stored, with an id and a number that only the plan uses. */
  readonly deployment: Deployment;
}

/** Compares a deployment with the store, by the rules of the controller that would carry it out. */
export function outlineOf(copy: StoreCopy, prepared: PreparedStack): Outline {
  const { stack, spec } = prepared;
  const view = copy.view();
  const stored = { version: 0, createdAtMs: 0, updatedAtMs: 0 };
  const deployment = {
    ...stored,
    id: 'plan' as DeploymentId,
    stack,
    number: 1,
    spec,
    status: firstStatus(0),
  };
  const members = new Members(view, deployment);
  const open = members.all
    .filter((member) => members.isUnwritten(member))
    .map((member): ServiceWrite => {
      const before = member.state?.service;
      const id = before?.id ?? deriveId<'service'>(`${view.version}/${member.wanted.name}`);
      const [runsJob, staysFinished] = [members.runsJob(member), members.staysFinished(member)];
      const restartsAfter = members.restartCausesOf(member).map(({ wanted }) => wanted.name);
      return { id, before, spec: members.specOf(member), runsJob, staysFinished, restartsAfter };
    });
  const writes = open.filter((write) => write.runsJob || write.spec !== write.before?.spec);
  const down = open.filter((write) => !writes.includes(write)).map((write) => write.spec.name);
  const services = { writes, removed: leavingServices(view, deployment) };
  return { ...services, down, deployment, objects: objectPlans(copy, prepared, deployment, services) };
}

export function removalOf({ id }: Service): Change {
  return { kind: 'delete', table: 'service', id };
}

export function putOf({ id, spec }: ServiceWrite): Change {
  return { kind: 'putService', service: { id, spec } };
}

/** Returns the networks, secrets and configs that differ after a success. A new version counts as an update of its name. */
function objectPlans(
  copy: StoreCopy,
  { stack, changes }: PreparedStack,
  deployment: Deployment,
  { writes, removed }: Pick<Outline, 'writes' | 'removed'>,
): ObjectPlan[] {
  const [before, after] = [copy.view(), copy.draft()];
  after.apply(...changes, ...writes.map(putOf), ...removed.map(removalOf));
  after.apply(...settleObjects(after, deployment, { succeeded: true, kept: keptDeployments(before, stack) }));
  return objectDifferences(before, after).filter(
    (plan) => !isVersion(before, plan) && !isVersion(after, plan),
  );
}

function isVersion(view: StoreView, { Kind, Name }: ObjectPlan): boolean {
  const object = Kind === 'network' ? undefined : view[`${Kind}s`].byName(Name);
  return object !== undefined && versionOf(object.spec) !== undefined;
}
