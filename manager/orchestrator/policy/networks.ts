import { isSharedNetwork } from '#proto/types/access/confinement.ts';
import { projectOf, projectOfName } from '#proto/types/access/owners.ts';
import { ENCRYPTED_OPTION } from '#proto/types/encryption.ts';
import type { NetworkId } from '#proto/types/ids.ts';
import type { Network } from '#proto/types/objects.ts';
import {
  type IpamConfig,
  type IpamOptions,
  isPredefined,
  type NetworkAttachmentConfig,
  type NetworkSpec,
  type ServiceSpec,
} from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import {
  allowed,
  exceptionsOf,
  type Finding,
  list,
  needs,
  object,
  onlyOptions,
  quoted,
  rule,
  type Subject,
} from './rules.ts';
import { labels } from './settings.ts';

/** Not among them: the VXLAN id, which may be that of a network outside the cluster. */
const OVERLAY_OPTIONS = [ENCRYPTED_OPTION, 'com.docker.network.driver.mtu'];

export const NETWORK = object<NetworkSpec>(
  {
    name: allowed,
    labels: labels(),
    driver: allowed,
    options: allowed,
    ipv6: allowed,
    internal: allowed,
    // Only administrators can run plain containers.
    attachable: allowed,
    ingress: rule('false', (isIngress) => (isIngress ? [{ found: 'an ingress network' }] : [])),
    // Each overlay network has its own routing table, so its subnet changes no route of a node.
    ipam: object<IpamOptions>({
      driver: allowed,
      options: onlyOptions(),
      configs: list(
        object<IpamConfig>({ subnet: allowed, range: allowed, gateway: allowed, auxiliary: allowed }),
      ),
    }),
    // Overlay networks cannot have it.
    configFrom: allowed,
  },
  rule(
    `the driver \`overlay\` with the options ${quoted(OVERLAY_OPTIONS)}; other drivers need \`network-driver\``,
    ({ driver = 'overlay', options = {} }) =>
      driver === 'overlay'
        ? Object.keys(options)
            .filter((name) => !OVERLAY_OPTIONS.includes(name))
            .map((name) => ({ found: `the option ${name}` }))
        : [needs(`the driver ${driver}`, 'network-driver', driver)],
  ),
);

/** Whether an exception lets a project attach services to a network that is not its own. */
export function isSharedWith(subject: Pick<Subject, 'view' | 'project'>, { spec }: Network): boolean {
  return exceptionsOf(subject).includes(`network=${spec.name}`);
}

function isOwn({ view, project }: Subject, network: Network): boolean {
  return !isPredefined(network.spec) && projectOf(view, 'network', network) === project;
}

function networkOf({ view }: Subject, target: string): Network | undefined {
  return view.networks.get(target as NetworkId) ?? view.networks.byName(target);
}

export const ATTACHMENT = object<NetworkAttachmentConfig>({
  target: rule('networks of the project; else `network`', (target, subject) => {
    const network = networkOf(subject, target);
    if (network === undefined || isOwn(subject, network)) return [];
    return [needs(`the network ${network.spec.name}`, 'network', network.spec.name)];
  }),
  aliases: allowed,
  driverOpts: onlyOptions('com.docker.network.endpoint.ifname'),
});

/** Name servers answer with a task's address for its service's name, its aliases and its host name. */
export const NAMES_ON_SHARED_NETWORKS = rule<ServiceSpec>(
  'on a shared network, a name that begins with `STACK_` or `PROJECT_`, and no other alias or host name',
  (spec, subject) =>
    (spec.task.networks ?? []).flatMap(({ target, aliases = [] }): Finding[] => {
      const network = networkOf(subject, target);
      if (network === undefined || isPredefined(network.spec)) return [];
      if (!isSharedNetwork(subject.view, subject.project, network)) return [];
      return nameFindings(subject, spec, aliases).map(({ found, advice }) => ({
        found: `${found} on the shared network ${network.spec.name}`,
        advice,
      }));
    }),
);

function nameFindings(subject: Subject, spec: ServiceSpec, aliases: readonly string[]) {
  const { name, labels, task } = spec;
  // Clients add the name that a service has in its stack file as an alias. Its tasks do not get it here.
  const added = aliases.filter((alias) => `${labels?.[STACK_LABEL]}_${alias}` !== name);
  const others = [...added, task.container.hostname ?? ''].filter((each) => each !== '' && each !== name);
  const advice = `deploy it in a stack, or call it ${subject.project}_${name}`;
  return [
    ...(isOwnName(subject, spec) ? [] : [{ found: `the name ${name}`, advice }]),
    ...others.map((each) => ({ found: `the alias or host name ${each}`, advice: `use the name ${name}` })),
  ];
}

/** Whether a name begins with that of the project or of one of its stacks, so that no other project asks for it. */
function isOwnName({ view, project }: Subject, { name, labels }: ServiceSpec): boolean {
  const isOwnPrefix = (prefix: string): boolean =>
    prefix === project ||
    prefix === labels?.[STACK_LABEL] ||
    projectOfName(view, 'stack', prefix) === project;
  return [...name.matchAll(/_/g)].some(({ index }) => isOwnPrefix(name.slice(0, index)));
}
