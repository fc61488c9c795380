import type { CredentialView, UserView } from '#proto/api/access.ts';
import { ALL_PROJECTS, DEFAULT_PROJECT, ROLES } from '#proto/types/access/rights.ts';
import { type NamedService, nameClashes } from '#proto/types/name-clashes.ts';
import { DEFAULT_BRIDGE } from '#proto/types/reach.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { SERVICE_SETTINGS, SWARM_SETTINGS } from '#proto/types/settings/table.ts';
import { type ServiceSpec, secretsAndConfigsOf } from '#proto/types/specs.ts';
import { stackOf } from '#proto/types/stacks.ts';
import type { Finding } from '../../findings/finding.ts';
import type { DefaultsFacts } from './facts.ts';

/* The defaults that this release changes, each with what it affects in a cluster. CHANGELOG.md has the same list. */

/** Where a node refuses to mount a volume, image, secret or config: see agent/core/oci/places.ts. */
const RUNTIME_PATH = /^\/(dev(\/(null|console|ptmx|pts(\/.*)?))?|sys(\/fs(\/cgroup\/.+)?)?|proc(\/.*)?)\/?$/;

export function changedDefaults(facts: DefaultsFacts): Finding[] {
  return [...networkRisks(facts), ...accessRisks(facts), ...clusterRisks(facts)];
}

function risk(what: string, names: readonly string[], advice: string): Finding[] {
  const distinct = [...new Set(names)];
  return distinct.length === 0 ? [] : [{ level: 'warning', what: `${what}: ${distinct.join(', ')}`, advice }];
}

function namesOf(services: readonly ServiceSpec[]): string[] {
  return services.map(({ name }) => name);
}

function networkRisks(facts: DefaultsFacts): Finding[] {
  const { services, previews, isTrial } = facts;
  const { reachesMetadata, reachedNodePorts } = SERVICE_SETTINGS;
  const strangers = services.filter(({ labels }) => isTrial || previews.includes(stackOf(labels) ?? ''));
  return [
    ...risk(
      "these services will no longer reach a cloud's metadata service, such as an instance role",
      namesOf(services.filter((spec) => !settingsOf(spec).reachesMetadata)),
      `before the upgrade, give those that need it the label ${reachesMetadata.label}=true`,
    ),
    ...risk(
      'these services will reach only their own project on the named network',
      services.flatMap((spec) => closedNetworksOf(facts, spec).map((network) => `${spec.name} (${network})`)),
      'to keep the connections, first run: shoal project update PROJECT --allow network=NAME',
    ),
    ...risk(
      "these services share a short name with another stack's, and it will lead to only one of them",
      clashingServices(services),
      'between stacks, use full names such as STACK_SERVICE',
    ),
    ...risk(
      `these services of ${isTrial ? 'the trial will reach nothing outside it, and' : 'previews will reach'} no port of a node`,
      namesOf(strangers),
      `grant ports with the label ${reachedNodePorts.label}`,
    ),
  ];
}

/** Returns the networks of other projects that a project's service uses without an exception. */
function closedNetworksOf({ projects, networks }: DefaultsFacts, { name, task }: ServiceSpec): string[] {
  const project = projects.find(({ Services }) => Services.includes(name));
  if (project === undefined || project.Name === DEFAULT_PROJECT) return [];
  const used = (task.networks ?? []).map(({ target }) => networks.get(target) ?? target);
  return (used.length > 0 ? used : [DEFAULT_BRIDGE]).filter(
    (network) =>
      !['host', 'none', ...project.Networks].includes(network) &&
      !project.Exceptions.includes(`network=${network}`),
  );
}

function clashingServices(services: readonly ServiceSpec[]): string[] {
  const all = services.map(
    ({ name, labels, task }): NamedService => ({
      name,
      stack: stackOf(labels),
      networks: task.networks ?? [],
    }),
  );
  return [...Map.groupBy(all, ({ stack }) => stack)].flatMap(([stack, ofStack]) =>
    nameClashes(
      ofStack,
      all.filter((service) => service.stack !== stack),
    ).flatMap(({ own, others }) => [own, ...others].map(({ name }) => name)),
  );
}

