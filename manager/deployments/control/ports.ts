import type { ServiceId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import { bindingOf, type LoopbackPort } from '#proto/types/settings/loopback-ports.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { PortConfig, ServiceSpec } from '#proto/types/specs.ts';
import { PortBook } from '../../allocator/ports.ts';
import { checkIngress } from '../../control/service-networks.ts';
import { ownerOf } from './request.ts';
import type { StackDraft } from './stack-draft.ts';

/** A range of ports can conflict thousands of times. */
const PORTS_NAMED_MAX = 5;

/**
 * Finds ports that another service publishes: one that stays, one of this stack, or one that an unfinished deployment of
 * another stack is about to write.
 */
export function checkPorts(
  { view, stack, findings }: StackDraft,
  specs: readonly ServiceSpec[],
  staying: readonly Service[],
): void {
  const book = new PortBook();
  const record = (spec: ServiceSpec, allocated: readonly PortConfig[] = []): void =>
    book.record({ id: spec.name as ServiceId, spec }, [...(spec.endpoint?.ports ?? []), ...allocated]);
  for (const { spec, endpoint } of staying) record(spec, endpoint?.ports);
  for (const other of view.deployments.unfinished.all())
    if (other.stack !== stack) for (const spec of other.spec.services) record(spec);
  for (const spec of specs) {
    const place = { service: spec.name, key: 'ports' };
    const ports = spec.endpoint?.ports ?? [];
    const conflicts = ports.flatMap((port) => {
      const holder = port.publishedPort ? book.holderAgainst(port, port.publishedPort) : undefined;
      return holder === undefined ? [] : [conflictText(port, holder.service.spec)];
    });
    for (const conflict of conflicts.slice(0, PORTS_NAMED_MAX)) findings.add(place, conflict);
    findings.attempt(place, () => checkIngress(view, ports));
    record(spec);
  }
  const warnings = loopbackWarnings(book, specs, [...staying.map(({ spec }) => spec), ...specs]);
  findings.warnings.push(...warnings.slice(0, PORTS_NAMED_MAX));
}

/** Loopback ports are never refused: services may have the same one on different nodes, and each node decides. */
function loopbackWarnings(
  book: PortBook,
  specs: readonly ServiceSpec[],
  all: readonly ServiceSpec[],
): string[] {
  const claims = all.flatMap((spec) =>
    (settingsOf(spec).loopbackPorts ?? []).map((port) => ({ spec, port })),
  );
  const byBinding = Map.groupBy(claims, ({ port }) => bindingOf(port));
  const warningsOf = (spec: ServiceSpec, port: LoopbackPort): string[] => {
    const subject = `service ${spec.name}: ${bindingOf(port)}`;
    const holder = book.holderAgainst({ ...port, publishMode: 'host' }, port.publishedPort)?.service.spec;
    if (holder !== undefined)
      return [
        `${subject} is not published, because service ${holder.name} has that port on all addresses: choose another port`,
      ];
    const other = byBinding.get(bindingOf(port))?.find((claim) => claim.spec !== spec)?.spec;
    return other === undefined
      ? []
      : [
          `${subject} is also a port of service ${other.name}, so each gets it only on the nodes of its own tasks, and the older one where both run`,
        ];
  };
  return claims.flatMap(({ spec, port }) => (specs.includes(spec) ? warningsOf(spec, port) : []));
}

function conflictText({ publishedPort, protocol }: PortConfig, holder: ServiceSpec): string {
  const stack = ownerOf(holder);
  const owner = stack === undefined ? '' : ` of stack ${stack}`;
  return `port ${publishedPort}/${protocol} is already published by service ${holder.name}${owner}: choose another port`;
}
