import type { NetworkState } from '#proto/types/assignments.ts';
import { coversPeer, coversPort, entriesOf } from '#proto/types/network-rules.ts';
import type { Reach } from '#proto/types/reach.ts';
import type { RuleEntry } from '#proto/types/settings/rule-entries.ts';
import type { LocalNetwork } from '../../../core/networks/node-network.ts';
import type { PlanContext } from '../context.ts';
import { type Fragment, fragmentPart, NODE_NAMESPACE } from '../fragment.ts';
import { isProxied, type ProxyListeners } from '../published/proxied.ts';
import { gatewayAddressOf, isUnspecifiedAddress } from '../sandbox.ts';
import type { SandboxRecord } from '../sandbox-record.ts';
import { portKey } from '../services.ts';
import type { Chain, Family, SetElement } from '../table.ts';
import { familyOf, Members, RuleWriter } from './chains.ts';
import { bridgeAddressesOf, familiesOf } from './local.ts';

/* `allow-from` at published ports and host ports. The node at which a client arrives judges it, because only that one
 * always has its address. */

interface Sources {
  readonly services: NetworkState['services'] | undefined;
  readonly locals: ReadonlyMap<string, LocalNetwork>;
  readonly sandboxes: readonly SandboxRecord[];
  readonly listeners: ProxyListeners;
}

/** A port of the node, and the container or service to which it leads. */
interface OpenPort extends Pick<SetElement, 'set' | 'key'> {
  readonly family: Family;
  readonly owner: Pick<Reach, 'service' | 'rules'> & { readonly id: string };
  readonly target: { readonly protocol: string; readonly port: number };
}

export function publishedRulesFragment(context: PlanContext, sources: Sources): Fragment {
  const tasks = tasksOfNode(context, sources);
  // As in the maps that translate, a container keeps its port if a service publishes it later.
  const all = [...servicePorts(context, sources), ...containerPorts(sources.sandboxes)];
  const ports = new Map(all.map((port) => [`${port.family} ${port.set} ${port.key}`, port]));
  const chains = new Map<string, Chain>();
  const elements = [...ports.values()].flatMap(({ set, key, family, owner, target }): SetElement[] => {
    const entries = entriesOf(owner.rules, 'from');
    if (!familiesOf(context).includes(family)) return [];
    if (entries === undefined) return set === 'rules_ports' ? [] : [{ set, key, family, value: 'accept' }];
    // The ports that the same entries cover share a chain, because a range can have thousands.
    const bits = entries.map((entry) => Number(coversPort(entry, target))).join('');
    const name = `port_${owner.id}_${BigInt(`0b0${bits}`).toString(36)}`;
    chains.getOrInsertComputed(`${family} ${name}`, () => {
      const covering = entries
        .filter((entry) => coversPort(entry, target))
        .map(({ ports: _, ...peer }) => peer);
      return { name, family, to: undefined, rules: rulesOf(context, { family, owner }, covering, tasks) };
    });
    return [{ set, key, family, value: `goto ${name}` }];
  });
  const again = sources.sandboxes.flatMap((sandbox) => secondJudgementOf(context, sandbox) ?? []);
  const part = {
    chains: [...chains.values(), ...again.map(({ chain }) => chain)],
    elements: [...elements, ...again.map(({ element }) => element)],
  };
  return new Map([[NODE_NAMESPACE, fragmentPart(part)]]);
}

/**
 * The task's node judges the IPv4 clients of other nodes again, because those may be out of date. It cannot refuse: its reset would
 * not return through the node that has translated the address.
 */
function secondJudgementOf({ mesh }: PlanContext, sandbox: SandboxRecord) {
  const { rules } = sandbox.reach ?? {};
  const [entries, key] = [entriesOf(rules, 'from'), gatewayAddressOf(mesh, sandbox)];
  if (entries === undefined || key === undefined || rules?.onlyRecords) return undefined;
  const writer = new RuleWriter('ip', 'from');
  const name = `mesh_${sandbox.containerId.slice(0, 12)}`;
  return {
    chain: { name, to: undefined, rules: [...writer.subnets(entries), 'drop'] },
    element: { set: 'rules_blocks', key, value: `jump ${name}` },
  };
}

/** The node's own containers count as its address, which they have at the ports of all other nodes. */
function rulesOf(
  { names, mesh }: PlanContext,
  { family, owner }: Pick<OpenPort, 'family' | 'owner'>,
  entries: readonly RuleEntry[],
  tasks: Members,
): string[] {
  const writer = new RuleWriter(family, 'from');
  const inside = `iifgroup ${names.insideGroup}`;
  const allowsNode = entries.some((entry) => coversPeer(entry, { address: mesh?.local }));
  return [
    ...writer.members(owner.service, entries, tasks).map((rule) => `${inside} ${rule}`),
    `${inside} ${allowsNode ? 'return' : writer.uncovered(owner.rules)}`,
    ...writer.subnets(entries),
    writer.uncovered(owner.rules),
  ];
}

function tasksOfNode({ mesh }: PlanContext, { locals, sandboxes }: Sources): Members {
  const tasks = sandboxes.filter(({ reach }) => reach?.service !== undefined);
  return new Members(
    tasks.map((sandbox) => ({
      service: sandbox.reach?.service,
      addresses: [gatewayAddressOf(mesh, sandbox) ?? [], bridgeAddressesOf(locals, sandbox)].flat(),
    })),
  );
}

function servicePorts(context: PlanContext, { services, listeners }: Sources): OpenPort[] {
  const ruled = [...(services?.values() ?? [])].filter(({ rules }) => rules?.allowFrom !== undefined);
  return ruled.flatMap((service) => {
    const owner = { ...service, service: service.countsAs ?? service.name };
    return service.endpoint.ports.flatMap((port) => {
      const { protocol, publishMode, publishedPort, targetPort } = port;
      if (publishMode !== 'ingress' || !publishedPort) return [];
      // The process that adds the PROXY header may listen on another port, which clients could also reach.
      const listener = isProxied(service, port) ? (listeners[publishedPort] ?? []) : [];
      return [publishedPort, listener].flat().flatMap((number) =>
        familiesOf(context).map((family) => ({
          ...{ set: 'rules_ports', key: portKey(protocol, number) },
          ...{ family, owner, target: { protocol, port: targetPort } },
        })),
      );
    });
  });
}

function containerPorts(sandboxes: readonly SandboxRecord[]): OpenPort[] {
  return sandboxes.flatMap(({ containerId, ports, reach }) =>
    ports
      .filter(({ hostPort }) => hostPort !== 0)
      .map(({ hostIp, protocol, hostPort, containerPort }) => {
        const key = portKey(protocol, hostPort);
        return {
          ...(isUnspecifiedAddress(hostIp)
            ? { set: 'rules_ports', key }
            : { set: 'rules_ports_ip', key: `${hostIp} . ${key}` }),
          family: familyOf(hostIp),
          owner: { ...reach, id: containerId.slice(0, 12) },
          target: { protocol, port: containerPort },
        };
      }),
  );
}
