import { valuesOf } from '#proto/types/access/exceptions.ts';
import { projectOf } from '#proto/types/access/owners.ts';
import { DEFAULT_PROJECT } from '#proto/types/access/rights.ts';
import type { NetworkId, ServiceId } from '#proto/types/ids.ts';
import type { Network, Service } from '#proto/types/objects.ts';
import { DEFAULT_BRIDGE } from '#proto/types/reach.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { isPredefined, type ServiceSpec } from '#proto/types/specs.ts';
import type { StoreView } from '../../store/view.ts';
import { stackOf } from '../stacks.ts';
import { exceptionsOf } from './rules.ts';
import { allowCommand } from './violations.ts';

/* Decides on which networks the tasks of a service meet those of other projects. */

/** The facts of a service that decide what its tasks reach. */
export interface Holder {
  readonly project: string;
  readonly exceptions: readonly string[];
  /** A member has written its spec, so its labels and networks count only with the project's exceptions. */
  readonly isConfined: boolean;
  /** The name of its stack, if that is a preview. */
  readonly preview: string | undefined;
  readonly spec: Service['spec'];
}

/** A one-off task reaches what the tasks of its service do. */
export function holderOf(view: StoreView, service: Pick<Service, 'id' | 'spec' | 'isConfined'>): Holder {
  const project = projectOf(view, 'service', service);
  const named = view.services.byName(settingsOf(service.spec).oneOffOf ?? '');
  const origin = named && projectOf(view, 'service', named) === project ? named : service;
  const stack = stackOf(origin);
  return {
    project,
    exceptions: exceptionsOf({ view, project }),
    isConfined: Boolean(service.isConfined || origin.isConfined),
    preview: view.stacks.get(stack ?? '')?.preview && stack,
    spec: origin.spec,
  };
}

/** Whether tasks reach the other admitted containers of a network, or without one, of the default bridge. */
export function isAdmitted(view: StoreView, holder: Holder, network: Network | undefined): boolean {
  const { project, exceptions, isConfined, preview } = holder;
  const isOfNode = network === undefined || isPredefined(network.spec);
  if (preview !== undefined) return !isOfNode && stackOf(network) === preview;
  if (project === (isOfNode ? DEFAULT_PROJECT : projectOf(view, 'network', network))) return true;
  // An administrator's own service, such as a reverse proxy, needs no exception.
  if (project === DEFAULT_PROJECT && !isConfined) return true;
  return valuesOf(exceptions, 'network').includes(network?.spec.name ?? DEFAULT_BRIDGE);
}

/** An administrator may attach a project's service to any network, but only an exception lets it reach others there. */
export function admissionWarnings(view: StoreView, id: ServiceId, spec: ServiceSpec): string[] {
  const holder = holderOf(view, { id, spec });
  if (holder.preview !== undefined) return [];
  return (spec.task.networks ?? [])
    .flatMap(({ target }) => view.networks.get(target as NetworkId) ?? view.networks.byName(target) ?? [])
    .filter((network) => ['overlay', 'bridge'].includes(network.spec.driver ?? 'overlay'))
    .filter((network) => !isAdmitted(view, holder, network))
    .map(
      ({ spec: { name } }) =>
        `on the network ${name}, service ${spec.name} reaches only the services of its project ${holder.project}: to share the network, run ${allowCommand(holder.project, [`network=${name}`])}`,
    );
}
