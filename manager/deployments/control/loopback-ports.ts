import { asWarning } from '#proto/text/deployment-problems.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { bindingOf, formatLoopbackPorts, type LoopbackPort } from '#proto/types/settings/loopback-ports.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { Addresses } from '../../projects/addresses.ts';
import { projectsForNewObjects } from '../../projects/claims.ts';
import { specsIn, stacksIn } from '../../projects/names.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';
import type { StackRequest } from './request.ts';

const PORTS_NAMED_MAX = 5;

/**
 * Returns a member's request without the loopback ports that the guard would refuse, and with warnings instead. Most Compose
 * files have such a port only for the developer's machine, and their services work without it.
 */
export function withAllowedLoopbackPorts(
  view: StoreView,
  caller: Caller,
  request: StackRequest,
): StackRequest {
  const hasPorts = request.services.some((spec) => settingsOf(spec).loopbackPorts);
  if (caller.rights.isAdministrator || !hasPorts) return request;
  const whole = wholeOf(view);
  const project = stacksIn(whole).get(request.stack) ?? projectsForNewObjects(caller)[0];
  if (project === undefined) return request;
  const addresses = new Addresses(whole, specsIn(whole), project);
  const warnings: string[] = [];
  const services = request.services.map((spec) => {
    const { loopbackPorts = [] } = settingsOf(spec);
    const kept = loopbackPorts.filter((port) => {
      const refusal = addresses.loopbackRefusalOf(spec, port);
      if (refusal !== undefined) warnings.push(`${bindingOf(port)} is not published: ${refusal.message}`);
      return refusal === undefined;
    });
    return kept.length === loopbackPorts.length ? spec : withLoopbackPorts(spec, kept);
  });
  return {
    ...request,
    services,
    warnings: [...request.warnings, ...warnings.slice(0, PORTS_NAMED_MAX).map(asWarning)],
  };
}

function withLoopbackPorts(spec: ServiceSpec, ports: readonly LoopbackPort[]): ServiceSpec {
  const { label } = SERVICE_SETTINGS.loopbackPorts;
  const { [label]: _, ...others } = spec.labels ?? {};
  return {
    ...spec,
    labels: ports.length === 0 ? others : { ...others, [label]: formatLoopbackPorts(ports) },
  };
}
