import { invalid } from '#proto/base/errors.ts';
import type { Service } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { NetworkAttachmentConfig, SecretOrConfigReference, ServiceSpec } from '#proto/types/specs.ts';
import { isJob } from '#proto/types/specs.ts';
import { findByNames, shortName } from '#proto/types/stacks.ts';
import { secretAndConfigExpectations } from '../../control/secrets-and-configs.ts';
import { SPEC_CHECKS } from '../../control/service-checks.ts';
import { withNetworkId } from '../../control/service-networks.ts';
import { refuseCycle } from '../../orchestrator/dependencies/cycles.ts';
import type { SecretOrConfigKind } from '../../orchestrator/secret-versions.ts';
import { changesTasks } from '../../orchestrator/wanted-spec.ts';
import { ownerOf, ownerText, type StackRequest } from './request.ts';
import type { Versions } from './secrets-and-configs.ts';
import type { StackDraft } from './stack-draft.ts';

export type StackVersions = Readonly<Record<SecretOrConfigKind, Versions>>;

/**
 * Returns the specs of the stack's services with the ids of their networks, secrets and configs. References that are not
 * found are left out, and so are services that could not be stored; the draft gets a problem for each.
 */
export function prepareServices(
  draft: StackDraft,
  request: StackRequest,
  versions: StackVersions,
): ServiceSpec[] {
  return request.services
    .map((spec) => withIds(draft, request, versions, spec))
    .filter((spec) => isStorable(draft, spec));
}

function withIds(
  draft: StackDraft,
  request: StackRequest,
  versions: StackVersions,
  spec: ServiceSpec,
): ServiceSpec {
  const { networks, container } = spec.task;
  const missing = (kind: 'network' | SecretOrConfigKind, name: string): [] => {
    // An object that the request declares is missing only because of a problem that was reported for it.
    const isDeclared =
      request[`${kind}s`].some((each) => each.name === name) || request.undecoded.includes(name);
    if (!isDeclared) draft.findings.add({ service: spec.name, key: `${kind}s` }, missingText(kind, name));
    return [];
  };
  const network = (attachment: NetworkAttachmentConfig): NetworkAttachmentConfig | [] => {
    const { view, findings } = draft;
    if (view.networks.byName(attachment.target) === undefined) return missing('network', attachment.target);
    return (
      findings.attempt({ service: spec.name, key: 'networks' }, () => withNetworkId(view, attachment)) ?? []
    );
  };
  const references = (kind: SecretOrConfigKind): SecretOrConfigReference[] =>
    (container[`${kind}s`] ?? []).flatMap((reference) => {
      const id = versions[kind].get(reference.name) ?? draft.view[`${kind}s`].byName(reference.name)?.id;
      return id === undefined ? missing(kind, reference.name) : { ...reference, id };
    });
  const task = {
    ...spec.task,
    ...(networks && { networks: networks.flatMap(network) }),
    container: {
      ...container,
      ...(container.secrets && { secrets: references('secret') }),
      ...(container.configs && { configs: references('config') }),
    },
  };
  return { ...spec, task };
}

function missingText(kind: 'network' | SecretOrConfigKind, name: string): string {
  const command =
    kind === 'network' ? `docker network create -d overlay ${name}` : `docker ${kind} create ${name} FILE`;
  return `the swarm has no ${kind} ${name}: create it with "${command}", or declare it without "external"`;
}

function isStorable({ view, findings, stack }: StackDraft, spec: ServiceSpec): boolean {
  const service = spec.name;
  const known = findings.problems.length;
  for (const { key, check } of SPEC_CHECKS) findings.attempt({ service, key }, () => check(spec));
  findings.attempt({ service, key: 'secrets' }, () => secretAndConfigExpectations(view, spec));
  const present = view.services.byName(service);
  if (present !== undefined && ownerOf(present.spec) !== stack)
    findings.add(
      { service },
      `service ${service} ${ownerText(present.spec)}: rename this one, or remove the other`,
    );
  else if (present !== undefined)
    findings.attempt({ service, key: 'deploy.mode' }, () => checkMode(present, spec));
  return findings.problems.length === known;
}

function checkMode({ spec: before }: Service, { name, mode }: ServiceSpec): void {
  if (before.mode.kind === mode.kind) return;
  throw invalid(
    `the mode cannot change from ${before.mode.kind} to ${mode.kind}: give the service another name in the file, or first run "docker service rm ${name}"`,
  );
}

/** Finds services that would wait for ever. `staying` are the services that the deployment neither changes nor removes. */
export function checkDependencies(
  { findings, stack }: StackDraft,
  request: StackRequest,
  staying: readonly Service[],
): void {
  const specs = [
    ...staying.map(({ spec }) => spec),
    ...request.undecoded.map((name) => ({ name })),
    ...request.services,
  ];
  const named = new Map(specs.map((spec) => [spec.name, { spec }]));
  const services = { byName: (name: string) => named.get(name) };
  for (const spec of request.services) {
    const place = { service: spec.name, key: 'depends_on' };
    findings.attempt(place, () => refuseCycle(services, spec));
    for (const { service, fullNames } of settingsOf(spec).dependsOn ?? [])
      if (findByNames(services, fullNames) === undefined)
        findings.add(
          place,
          `service ${shortName(stack, service)} is neither in the file nor in the swarm: add it, or remove the dependency`,
        );
  }
}

/** Names the services whose tasks follow the new task of another one. Their own new spec is written only when that one runs. */
export function warnOfJoiners({ view, findings, stack }: StackDraft, specs: readonly ServiceSpec[]): void {
  const changing = new Set<string>();
  const hosts = new Map<string, readonly string[]>();
  for (const spec of specs) {
    const present = isJob(spec.mode) ? undefined : view.services.byName(spec.name);
    if (present !== undefined && changesTasks(present, spec)) changing.add(spec.name);
    hosts.set(spec.name, settingsOf(present?.spec).joins?.fullNames ?? []);
  }
  // The loop also visits the names that it adds.
  const replaced = new Set(changing);
  for (const host of replaced)
    for (const [name] of [...hosts].filter(([, names]) => names.includes(host))) {
      replaced.add(name);
      const again = changing.has(name) ? ', and once more for their own change' : '';
      findings.warn(
        { service: name },
        `its tasks are replaced with that of ${shortName(stack, host)}, whose namespaces they share${again}`,
        'note',
      );
    }
}
