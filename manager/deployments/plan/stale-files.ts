import type { ChangedService, Deployment } from '#proto/types/deployment.ts';
import type { Service } from '#proto/types/objects.ts';
import { isJob, type Mount, type ServiceSpec } from '#proto/types/specs.ts';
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
  // The specs of a deployment that this one has replaced are not known here.
  if (status.stage === 'going-back')
    return status.changed
      .flatMap(({ name, before }) => wantedOf(name) ?? before ?? [])
      .flatMap((each) => (spec.replaces ? filesMountsOf(each.task) : notLast(each)));
  const undone = servicesOfStack(view, stack).filter((service) =>
    spec.restores === undefined ? !staying.includes(service) : wantedOf(service.spec.name) === undefined,
  );
  return [
    ...status.changed.flatMap((entry) => changedMountsOf(view, deployment, entry)),
    ...undone.flatMap((service) => notLast(service.spec)),
    ...unwrittenMountsOf(view, deployment),
  ];
}

/** Only a whole deployment starts a task for every user of a changed directory. A scheduled run in progress keeps its files. */
function changedMountsOf(view: StoreView, { spec }: Subject, { serviceId, before }: ChangedService): Mount[] {
  const present = view.services.get(serviceId)?.spec;
  if (present === undefined || !(spec.keepsOthers || spec.replaces || spec.restores !== undefined)) return [];
  if (isJob(present.mode) && view.tasks.lazyByService(serviceId).some(isOnNode)) return [];
  return filesMountsOf(present.task).filter(
    (mount) =>
      spec.replaces || filesImageAt(present.task, mount) !== (before && filesImageAt(before.task, mount)),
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

/** Whether a rollback has files to write, although the services have their specs. */
export function restoresFiles(view: StoreView, rollback: Subject): boolean {
  const { services } = rollback.spec;
  const isOfOther = (mount: Mount): boolean => {
    const last = lastFilesOf(view, servicesOfStack(view, rollback.stack), mount);
    return last !== undefined && services.every(({ task }) => filesImageAt(task, mount) !== last.image);
  };
  return (
    unwrittenMountsOf(view, rollback).length > 0 ||
    services.flatMap(({ task }) => filesMountsOf(task)).some(isOfOther)
  );
}
