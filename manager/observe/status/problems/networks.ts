import { formatSubnet, overlaps, parseSubnets } from '#proto/base/ip.ts';
import { projectOf } from '#proto/types/access/owners.ts';
import type { Network, Service } from '#proto/types/objects.ts';
import type { Problem } from '#proto/types/problem.ts';
import { followsCompose } from '#proto/types/settings/read.ts';
import { networkIdsOf } from '#proto/types/specs.ts';
import { allocatedSubnet, requestedSubnet, routesOfNodes } from '../../../allocator/networks.ts';
import { routesAgainst } from '../../../allocator/pools.ts';
import { isOverlay } from '../../../orchestrator/endpoints.ts';
import { candidatesOf, namedServicesOf } from '../../../orchestrator/policy/network-rules.ts';
import { stackOf } from '../../../orchestrator/stacks.ts';
import type { StoreView } from '../../../store/view.ts';

/** Returns a problem for each overlay network that hides addresses to which a node has a route. No container is on `ingress`. */
export function overlapProblems(view: StoreView): Problem[] {
  const routes = routesOfNodes(view);
  const pools = parseSubnets(view.cluster?.addressPools ?? []);
  return [...view.networks.all()].flatMap((network): Problem[] => {
    const subnet = allocatedSubnet(network);
    if (!subnet || !isOverlay(network) || network.spec.ingress || network.pendingDelete) return [];
    const pool = pools.find((each) => overlaps(each, subnet));
    const route = (pool ? routesAgainst(pool, routes) : routes).find((each) => overlaps(each, subnet));
    if (route === undefined) return [];
    const hidden = formatSubnet(route.bits > subnet.bits ? route : subnet);
    const { remedy, next } = adviceFor(view, network);
    return [
      {
        ...{ key: `overlap/${network.id}`, kind: 'network-overlap', level: 'warning', next },
        subject: subjectOf(view, network),
        summary: `network ${network.spec.name} (${formatSubnet(subnet)}) overlaps the route of node ${route.hostname} to ${formatSubnet(route)}`,
        cause: `its containers cannot reach machines in ${hidden}, nor respond to them: ${remedy}`,
      },
    ];
  });
}

/** Returns a problem for each service whose network rules name one that is gone. Docker's API has no warnings for a removal. */
export function staleRuleProblems(view: StoreView): Problem[] {
  return [...view.services.all()].flatMap((service): Problem[] => {
    const missing = missingNamesOf(view, service);
    if (missing.length === 0) return [];
    const [{ name }, stack, project] = [service.spec, stackOf(service), projectOf(view, 'service', service)];
    return [
      {
        ...{ key: `stale-rule/${service.id}`, kind: 'stale-rule', level: 'warning' },
        subject: { type: 'service', name, project, ...(stack !== undefined && { stack }) },
        summary: `the network rules of service ${name} name a service that does not exist: ${missing.join(', ')}`,
        cause:
          'the next service with that name gets what the entry allows: remove the entry, or create the service again',
        next: `docker service inspect --pretty ${name}`,
      },
    ];
  });
}

/** A deployment creates services one after the other, and a preview has the labels of production. */
function missingNamesOf(view: StoreView, service: Service): string[] {
  const names = service.pendingDelete ? [] : namedServicesOf(service.spec);
  const stack = stackOf(service) ?? '';
  if (
    names.length === 0 ||
    view.deployments.unfinishedOf(stack).length > 0 ||
    view.stacks.get(stack)?.preview
  )
    return [];
  return names.filter((name) => !candidatesOf(service.spec, name).some((each) => view.services.byName(each)));
}

function subjectOf(view: StoreView, network: Network): Problem['subject'] {
  const [stack, project] = [stackOf(network), projectOf(view, 'network', network)];
  return { type: 'network', name: network.spec.name, project, ...(stack !== undefined && { stack }) };
}

/** A network's subnet never changes, so its services must move to a new one. */
function adviceFor(view: StoreView, network: Network): { remedy: string; next: string } {
  const { id, spec } = network;
  const stack = stackOf(network);
  const users = [...view.services.all()].filter((service) => networkIdsOf(service.spec.task).includes(id));
  const own = users.find((service) => stack !== undefined && stackOf(service) === stack);
  const [fresh, subnet] = [`${spec.name}-2`, requestedSubnet(spec) ? ' and another subnet' : ''];
  if (own !== undefined)
    return {
      remedy: `give it "name: ${fresh}"${subnet} below "networks" in the Compose file, and deploy; its tasks are replaced, and named volumes stay`,
      next: followsCompose(own.spec) ? 'shoal deploy' : `docker stack deploy -c FILE ${stack}`,
    };
  if (users.length === 0 && ![...view.attachments.all()].some(({ networkId }) => networkId === id))
    return { remedy: 'nothing uses it, so remove it', next: `docker network rm ${spec.name}` };
  return {
    remedy: `create ${fresh} with the same options${subnet}, and move its users there, a service with "docker service update --network-add ${fresh} --network-rm ${spec.name} SERVICE"`,
    next: `docker network inspect ${spec.name}`,
  };
}
