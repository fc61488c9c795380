import type { NamedJson, StackJson, StackProblem } from '#proto/api/stacks.ts';
import { adviseRoutes } from '../route/traefik-advice.ts';
import { buildsOf, type StackBuild } from './builds.ts';
import { checkKeys } from './check-keys.ts';
import { externalVolumesOf } from './mounts.ts';
import { networksOf } from './networks.ts';
import { Findings, type Project, servicesOf } from './project.ts';
import { dataObjectsOf } from './secrets-and-configs.ts';
import { serviceOf } from './service.ts';

export interface Translation {
  /** With problems, it lacks what was refused: it may then be checked, but not deployed. */
  readonly stack: StackJson;
  readonly builds: readonly StackBuild[];
  readonly problems: readonly StackProblem[];
  readonly warnings: readonly StackProblem[];
}

/** Translates a Compose project to the objects of a stack. */
export function translate(project: Project): Translation {
  const findings = new Findings();
  const report = findings.reportFor();
  checkKeys(project.model, findings);
  const contexts = servicesOf(project.model).map(([name, service]) => ({
    project,
    name,
    service,
    warnOfStack: report.warn,
    ...findings.reportFor(name),
  }));
  if (contexts.length === 0)
    report.refuse('services', 'expected at least one service: add one, or choose a profile with --profile');
  const services = contexts.map(serviceOf);
  const stack = {
    Services: services.map(({ spec }) => spec),
    Networks: distinct(networksOf(project, report)),
    Secrets: dataObjectsOf(project, 'secrets', report),
    Configs: [
      ...dataObjectsOf(project, 'configs', report),
      ...distinct(services.flatMap(({ configs }) => configs)),
    ],
    ExternalVolumes: externalVolumesOf(project),
  };
  adviseRoutes(contexts, stack);
  const builds = contexts.flatMap(buildsOf);
  // JSON has no undefined values.
  return {
    stack: JSON.parse(JSON.stringify(stack)) as StackJson,
    builds,
    problems: findings.problems,
    warnings: findings.warnings,
  };
}

function distinct(objects: readonly NamedJson[]): NamedJson[] {
  return [...new Map(objects.map((object) => [object.Name, object])).values()];
}
