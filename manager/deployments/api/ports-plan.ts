import type { PortPlan } from '#proto/api/stacks.ts';
import type { NetworkId } from '#proto/types/ids.ts';
import { coversPort } from '#proto/types/network-rules.ts';
import { UNFILTERED_DRIVERS } from '#proto/types/reach.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { RuleEntry } from '#proto/types/settings/rule-entries.ts';
import { networkIdsOf, type PortConfig, type ServiceSpec } from '#proto/types/specs.ts';
import type { StoreView } from '../../store/view.ts';

/* The ports that the services of a stack open to other machines. Those of loopback addresses are not among them. */

/** A shorter prefix stands for the Internet, as 0.0.0.0/0 and 2000::/3 do. The largest private range is fc00::/7. */
const LIMITING_BITS_MIN = 7;

/** Returns the ports of these specs, compared with those of the stored services. `after` also has the new networks. */
export function portPlans(view: StoreView, after: StoreView, specs: readonly ServiceSpec[]): PortPlan[] {
  return specs.flatMap((spec) => {
    const before = view.services.byName(spec.name)?.spec;
    return [...networkPlans(after, before, spec), ...inRanges(publishedPlans(before, spec))];
  });
}

function networkPlans(view: StoreView, before: ServiceSpec | undefined, spec: ServiceSpec): PortPlan[] {
  const had: readonly NetworkId[] = before ? networkIdsOf(before.task) : [];
  return networkIdsOf(spec.task).flatMap((id): PortPlan[] => {
    const { name, driver = '' } = view.networks.get(id)?.spec ?? {};
    if (name === undefined || !UNFILTERED_DRIVERS.includes(driver)) return [];
    return [
      { Service: spec.name, Action: had.includes(id) ? 'none' : 'create', Mode: 'network', Network: name },
    ];
  });
}

function publishedPlans(before: ServiceSpec | undefined, spec: ServiceSpec): PortPlan[] {
  const olds = before?.endpoint?.ports ?? [];
  const byNumber = Map.groupBy(olds, ({ publishedPort }) => publishedPort);
  const byTarget = Map.groupBy(olds, ({ targetPort }) => targetPort);
  return (spec.endpoint?.ports ?? []).map((port) => {
    const { protocol, publishedPort, targetPort } = port;
    const candidates = publishedPort ? byNumber.get(publishedPort) : byTarget.get(targetPort);
    const old = candidates?.find((each) => isSamePort(each, port));
    const way = wayOf(spec, port);
    const isKept = before && old && sameValue(wayOf(before, old), way);
    return {
      ...{ Service: spec.name, Action: isKept ? 'none' : old ? 'update' : 'create', Protocol: protocol },
      ...(publishedPort ? { PublishedPort: publishedPort } : {}),
      ...{ ...way, Count: 1 },
    };
  });
}

/** Whether `port` goes on with the published number of `old`. One that names no number keeps that of its target. */
export function isSamePort(old: PortConfig, { protocol, publishedPort, targetPort }: PortConfig): boolean {
  if (old.protocol !== protocol) return false;
  return publishedPort ? old.publishedPort === publishedPort : old.targetPort === targetPort;
}

function wayOf(spec: ServiceSpec, port: PortConfig): Pick<PortPlan, 'Mode' | 'TargetPort' | 'AllowFrom'> {
  const AllowFrom = clientsOf(spec, port)?.map(({ text }) => text);
  return { Mode: port.publishMode, TargetPort: port.targetPort, ...(AllowFrom && { AllowFrom }) };
}

/** Returns undefined if no rule refuses a client. */
function clientsOf(spec: ServiceSpec, { protocol, targetPort }: PortConfig): RuleEntry[] | undefined {
  const { allowFrom, enforcesRules } = settingsOf(spec);
  if (!enforcesRules) return undefined;
  return allowFrom?.filter((entry) => coversPort(entry, { protocol, port: targetPort }));
}

/** Whether `shoal.network.allow-from` keeps the Internet at large away from a published port. */
export function isLimited(spec: ServiceSpec, port: PortConfig): boolean {
  const limits = (entry: RuleEntry): boolean =>
    entry.kind !== 'subnet' || entry.subnet.bits >= LIMITING_BITS_MIN;
  return clientsOf(spec, port)?.every(limits) ?? false;
}

/** Joins consecutive ports that agree in all else. */
function inRanges(plans: readonly PortPlan[]): PortPlan[] {
  const order = ({ PublishedPort = 0 }: PortPlan): number => PublishedPort;
  return [...Map.groupBy(plans, ({ Protocol }) => Protocol).values()].flatMap((group) => {
    const ranges: PortPlan[] = [];
    for (const plan of group.sort((a, b) => order(a) - order(b))) {
      const last = ranges.at(-1);
      const { PublishedPort, TargetPort = 0, Count = 1 } = last ?? {};
      const next = PublishedPort && { PublishedPort: PublishedPort + Count, TargetPort: TargetPort + Count };
      if (last && next && sameValue({ ...last, ...next, Count: 1 }, plan))
        ranges[ranges.length - 1] = { ...last, Count: Count + 1 };
      else ranges.push(plan);
    }
    return ranges;
  });
}
