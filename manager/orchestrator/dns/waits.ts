import { isoTime } from '#proto/base/duration.ts';
import { type CachedAddress, type DnsName, HOOK_NAME } from '#proto/types/dns.ts';
import type { Node } from '#proto/types/objects.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import type { StoreView } from '../../store/view.ts';
import { addressesOf, knownAddressesOf, targetOf, without } from './addresses.ts';
import { addressesIn, isListed, isListFull, listedNodes, whyExcluded, whyUnlisted } from './list.ts';

/* What a node waits for in DNS before it stops, and after it has returned. Each `why…` returns the reason, or undefined. */

/** For a change to reach all name servers of the zone, and for the last requests to end. */
const PROPAGATION_MS = 10_000;

export function ttlSecondsOf({ cluster }: StoreView): number {
  return Math.ceil(swarmSettingsOf(cluster?.spec).dnsTtlMs / 1_000);
}

export function expiryOf({ sinceMs, ttlSeconds }: CachedAddress): number {
  return sinceMs + ttlSeconds * 1_000 + PROPAGATION_MS;
}

/** Whether clients that obey the TTL may still come to a node that leaves. The last addresses of a name are not waited for. */
export function whyStillVisited(view: StoreView, node: Node, nowMs: number): string | undefined {
  if (listedNodes(view) === undefined) return undefined;
  if (isListed(view, node)) return 'its address is being removed from DNS';
  const holding = [...view.dnsNames.all()].filter((name) =>
    leavingAddresses(view, node, name).some((address) => name.addresses.includes(address)),
  );
  const cached = cachedAddresses(view, node).filter(
    ({ ttlSeconds }) => !node.reboot?.isForced || ttlSeconds <= ttlSecondsOf(view),
  );
  return whyPending(node, holding, 'removed from') ?? whyCached(cached, nowMs);
}

/** Whether an earlier TTL outlasts the current one. That can take hours, during which the node should keep its tasks. */
export function whyLongCached(view: StoreView, node: Node, nowMs: number): string | undefined {
  if (listedNodes(view) === undefined || node.reboot?.isForced) return undefined;
  const reason = whyCached(cachedAddresses(view, node), nowMs + ttlSecondsOf(view) * 1_000 + PROPAGATION_MS);
  return reason && `${reason}; "shoal node reboot --force" does not wait for that`;
}

export function whyNotPublished(view: StoreView, node: Node): string | undefined {
  if (listedNodes(view) === undefined || whyExcluded(view, node) !== undefined) return undefined;
  if (!isListed(view, node))
    return isListFull(view) ? undefined : `its address is not back in DNS: ${whyUnlisted(view, node)}`;
  const lacking = [...view.dnsNames.all()].filter(
    ({ state, inputs, addresses }) =>
      state === 'managed' && (inputs === undefined || without(addressesOf(view, node), addresses).length > 0),
  );
  return whyPending(node, lacking, 'added to');
}

function leavingAddresses(view: StoreView, node: Node, { addresses }: DnsName): string[] {
  const ofOthers = addressesIn(listedNodes(view)?.filter(({ id }) => id !== node.id));
  return without(knownAddressesOf(view, node), targetOf(addresses, ofOthers));
}

function cachedAddresses(view: StoreView, node: Node): CachedAddress[] {
  return [...view.dnsNames.all()].flatMap((name) =>
    name.cached.filter(({ address }) => leavingAddresses(view, node, name).includes(address)),
  );
}

function whyPending({ reboot }: Node, names: readonly DnsName[], change: string): string | undefined {
  const awaited = names.filter(({ failure }) => !(failure && reboot?.isForced));
  const failing = awaited.filter(({ failure }) => failure);
  const [host, hook] = [
    failing.find(({ id }) => id !== HOOK_NAME),
    failing.find(({ id }) => id === HOOK_NAME),
  ];
  const causes = [
    host && `${host.id}: ${host.failure?.error}`,
    hook && `DNS by the address hook: ${hook.failure?.error}`,
  ];
  if (failing.length === 0) return awaited.length > 0 ? `its address is being ${change} DNS` : undefined;
  const force = reboot ? ', or continue without it: "shoal node reboot --force"' : '';
  return `its address cannot be ${change} ${causes.filter(Boolean).join(`; nor ${change} `)}. See "shoal dns status"${force}`;
}

function whyCached(cached: readonly CachedAddress[], atMs: number): string | undefined {
  const [last] = cached.toSorted((a, b) => expiryOf(b) - expiryOf(a));
  if (last === undefined || expiryOf(last) <= atMs) return undefined;
  const time = isoTime(expiryOf(last)).slice(0, 19).replace('T', ' ');
  return `DNS resolvers may have ${last.address} until ${time} UTC, because of its TTL of ${last.ttlSeconds} s`;
}
