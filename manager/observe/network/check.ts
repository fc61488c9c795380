import type { ConnectionCheck, RuleCheck } from '#proto/api/network.ts';
import { invalid } from '#proto/base/errors.ts';
import { formatAddress } from '#proto/base/ip.ts';
import { RULE_LABELS, serverText } from '#proto/text/refusals.ts';
import {
  judgeConnection,
  type Party,
  type RuleDirection,
  type RuleVerdict,
} from '#proto/types/network-rules.ts';
import type { Service } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { parseRuleEntry, type RuleEntry } from '#proto/types/settings/rule-entries.ts';
import { findByNames, fullNamesOf } from '#proto/types/stacks.ts';
import { findService } from '../../control/lookup.ts';
import { meantService, networkRulesOf, serviceAtName } from '../../orchestrator/policy/network-rules.ts';
import { isRunning } from '../../orchestrator/slots.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';
import {
  type Path,
  type Port,
  pathBetween,
  pathFromOutside,
  pathToOutside,
  requireFiltered,
  requireOutside,
} from './paths.ts';

/** Returns whether a new connection would pass, and why. `view` is the caller's, and has the services that it may name. */
export function checkConnection(view: StoreView, clientName: string, serverName: string): ConnectionCheck {
  const [from, to] = [clientOf(clientName), serverOf(serverName)];
  const client = from.kind === 'service' ? ownerOfNetwork(view, findService(view, from.name)) : undefined;
  const named = serviceFor(view, client, to);
  const server = named && ownerOfNetwork(view, named);
  const whole = wholeOf(view);
  for (const service of [client, server]) if (service) requireFiltered(whole, service);
  const port = { protocol: to.ports.protocol, port: to.ports.first };
  if (client && server)
    return judged(whole, client, server, { path: pathBetween(whole, client, server), port });
  if (server) {
    requireOutside(whole, server, from);
    return judged(whole, from, server, pathFromOutside(server, port));
  }
  if (!client)
    throw invalid(`neither ${clientName} nor ${serverName} is a service: rules apply only to services`);
  requireOutside(whole, client, to);
  const path = withDoubt(pathToOutside(whole, client), client, to);
  return withPublishedPort(view, judged(whole, client, to, { path, port }), client, nameOf(to), port);
}

/** Adds the verdict of the service that publishes the port, if `address` is that of a node. The client's tasks must all pass. */
function withPublishedPort(
  view: StoreView,
  check: ConnectionCheck,
  client: Service,
  address: string,
  port: Port,
): ConnectionCheck {
  const whole = wholeOf(view);
  const nodes = [...whole.nodes.all()];
  if (!check.Path.Exists || !nodes.some(({ status }) => status.addr === address)) return check;
  const server = [...view.services.all()].find(({ endpoint }) =>
    endpoint?.ports.some(
      ({ protocol, publishedPort }) => protocol === port.protocol && publishedPort === port.port,
    ),
  );
  if (server === undefined) return check;
  const way = pathFromOutside(server, port);
  const used = new Set([...whole.tasks.byService(client.id)].filter(isRunning).map(({ nodeId }) => nodeId));
  const verdicts = nodes
    .filter(({ id }) => used.size === 0 || used.has(id))
    .flatMap(({ status: { addr = '' } }) => {
      const node = parseRuleEntry(addr);
      if (node === undefined) return [];
      // A task counts as its node's address, and at a port of that node also as its service.
      const tries = (addr === address ? [client, node] : [node]).map((end) =>
        judged(whole, end, server, way),
      );
      const rules = tries.flatMap(({ Rules }) => Rules.slice(-1));
      return { addr, rule: rules.find(({ Verdict }) => Verdict !== 'refused') ?? (rules[0] as RuleCheck) };
    });
  const worst = verdicts.find(({ rule }) => rule.Verdict === 'refused') ?? verdicts[0];
  if (worst === undefined) return check;
  return {
    ...check,
    Allowed: check.Allowed && worst.rule.Verdict !== 'refused',
    Path: {
      Exists: true,
      Message: `${way.path.Message}, where ${check.Client} counts as its node ${worst.addr}`,
    },
    Rules: [...check.Rules, worst.rule],
  };
}

