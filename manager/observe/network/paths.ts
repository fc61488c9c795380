import type { ConnectionCheck } from '#proto/api/network.ts';
import { invalid } from '#proto/base/errors.ts';
import { containsAddress, parseSubnet, parseSubnet6 } from '#proto/base/ip.ts';
import type { NetworkId } from '#proto/types/ids.ts';
import type { Network, Service } from '#proto/types/objects.ts';
import { DEFAULT_BRIDGE, UNFILTERED_DRIVERS } from '#proto/types/reach.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import type { RuleEntry } from '#proto/types/settings/rule-entries.ts';
import { isPredefined } from '#proto/types/specs.ts';
import { isTrial } from '#proto/types/trial.ts';
import { holderOf, isAdmitted } from '../../orchestrator/policy/admission.ts';
import type { StoreView } from '../../store/view.ts';

/* Whether packets can get from a client to a server, apart from their labels. */

export type Path = ConnectionCheck['Path'];

export interface Port {
  readonly protocol: string;
  readonly port: number;
}

function networksOf({ networks }: StoreView, { spec }: Service): Network[] {
  return (spec.task.networks ?? []).flatMap(
    ({ target }) => networks.get(target as NetworkId) ?? networks.byName(target) ?? [],
  );
}

/** Throws for a service whose packets have the addresses of a node or of the LAN. */
export function requireFiltered(view: StoreView, service: Service): void {
  const network = networksOf(view, service).find(({ spec }) =>
    UNFILTERED_DRIVERS.includes(spec.driver ?? ''),
  );
  if (network)
    throw invalid(
      `service ${service.spec.name} is on the network ${network.spec.name}, where rules know it only by its address: check that address`,
    );
}

/** Throws for an address on a network of the service, since no entry with an address covers a task. */
export function requireOutside(view: StoreView, service: Service, peer: RuleEntry): void {
  if (peer.kind !== 'subnet') return;
  const contains = ({ subnet = '' }): boolean => {
    const range = typeof peer.subnet.first === 'number' ? parseSubnet(subnet) : parseSubnet6(subnet);
    return range !== undefined && containsAddress(range, peer.subnet.first);
  };
  const network = networksOf(view, service).find(({ ipam }) => ipam?.some(contains));
  if (network)
    throw invalid(
      `${peer.text} is on the network ${network.spec.name}, where rules know tasks by their service: name the service`,
    );
}

export function pathBetween(view: StoreView, client: Service, server: Service): Path {
  const [own, other] = [client, server].map((service) => {
    const networks = networksOf(view, service);
    // Undefined stands for the default bridge.
    return networks.length === 0
      ? [undefined]
      : networks.map((each) => (isDefaultBridge(each) ? undefined : each));
  }) as [(Network | undefined)[], (Network | undefined)[]];
  const shared = own.filter(
    (network) => other.some((each) => each?.id === network?.id) && network?.spec.driver !== 'null',
  );
  if (shared.length === 0)
    return { Exists: false, Message: `${client.spec.name} and ${server.spec.name} share no network` };
  const [a, b] = [holderOf(view, client), holderOf(view, server)];
  const isOneZone = a.project === b.project && a.preview === b.preview;
  const open = shared.filter(
    (network) => isOneZone || (isAdmitted(view, a, network) && isAdmitted(view, b, network)),
  );
  if (open.length === 0)
    return {
      Exists: false,
      Message: `they belong to different projects or previews, which are kept apart on ${namesOf(shared)}`,
    };
  const overlays = open.filter((network) => network && (network.spec.driver ?? 'overlay') === 'overlay');
  if (overlays.length > 0) return { Exists: true, Message: `they share ${namesOf(overlays)}` };
  return { Exists: true, Message: `they share ${namesOf(open)}, which connects only the tasks of one node` };
}

function isDefaultBridge({ spec }: Network): boolean {
  return isPredefined(spec) && spec.name === DEFAULT_BRIDGE;
}

function namesOf(networks: readonly (Network | undefined)[]): string {
  const names = networks.map((network) => network?.spec.name ?? DEFAULT_BRIDGE);
  return `the network${names.length > 1 ? 's' : ''} ${names.join(', ')}`;
}

/** `named` is a published port or its target. Returns the target, by which rules know it. */
export function pathFromOutside({ spec, endpoint }: Service, named: Port): { path: Path; port: Port } {
  const ports = (endpoint?.ports ?? []).filter(({ protocol }) => protocol === named.protocol);
  const found =
    ports.find(({ publishedPort }) => publishedPort === named.port) ??
    ports.find(({ targetPort }) => targetPort === named.port);
  if (found === undefined)
    return {
      path: {
        Exists: false,
        Message: `${spec.name} does not publish the port ${named.port}/${named.protocol}`,
      },
      port: named,
    };
  const Message = `${spec.name} publishes its port ${found.targetPort}/${named.protocol} as ${found.publishedPort || 'a free port of its node'}`;
  return { path: { Exists: true, Message }, port: { ...named, port: found.targetPort } };
}

export function pathToOutside(view: StoreView, client: Service): Path {
  const networks = networksOf(view, client);
  const { name } = client.spec;
  if (networks.length > 0 && networks.every(({ spec }) => spec.internal || spec.driver === 'null'))
    return { Exists: false, Message: `all networks of ${name} are internal` };
  if (isTrial(view.cluster) && !swarmSettingsOf(view.cluster?.spec).isTrialOpen)
    return { Exists: false, Message: 'this cluster is a trial, which has no way out' };
  return { Exists: true, Message: `${name} has a way out of the cluster` };
}
