import { invalid, refused } from '#proto/base/errors.ts';
import type { Network } from '#proto/types/objects.ts';
import type { NetworkAttachmentConfig, PortConfig, ServiceSpec } from '#proto/types/specs.ts';
import type { StoreView } from '../store/view.ts';
import { findNetwork } from './lookup.ts';

/** Returns the ingress network (routing mesh), or undefined if it was removed. */
export function findIngress({ networks }: StoreView): Network | undefined {
  for (const network of networks.all()) if (network.spec.ingress && !network.pendingDelete) return network;
  return undefined;
}

/** Throws FAILED_PRECONDITION if a port needs the ingress network, and that was removed. */
export function checkIngress(view: StoreView, ports: readonly PortConfig[]): void {
  if (ports.some(({ publishMode }) => publishMode === 'ingress') && findIngress(view) === undefined)
    throw refused(
      'service needs ingress network, but no ingress network is present: docker network create -d overlay --ingress ingress',
    );
}

/**
 * Replaces the names of networks in the spec by their ids. Throws NOT_FOUND for an unknown network and INVALID_ARGUMENT
 * for the ingress network, to which services are attached by publishing ports.
 */
export function withNetworkIds(view: StoreView, spec: ServiceSpec): ServiceSpec {
  const { networks } = spec.task;
  if (networks === undefined) return spec;
  const resolved = networks.map((attachment) => withNetworkId(view, attachment));
  return { ...spec, task: { ...spec.task, networks: resolved } };
}

export function withNetworkId(view: StoreView, attachment: NetworkAttachmentConfig): NetworkAttachmentConfig {
  const { id, spec } = findNetwork(view, attachment.target);
  if (spec.ingress)
    throw invalid(
      `Service cannot be explicitly attached to the ingress network ${JSON.stringify(spec.name)}`,
    );
  return { ...attachment, target: id };
}
