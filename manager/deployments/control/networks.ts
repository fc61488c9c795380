import { invalid } from '#proto/base/errors.ts';
import type { NetworkId } from '#proto/types/ids.ts';
import type { Network } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { NetworkSpec } from '#proto/types/specs.ts';
import { shortName } from '#proto/types/stacks.ts';
import { newNetwork } from '../../control/networks.ts';
import { ownerOf, ownerText } from './request.ts';
import { addChange, type StackDraft } from './stack-draft.ts';

/** Returns the ids of the stack's networks, and creates the missing ones in the draft. */
export function prepareNetworks(draft: StackDraft, specs: readonly NetworkSpec[]): NetworkId[] {
  return specs.flatMap((spec) => {
    const key = `networks.${shortName(draft.stack, spec.name)}`;
    return draft.findings.attempt({ key }, () => prepareNetwork(draft, spec)) ?? [];
  });
}

function prepareNetwork(draft: StackDraft, spec: NetworkSpec): NetworkId {
  const existing = draft.view.networks.byName(spec.name);
  if (existing !== undefined) {
    checkExisting(draft, existing, spec);
    return existing.id;
  }
  const network = newNetwork(draft.view, spec, draft);
  const subnets = spec.ipam?.configs?.filter(({ subnet }) => subnet !== undefined) ?? [];
  addChange(draft, { kind: 'putNetwork', network });
  // The draft gets the requested subnets at once, so that the stack's other networks are checked against them.
  if (subnets.length > 0) draft.view.apply({ kind: 'allocateNetwork', networkId: network.id, ipam: subnets });
  return network.id;
}

function checkExisting({ stack, findings }: StackDraft, { spec: stored }: Network, spec: NetworkSpec): void {
  const { name } = spec;
  if (ownerOf(stored) !== stack)
    throw invalid(
      `network ${name} ${ownerText(stored)}: to use it, declare it with "external: true"; or choose another name`,
    );
  const [old, now] = [optionsOf(stored), optionsOf(spec)];
  const changed = Object.keys(now).filter((key) => !sameValue(old[key], now[key]));
  if (changed.length > 0)
    throw invalid(
      `network ${name} exists with other settings (${changed.join(', ')}), which cannot change: give it another name in the file, and its services move to a new network`,
    );
  if (Object.entries(spec.labels ?? {}).some(([label, value]) => stored.labels?.[label] !== value))
    findings.warn(
      {},
      `network ${name} keeps its labels, which cannot change: to apply others, give it another name`,
    );
}

/** Returns a network's settings with their defaults, by their keys in a Compose file. */
function optionsOf(spec: NetworkSpec): Readonly<Record<string, unknown>> {
  const { driver = 'overlay', options = {}, ipv6 = false, internal = false, attachable = false, ipam } = spec;
  return {
    driver: [driver, spec.ingress ?? false, spec.configFrom],
    driver_opts: options,
    enable_ipv6: ipv6,
    internal,
    attachable,
    ipam: [ipam?.options ?? {}, ipam?.configs ?? []],
  };
}
