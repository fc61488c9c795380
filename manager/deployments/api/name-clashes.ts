import { mayHaveAliases } from '#proto/types/access/confinement.ts';
import { projectOf, projectOfName } from '#proto/types/access/owners.ts';
import type { NetworkId } from '#proto/types/ids.ts';
import { type NameClash, type NamedService, nameClashes } from '#proto/types/name-clashes.ts';
import type { Service } from '#proto/types/objects.ts';
import { stackOf } from '#proto/types/stacks.ts';
import type { StoreView } from '../../store/view.ts';
import type { Outline } from './outline.ts';

/** On the network of a reverse proxy, dozens of stacks may have a `web`. */
const OTHERS_NAMED_MAX = 3;

/** Returns a warning for each short name of the stack that another stack has, too, on a network that they share. */
export function clashWarnings(view: StoreView, { deployment, writes, removed }: Outline): string[] {
  if (writes.length + removed.length === 0) return [];
  const { stack, spec } = deployment;
  const project = projectOfName(view, 'stack', stack);
  const leaving = new Set(removed.map((service) => service.spec.name));
  const specs = [...spec.services, ...removed.map((service) => service.spec)];
  const ofStack = specs.map(({ name, task }) => ({ name, stack, networks: task.networks ?? [] }));
  const outside = [...view.services.all()].filter(
    (service) => !service.pendingDelete && stackOf(service.spec.labels) !== stack,
  );
  // Only an administrator's plan may name the services of other projects.
  const hidden = outside.filter((each) => spec.isConfined && projectOf(view, 'service', each) !== project);
  const hiddenNames = new Set(hidden.map((service) => service.spec.name));
  return nameClashes<NamedService>(
    ofStack,
    outside.map((service) => publicNamesOf(view, service)),
  ).map((clash) => clashText(view, clash, hiddenNames, leaving.has(clash.own.name)));
}

function publicNamesOf(view: StoreView, service: Service): NamedService {
  const { name, labels, task } = service.spec;
  const networks = (task.networks ?? []).map(({ target, aliases }) => {
    const network = view.networks.get(target as NetworkId);
    return network && mayHaveAliases(view, service, network) ? { target, aliases } : { target };
  });
  return { name, stack: stackOf(labels), networks };
}

function clashText(
  view: StoreView,
  clash: NameClash<NamedService>,
  hidden: ReadonlySet<string>,
  isRemoved: boolean,
): string {
  const { name, own, misled } = clash;
  const network = view.networks.get(clash.network as NetworkId)?.spec.name ?? clash.network;
  const all = [
    ...new Set(
      clash.others.map((other) => (hidden.has(other.name) ? 'a service of another project' : other.name)),
    ),
  ];
  const more = all.length - OTHERS_NAMED_MAX;
  const others = [...all.slice(0, OTHERS_NAMED_MAX), ...(more > 0 ? [`${more} more`] : [])].join(', ');
  if (isRemoved) return `without ${own.name}, the name ${name} leads to ${others} on the network ${network}`;
  const meaning =
    misled.length === 0
      ? `In this stack, ${name} means ${own.name}. Between stacks, use full names`
      : `For ${misled.map((service) => service.name).join(', ')}, ${name} does not mean ${own.name}, because they have no network in common: add one, or rename the service`;
  return `the name ${name} also belongs to ${others} on the network ${network}. ${meaning}`;
}