function clientOf(text: string): RuleEntry {
  const entry = parseRuleEntry(text);
  if (entry && entry.kind !== 'host' && isSingle(entry) && entry.ports === undefined) return entry;
  throw invalid(
    `invalid client ${JSON.stringify(text)}: expected a service or an address, such as web or 203.0.113.7`,
  );
}

function serverOf(text: string): RuleEntry & Required<Pick<RuleEntry, 'ports'>> {
  const entry = parseRuleEntry(text);
  if (entry?.ports && isSingle(entry) && entry.ports.first === entry.ports.last)
    return { ...entry, ports: entry.ports };
  throw invalid(
    `invalid server ${JSON.stringify(text)}: expected a service, an address or a host name with one port, such as db:5432, statsd:8125/udp or [2001:db8::1]:443`,
  );
}

function isSingle(entry: RuleEntry): boolean {
  return entry.kind === 'subnet' ? entry.subnet.first === entry.subnet.last : !entry.name.startsWith('*');
}

/** Returns the service that the client means by `server`; undefined for an address or an outside host. */
function serviceFor(view: StoreView, client: Service | undefined, server: RuleEntry): Service | undefined {
  if (server.kind === 'subnet') return undefined;
  const { kind, name } = server;
  if (kind === 'service')
    return (client && view.services.byName(meantService(view, client.spec, name))) ?? findService(view, name);
  const specs = [...view.services.all()].map(({ spec }) => spec);
  const found = client && serviceAtName(view, client.spec, name, specs);
  return found && view.services.byName(found.name);
}

/** Returns the service whose network namespace the tasks of `service` use. */
function ownerOfNetwork(view: StoreView, service: Service): Service {
  const { joins, joinedNamespaces } = settingsOf(service.spec);
  if (!joins || !joinedNamespaces.includes('network')) return service;
  return findByNames(view.services, fullNamesOf(joins.service, service.spec.labels)) ?? service;
}

/** The managers resolve no names, so they cannot compare a name with an entry that has an address, nor the reverse. */
function withDoubt(path: Path, { spec }: Service, server: RuleEntry): Path {
  const [kind, what] = server.kind === 'host' ? ['subnet', 'addresses'] : ['host', 'host names'];
  if (!path.Exists || !settingsOf(spec).allowTo?.some((entry) => entry.kind === kind)) return path;
  return { ...path, Message: `${path.Message}; its entries with ${what} may cover this server, too` };
}

type End = Service | RuleEntry;

function judged(
  view: StoreView,
  client: End,
  server: End,
  { path, port }: { path: Path; port: Port },
): ConnectionCheck {
  const partyOf = (end: End): Party => {
    if ('spec' in end) return networkRulesOf(view, end);
    // The only subnet that is sure to cover a name is `0.0.0.0/0`.
    return end.kind === 'subnet' ? { address: nameOf(end) } : { address: '0.0.0.0', hostNames: [end.name] };
  };
  const { isAllowed, to, from } = judgeConnection(partyOf(client), partyOf(server), port);
  const ruleOf = (end: End, direction: RuleDirection, verdict: RuleVerdict): RuleCheck[] => {
    if (!('spec' in end)) return [];
    const Service = networkRulesOf(view, end).service ?? end.spec.name;
    const { allowFrom, allowTo } = settingsOf((view.services.byName(Service) ?? end).spec);
    const Entry =
      verdict.kind === 'entry' && (direction === 'to' ? allowTo : allowFrom)?.[verdict.index]?.text;
    return [{ Service, Label: RULE_LABELS[direction], Verdict: verdict.kind, ...(Entry && { Entry }) }];
  };
  return {
    Allowed: isAllowed && path.Exists,
    Client: nameOf(client),
    Server: serverText(nameOf(server), port.protocol, port.port),
    Path: path,
    Rules: [...ruleOf(client, 'to', to), ...ruleOf(server, 'from', from)],
  };
}

function nameOf(end: End): string {
  if ('spec' in end) return end.spec.name;
  return end.kind === 'subnet' ? formatAddress(end.subnet.first) : end.name;
}
