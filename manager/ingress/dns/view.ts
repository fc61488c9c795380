import type { DnsNameView, DnsNodeView, DnsView } from '#proto/api/dns.ts';
import { HOOK_NAME } from '#proto/types/dns.ts';
import { isIngressNode } from '#proto/types/ingress/nodes.ts';
import type { Node } from '#proto/types/objects.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { addressesOf, recordedAddressesOf, without } from '../../orchestrator/dns/addresses.ts';
import {
  isListed,
  isSuspended,
  keepsRecords,
  listedNodes,
  needsList,
  whyExcluded,
  whyUnlisted,
} from '../../orchestrator/dns/list.ts';
import { ttlSecondsOf, whyStillVisited } from '../../orchestrator/dns/waits.ts';
import { nodeNameOf } from '../../orchestrator/slots.ts';
import type { StoreView } from '../../store/view.ts';
import { inputsOf, keptNames } from './plan/names.ts';
import { rowOf } from './plan/rows.ts';

export function dnsView(view: StoreView, nowMs: number): DnsView {
  const { dnsProvider, dnsServer, dnsExcept = [], addressHook } = swarmSettingsOf(view.cluster?.spec);
  const nodes = listedNodes(view)
    ? [...view.nodes.all()].flatMap((node) => nodeView(view, node, nowMs) ?? [])
    : [];
  return {
    ...(dnsProvider && { Provider: dnsProvider }),
    ...(dnsServer && { Server: dnsServer }),
    Records: keepsRecords(view),
    TTLSeconds: ttlSecondsOf(view),
    Except: dnsExcept,
    Suspended: needsList(view) && isSuspended(view),
    Nodes: nodes.sort((a, b) => a.Name.localeCompare(b.Name, 'en', { numeric: true })),
    Names: keptNames(view).map((name) => nameView(view, name, nowMs)),
    ...(addressHook && { Hook: { ...nameView(view, HOOK_NAME, nowMs), Name: addressHook } }),
  };
}

function nodeView(view: StoreView, node: Node, nowMs: number): DnsNodeView | undefined {
  const Listed = isListed(view, node) && whyExcluded(view, node) === undefined;
  const Waiting = Listed ? undefined : whyStillVisited(view, node, nowMs);
  const recorded = recordedAddressesOf(view, node);
  if (!isIngressNode(node, view.cluster) && !Waiting && recorded.length === 0) return undefined;
  const Addresses = [...new Set([...addressesOf(view, node), ...recorded])];
  return {
    ...{ ID: node.id, Name: nodeNameOf(view.nodes, node.id), Addresses, Listed },
    ...(!Listed && { Reason: whyUnlisted(view, node) }),
    ...(Waiting && { Waiting }),
  };
}

function nameView(view: StoreView, name: string, nowMs: number): DnsNameView {
  const row = rowOf(view, name);
  return {
    ...{ Name: name, State: row.state, Addresses: without(row.addresses, row.unconfirmed) },
    ...{ Unconfirmed: row.unconfirmed, Foreign: row.foreign, ...(row.loss && { Loss: row.loss }) },
    Pending: row.inputs !== inputsOf(view, row, nowMs),
    Unused: row.unusedSinceMs !== undefined,
    ...(row.failure && { Error: row.failure.error }),
  };
}
