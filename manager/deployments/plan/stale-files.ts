import type { ChangedService, Deployment } from '#proto/types/deployment.ts';
import { isScheduled } from '#proto/types/job-schedule.ts';
import type { Service } from '#proto/types/objects.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { Mount, ServiceSpec } from '#proto/types/specs.ts';
import { filesImageAt, filesMountsOf } from '#proto/types/volumes/mounted-images.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import { isOnNode } from '../../orchestrator/volumes/bindings.ts';
import { lastFilesOf } from '../../orchestrator/volumes/project-files.ts';
import type { StoreView } from '../../store/view.ts';

/* Finds the directories of a project that may have other files than they should, because no task has written those. */

type Subject = Pick<Deployment, 'stack' | 'spec'>;

/** Returns the paths that nodes must write at the end of a deployment. `staying` are the services that the stack then has. */
export function staleMountsOf(view: StoreView, deployment: Deployment, staying: readonly Service[]): Mount[] {
  const { stack, spec, status } = deployment;
  const wantedOf = (name: string): ServiceSpec | undefined =>
    spec.services.find((each) => each.name === name);
  const notLast = ({ task }: ServiceSpec): Mount[] =>
    filesMountsOf(task).filter(
      (mount) => filesImageAt(task, mount) !== lastFilesOf(view, staying, mount)?.image,
    );
  const replaced = replacedBy(view, deployment).flatMap((each) => each.spec.services);
  if (status.stage === 'going-back')
    return [...replaced, ...status.changed.flatMap(({ name }) => wantedOf(name) ?? [])].flatMap(notLast);
  const undone = servicesOfStack(view, stack).filter((service) =>
    spec.restores === undefined ? !staying.includes(service) : wantedOf(service.spec.name) === undefined,
  );
  return [
    ...status.changed.flatMap((entry) => changedMountsOf(view, deployment, entry)),
    ...[...replaced, ...undone.map((service) => service.spec)].flatMap(notLast),
    ...unwrittenMountsOf(view, deployment),
  ];
}

function replacedBy(view: StoreView, { stack, number }: Deployment): Deployment[] {
  const earlier = view.deployments.byStack(stack).filter((each) => each.number < number);
  // One that was aborted while it waited has changed nothing, and may lie in between.
  const last = earlier.findLastIndex(
    ({ status }) => status.result !== 'replaced' && status.changed.length > 0,
  );
  return earlier.slice(last + 1).filter(({ status }) => status.result === 'replaced');
}

/** Only a whole deployment starts a task for every user of a changed directory. A scheduled run in progress keeps its files. */
function changedMountsOf(view: StoreView, { spec }: Subject, { serviceId, before }: ChangedService): Mount[] {
  const present = view.services.get(serviceId)?.spec;
  if (present === undefined || !(spec.keepsOthers || spec.restores !== undefined)) return [];
  if (isScheduled(present) && view.tasks.lazyByService(serviceId).some(isOnNode)) return [];
  return filesMountsOf(present.task).filter(
    (mount) => filesImageAt(present.task, mount) !== (before && filesImageAt(before.task, mount)),
  );
}

/** Returns the paths in the volumes of a deployment that an earlier one has failed to write. */
export function unwrittenMountsOf(view: StoreView, { stack, spec }: Subject): Mount[] {
  const mountsOf = ({ services }: Subject['spec']): Mount[] =>
    services.flatMap(({ task }) => filesMountsOf(task));
  const ended = view.deployments
    .byStack(stack)
    .filter(({ status }) => status.result === 'succeeded' || (status.result && status.writesFiles));
  return [...new Set(mountsOf(spec).map(({ source }) => source))].flatMap((volume) => {
    const ownOf = (each: Deployment): Mount[] =>
      mountsOf(each.spec).filter(({ source }) => source === volume);
    const last = ended.findLast((each) => ownOf(each).length > 0);
    return last?.status.writesFiles ? ownOf(last) : [];
  });
}

/** Returns the paths of a rollback that have the files of a service which its target did not have. */
export function overwrittenMountsOf(view: StoreView, { stack, spec }: Subject): Mount[] {
  const isOverwritten = (mount: Mount): boolean => {
    const last = lastFilesOf(view, servicesOfStack(view, stack), mount);
    const isLater = spec.services.every(({ name }) => name !== last?.service.spec.name);
    return last !== undefined && isLater && last.image !== volumeSettingsOf(mount.volume).filesImage;
  };
  return spec.restores === undefined
    ? []
    : spec.services.flatMap(({ task }) => filesMountsOf(task)).filter(isOverwritten);
}

/** Whether a rollback has files to write, although the services have their specs. */
export function restoresFiles(view: StoreView, rollback: Subject): boolean {
  return unwrittenMountsOf(view, rollback).length > 0 || overwrittenMountsOf(view, rollback).length > 0;
}
