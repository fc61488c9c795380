import { invalid } from '#proto/base/errors.ts';
import { BALANCING_LABELS, BALANCING_PREFIX } from '#proto/types/balancing.ts';
import { checkKnownLabel } from '#proto/types/known-labels.ts';
import type { PortConfig, ServiceSpec } from '#proto/types/specs.ts';
import { labelsFrom } from './service-labels.ts';

const PROXY_PROTOCOL = `${BALANCING_PREFIX}proxy-protocol`;
/** Labels that choose between tasks, for which clients must use the service's virtual address. */
const NEED_ADDRESS = [`${BALANCING_PREFIX}affinity`, `${BALANCING_PREFIX}prefer`];

/** Throws INVALID_ARGUMENT for unknown or invalid labels that start with `shoal.network.`. */
export function checkBalancingLabels(spec: ServiceSpec): void {
  for (const [name, value] of labelsFrom(BALANCING_PREFIX, spec)) {
    checkKnownLabel(BALANCING_LABELS, BALANCING_PREFIX, name, value);
    if (spec.endpoint?.mode === 'dnsrr' && NEED_ADDRESS.includes(name))
      throw invalid(
        `label ${name}=${value}: needs the endpoint mode vip, because with dnsrr clients choose the task`,
      );
    if (name === PROXY_PROTOCOL) for (const port of spec.endpoint?.ports ?? []) checkProxiedPort(value, port);
  }
}

/** The header is a part of a TCP stream, and the process that sends it accepts only connections of the routing mesh. */
function checkProxiedPort(value: string, { protocol, targetPort, publishMode }: PortConfig): void {
  const port = `label ${PROXY_PROTOCOL}=${value}: port ${targetPort}/${protocol}`;
  if (protocol !== 'tcp')
    throw invalid(
      `${port} cannot have a header, because only TCP has connections: publish it with another service`,
    );
  if (publishMode === 'host')
    throw invalid(
      `${port} is published in host mode, where nothing can add a header: publish it in ingress mode, with the label shoal.network.prefer=local for tasks of the same node`,
    );
}
