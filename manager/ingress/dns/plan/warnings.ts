import type { DnsNamePlanView, DnsZoneLimitView } from '#proto/api/dns.ts';
import { refused } from '#proto/base/errors.ts';
import { isIpv6 } from '#proto/base/ip.ts';
import {
  addressesOf,
  excludesPrivate,
  ingressNodesOf,
  isPublic,
  labelledAddressesOf,
  PRIVATE_ADVICE,
  without,
} from '../../../orchestrator/dns/addresses.ts';
import {
  addressesIn,
  isListed,
  isListFull,
  listedNodes,
  whyUnlisted,
} from '../../../orchestrator/dns/list.ts';
import { nodeNameOf } from '../../../orchestrator/slots.ts';
import type { StoreView } from '../../../store/view.ts';
import { goalOf } from './names.ts';

const ADVICE =
  'set the public addresses with "shoal node update --label-add shoal.ingress.addresses=IPV4,IPV6 NODE"';

/** Returns the warnings about a plan. Throws FAILED_PRECONDITION if no node could get its visitors. */
export function planWarnings(view: StoreView, names: readonly DnsNamePlanView[]): string[] {
  const [nodes, wanted] = [ingressNodesOf(view), addressesIn(listedNodes(view))];
  const unlisted = nodes
    .filter((node) => !isListed(view, node) && !isListFull(view))
    .map((node) => `node ${nodeNameOf(view.nodes, node.id)} gets no records now: ${whyUnlisted(view, node)}`);
  const advice = nodes.some((node) => addressesOf(view, node).length === 0)
    ? [`${ADVICE}. ${PRIVATE_ADVICE}`]
    : [];
  if (wanted.length === 0)
    throw refused(['no ingress node can get visitors', ...unlisted, ...advice].join('; '));
  const guessed = without(
    wanted,
    nodes.flatMap((node) => labelledAddressesOf(node) ?? []),
  ).filter((address) => !isPublic(address));
  const exposed = names.find(
    ({ State, Now }) => State === 'managed' && guessed.some((address) => excludesPrivate(Now, address)),
  );
  if (exposed)
    throw refused(
      `${exposed.Name} has public addresses, but the nodes advertise private ones (${guessed.join(', ')}): ${ADVICE}. ${PRIVATE_ADVICE}`,
    );
  const losesIpv6 = !wanted.some(isIpv6) && names.some(({ Remove }) => Remove.some(isIpv6));
  return [
    ...unlisted,
    ...(guessed.length > 0
      ? [`only a private network reaches ${guessed.join(', ')}. For visitors from the Internet, ${ADVICE}`]
      : []),
    ...(losesIpv6 ? [`AAAA records are removed, because no node has a known IPv6 address: ${ADVICE}`] : []),
    ...names.flatMap((name) => takeoverWarning(view, name) ?? []),
  ];
}

/** New hosts, further nodes and the challenges of wildcard certificates need records too. */
const FULL_SHARE = 0.9;

export function limitWarning({ Zone, Records, RecordsMax }: DnsZoneLimitView): string | undefined {
  if (Records < RecordsMax * FULL_SHARE) return undefined;
  return `the zone ${Zone} would have ${Records} of at most ${RecordsMax} records. In a full zone, hosts get no addresses and wildcard certificates are not renewed: use a wildcard route or CNAME records, or raise the limit at your provider`;
}

function takeoverWarning(view: StoreView, { Name, State, Now }: DnsNamePlanView): string | undefined {
  const others = without(Now, goalOf(view, Name, 0).ofNodes);
  if (State !== 'managed' || others.length === 0) return undefined;
  return `${Name} is taken away from ${others.join(', ')}, which no node of this cluster has. To leave it alone, add --except '${Name}'`;
}
