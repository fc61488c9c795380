import { portNameOf, publishedNameOf, publishedNamesOf, watchedPortsOf } from '#proto/types/lifecycle.ts';
import type { Service } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { servicesOfStack } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';
import { hostsOfChangedSidecars, networkServiceOf } from './sidecars.ts';
import type { TransitionInput } from './transition.ts';

/** Returns `DeploymentStatus.movedPorts`. They are stored, because the old tasks may be deleted before the new ones start. */
export function movedPortsOf(input: TransitionInput): string[] {
  const { view, deployment } = input;
  const added = deployment.spec.services.flatMap((spec) => {
    const present = publishedNamesOf(view.services.byName(spec.name)?.spec);
    return publishedNamesOf(spec).filter((port) => !present.includes(port));
  });
  const isAdded = (port: string): boolean => added.includes(port);
  const moved = servicesOfStack(view, deployment.stack)
    .filter(({ spec }) => publishedNamesOf(spec).some(isAdded))
    .flatMap((service) => openPortsOf(view, service).filter(isAdded));
  const shared = hostsOfChangedSidecars(input).flatMap((host) => openPortsOf(view, host));
  return [...new Set([...(deployment.status.movedPorts ?? []), ...moved, ...shared])];
}

export function takesOverPort({ view, deployment }: TransitionInput, spec: ServiceSpec): boolean {
  return publishedNamesOf(networkServiceOf(view, spec)?.spec ?? spec).some((port) =>
    deployment.status.movedPorts?.includes(port),
  );
}

function openPortsOf(view: StoreView, { id }: Service): string[] {
  return view.tasks
    .byService(id)
    .filter(({ status }) => status.state === TaskState.Running)
    .flatMap(({ specVersion, status }) =>
      watchedPortsOf(view.revision(id, specVersion) ?? { serviceLabels: {} })
        .filter((port) => status.openPorts?.includes(portNameOf(port)))
        .map(publishedNameOf),
    );
}
