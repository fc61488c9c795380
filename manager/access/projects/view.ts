import type { AmountsView, ProjectView } from '#proto/api/projects.ts';
import { messageOf } from '#proto/base/errors.ts';
import { ADMINISTRATOR } from '#proto/http/access.ts';
import { projectOf, projectOfName } from '#proto/types/access/owners.ts';
import type { Quota } from '#proto/types/access/project.ts';
import { projectPolicyWarnings } from '../../orchestrator/policy/grants.ts';
import { refuseViolations } from '../../orchestrator/policy/violations.ts';
import { whyReadOnly } from '../../projects/judge.ts';
import { type RowKind, specsIn, stacksIn } from '../../projects/names.ts';
import { quotaWarnings, usageOf } from '../../projects/quota.ts';
import type { StoreView } from '../../store/view.ts';
import { findProject } from './projects.ts';

export function projectViews(view: StoreView, names: readonly string[]): ProjectView[] {
  const rowsOf = (kind: RowKind) =>
    byProject(view[`${kind}s`].byPrefix('').map((row) => [row.spec.name, projectOf(view, kind, row)]));
  const [services, networks, secrets, configs] = [
    rowsOf('service'),
    rowsOf('network'),
    rowsOf('secret'),
    rowsOf('config'),
  ];
  const stacks = byProject([...stacksIn(view)]);
  const volumes = byProject(
    Array.from(view.volumes.all(), ({ id }) => [id, projectOfName(view, 'volume', id)]),
  );
  const specs = Map.groupBy(specsIn(view), ({ project }) => project);
  return names.map((name) => {
    const { hosts, ports, exceptions, quota, hasFixedStacks = false } = findProject(view, name);
    return {
      Name: name,
      Stacks: stacks(name),
      FixedStacks: hasFixedStacks,
      Services: services(name),
      Networks: networks(name),
      Secrets: secrets(name),
      Configs: configs(name),
      Volumes: volumes(name),
      Hosts: hosts,
      Ports: ports,
      Exceptions: exceptions,
      Quota: amountsView(quota),
      Usage: amountsView(usageOf(view, specs.get(name)?.map(({ spec }) => spec) ?? [])),
    };
  });
}

/** Returns a function that gives the sorted names of one project. */
function byProject(
  names: readonly (readonly [name: string, project: string])[],
): (project: string) => string[] {
  const groups = Map.groupBy(names, ([, project]) => project);
  return (project) => (groups.get(project) ?? []).map(([name]) => name).sort();
}

function amountsView({ nanoCpus, memoryBytes, replicas }: Quota): AmountsView {
  return {
    ...(nanoCpus !== undefined && { NanoCPUs: nanoCpus }),
    ...(memoryBytes !== undefined && { MemoryBytes: memoryBytes }),
    ...(replicas !== undefined && { Replicas: replicas }),
  };
}

const WARNINGS_MAX = 20;

/** Returns what an administrator should know after a change: risks, and the services that the project's deployers cannot change. */
export function projectWarnings(view: StoreView, project: string): string[] {
  const specs = view.services
    .byPrefix('')
    .filter((service) => projectOf(view, 'service', service) === project)
    .map(({ spec }) => spec);
  const ofServices = specs.flatMap((spec) => {
    try {
      const violations = whyReadOnly({ view, project, caller: ADMINISTRATOR }, spec);
      refuseViolations(project, `service ${spec.name} is read-only for deployers`, violations);
      return [];
    } catch (error) {
      return messageOf(error);
    }
  });
  return [
    ...projectPolicyWarnings(view, project),
    ...quotaWarnings(view, project, specs),
    ...ofServices.slice(0, WARNINGS_MAX),
  ];
}
