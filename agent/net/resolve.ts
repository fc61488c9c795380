import { setsNdots } from '../core/networks/resolv-conf.ts';
import { Forwarder, type ForwarderModules } from './dns/forward.ts';
import { QueryHandler, type QueryingContainer } from './dns/queries.ts';
import { Resolver, type ResolverModules } from './dns/resolver.ts';
import { HostUpstreams } from './dns/upstreams.ts';
import type { HostGrants } from './host-grants.ts';
import type { Directory } from './plan/directory.ts';
import type { InstanceNames } from './plan/names.ts';
import { RESOLVER_ADDRESS } from './plan/sandbox.ts';
import type { ResolvedNames } from './refusals/resolved-names.ts';

const DNS_PORT = 53;
/** First port for a resolver that cannot use port 53. The packet filter redirects containers to it. */
const OWN_PORT = 10_053;

export interface NodeResolverModules extends ForwarderModules, Pick<ResolverModules, 'log' | 'socketStore'> {
  readonly directory: () => Directory;
  readonly resolvedNames?: Pick<ResolvedNames, 'add'>;
  readonly hostGrants?: Pick<HostGrants, 'admit'>;
}

/** Returns the ports that the resolver of an instance prefers, in this order. */
export function resolverPortsOf({ table, insideGroup }: InstanceNames): number[] {
  return [...(table === 'shoal' ? [DNS_PORT] : []), OWN_PORT + (insideGroup >> 8)];
}

function queryHandlerOf(host: HostUpstreams, modules: NodeResolverModules): QueryHandler {
  const containerAt = (source: string): QueryingContainer | undefined => {
    const directory = modules.directory();
    const sandbox = directory.asker(source);
    if (sandbox === undefined) return undefined;
    return {
      names: {
        addressesOf: (name) => directory.addressesOf(sandbox, name),
        nameOf: (address) => directory.nameOf(sandbox, address),
        serversOf: (...port) => directory.serversOf(sandbox, ...port),
      },
      // Reading the host's settings takes longer than an answer, and most queries do not need them.
      get upstreams() {
        const isClosed = sandbox.reach?.isClosed || directory.isInternalOnly(sandbox);
        return isClosed ? [] : (sandbox.dns ?? host.get().nameservers);
      },
      get setsNdots() {
        return sandbox.setsNdots ?? setsNdots(host.get().options);
      },
      onAnswer: async (response) => {
        if (sandbox.reach?.rules?.allowTo !== undefined)
          modules.resolvedNames?.add(sandbox.containerId, response);
        await modules.hostGrants?.admit(sandbox, response);
      },
    };
  };
  return new QueryHandler({ ...modules, containerAt, forwarder: new Forwarder({ port: DNS_PORT }, modules) });
}

/** Opens a second resolver at a free port of 127.0.0.11. */
export function openSpareResolver(modules: NodeResolverModules): Promise<Resolver> {
  const queries = queryHandlerOf(new HostUpstreams(), modules);
  return Resolver.open({ address: RESOLVER_ADDRESS, ports: [0, 0] }, { ...modules, queries });
}

/**
 * Opens the node's resolver at 127.0.0.11. Only the default instance uses port 53, and only if the port is free; other
 * resolvers use a port of their own.
 */
export async function openNodeResolver(
  names: InstanceNames,
  modules: NodeResolverModules,
): Promise<Resolver> {
  const host = new HostUpstreams();
  // If the daemon runs in a Docker container, Docker's resolver is also at 127.0.0.11:53 and must stay reachable.
  const isTaken = host.get().nameservers.includes(RESOLVER_ADDRESS);
  const ports = resolverPortsOf(names).filter((port) => port !== DNS_PORT || !isTaken);
  const queries = queryHandlerOf(host, modules);
  const resolver = await Resolver.open(
    { address: RESOLVER_ADDRESS, ports: [...ports, 0, 0] },
    { ...modules, queries },
  );
  if (resolver.port !== DNS_PORT)
    modules.log.info('port 53 is taken, the resolver for containers uses another port', {
      port: resolver.port,
    });
  return resolver;
}