function accessRisks({ users, credentials, services }: DefaultsFacts): Finding[] {
  const tokens = credentials.filter(({ Kind, User }) => Kind === 'token' && User === undefined);
  const viewers = [...(users ?? []), ...tokens].filter(({ Grants }) =>
    Grants.some(({ Role }) => ROLES.indexOf(Role) < ROLES.indexOf('deployer')),
  );
  return [
    ...risk(
      'these tokens will lose the roles that their makers no longer have',
      users ? tokens.filter((token) => outlivesMaker(token, users)).map(({ Name }) => Name) : [],
      'replace them before the upgrade: shoal token create',
    ),
    ...risk(
      'the sockets of these services will end with the user who last changed them',
      namesOf(services.filter((spec) => settingsOf(spec).apiRole !== undefined)),
      'if "shoal service history" names a former user, run "shoal user hand-over OLD NEW" after the upgrade',
    ),
    ...risk(
      'these viewers will no longer see commands, health checks and processes',
      viewers.map(({ Name }) => Name),
      'give the role deployer to those who need them',
    ),
  ];
}

/** A token that another token has made counts through that one. The daemon's own listeners are no user. */
function outlivesMaker(token: CredentialView, users: readonly UserView[]): boolean {
  if (token.Origin === 'administrator' || token.Origin.includes(':')) return false;
  const maker = users.find(
    ({ Name, CreatedAt }) => Name === token.Origin && Date.parse(CreatedAt) <= Date.parse(token.CreatedAt),
  );
  if (maker === undefined) return true;
  const isHeld = (wanted: UserView['Grants'][number]): boolean =>
    maker.Grants.some(
      ({ Project, Role }) =>
        [wanted.Project, ALL_PROJECTS].includes(Project) && ROLES.indexOf(Role) >= ROLES.indexOf(wanted.Role),
    );
  return !maker.Administrator && (token.Administrator || !token.Grants.every(isHeld));
}

function clusterRisks({ services, previews, projects, hasWorkers, swarmLabels }: DefaultsFacts): Finding[] {
  const { workerImages, backupRepository } = SWARM_SETTINGS;
  const members = projects.filter(
    ({ Name, Exceptions }) => hasWorkers && Name !== DEFAULT_PROJECT && !Exceptions.includes('managers'),
  );
  const repository = swarmLabels[backupRepository.label];
  return [
    ...risk(
      'these services have a mount at /dev, /proc or /sys, and their next tasks will not start',
      namesOf(services.filter(mountsOnRuntimePath)),
      'use another path, or a bind mount',
    ),
    ...risk(
      "these previews keep untracked files and production's secrets until they are removed",
      previews,
      'remove them with "shoal stack rm", and deploy them again with secrets of their own',
    ),
    ...risk(
      'the members of these projects will build on a worker, and their builds will reach no port of a node',
      members.map(({ Name }) => Name),
      'grant ports with: shoal project update PROJECT --allow node-port=PORT',
    ),
    ...risk(
      'these services will no longer get a new image by a tag that only workers have',
      hasWorkers && swarmLabels[workerImages.label] === undefined ? namesOf(services.filter(followsTag)) : [],
      'build such images on a manager, or push them to a registry',
    ),
    ...risk(
      "workers know the password of this repository, which has the managers' backups",
      repository === undefined ? [] : [repository],
      'after the upgrade, start a new one: shoal backup enable NEW_REPOSITORY --password-file NEW_FILE',
    ),
  ];
}

function mountsOnRuntimePath({ task: { container } }: ServiceSpec): boolean {
  const mounts = (container.mounts ?? []).filter(
    ({ type, target }) => type !== 'bind' && (type !== 'tmpfs' || target.startsWith('/proc')),
  );
  const files = secretsAndConfigsOf(container).flatMap(({ target }) => target?.name ?? []);
  return [...mounts.map(({ target }) => target), ...files].some((path) => RUNTIME_PATH.test(path));
}

function followsTag({ task }: ServiceSpec): boolean {
  return !task.container.image.includes('@');
}
