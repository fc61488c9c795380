import { existsSync, readFileSync, statSync } from 'node:fs';
import { isAbsolute } from 'node:path';
import type { StackProblem } from '#proto/api/stacks.ts';
import { tryParseReference } from '#proto/image/reference.ts';
import type { StackBuild } from '../../compose/builds.ts';
import type { ComposeBuild } from '../../compose/model.ts';
import { type BuildOrder, buildOrder, buildsInCycles, servicesNamedBy } from './build-order.ts';
import { localDockerfile } from './buildx-arguments.ts';
import { recipesOf } from './recipe.ts';

interface BuildPlan {
  readonly order: BuildOrder;
  /** With problems, nothing may be built. */
  readonly problems: readonly StackProblem[];
}

/** Orders the builds of a stack, and finds what would fail them before any of them starts. */
export function planBuilds(builds: readonly StackBuild[], rebuild: readonly string[] = []): BuildPlan {
  const order = buildOrder(recipesOf(builds), dockerfileText);
  const cyclic = buildsInCycles(order).flatMap(({ services }) => services.map(({ service }) => service));
  const Message = `the builds of ${cyclic.join(', ')} need each other's images: one of them must do without`;
  const problems = [
    ...builds.flatMap((build) =>
      [...missingFiles(build), ...badNames(build, builds), ...unsupported(build.build)].map((problem) => ({
        Service: build.service,
        ...problem,
      })),
    ),
    ...cyclic.map((Service) => ({ Service, Key: 'build', Message })),
    ...unknownToRebuild(rebuild, builds),
  ];
  return { order, problems };
}

function unknownToRebuild(names: readonly string[], builds: readonly StackBuild[]): StackProblem[] {
  const known = builds.map(({ service }) => service);
  const expected = known.length === 0 ? 'no service has one' : `expected one of ${known.join(', ')}`;
  return names
    .filter((name) => !known.includes(name))
    .map((name) => ({ Key: '--rebuild', Message: `${name} is no service with "build": ${expected}` }));
}

function dockerfileText(build: ComposeBuild): string {
  const path = localDockerfile(build);
  return path !== undefined && isFile(path) ? readFileSync(path, 'utf8') : (build.dockerfile_inline ?? '');
}

function isFile(path: string): boolean {
  return existsSync(path) && statSync(path).isFile();
}

function missingFiles({ build }: StackBuild): StackProblem[] {
  const isMissing = (path: string): boolean => isAbsolute(path) && !existsSync(path);
  const missing = (key: string, paths: readonly string[]): StackProblem[] =>
    paths.filter(isMissing).map((path) => ({ Key: `build.${key}`, Message: `${path} does not exist` }));
  const context = missing('context', [build.context ?? '']);
  return [
    ...(context.length > 0 ? context : missing('dockerfile', [localDockerfile(build) ?? ''])),
    ...missing('additional_contexts', Object.values(build.additional_contexts ?? {})),
  ];
}

function unsupported({
  isolation = 'default',
  provenance = false,
  sbom = false,
}: ComposeBuild): StackProblem[] {
  const attestations = Object.entries({ provenance, sbom }).filter(([, value]) => String(value) !== 'false');
  return [
    ...(isolation === 'default'
      ? []
      : [{ Key: 'build.isolation', Message: `${isolation} exists only on Windows: remove the key` }]),
    ...attestations.map(([key]) => ({
      Key: `build.${key}`,
      Message: 'Shoal writes no attestations: remove the key, or build elsewhere and deploy that image',
    })),
  ];
}

function badNames({ image, build }: StackBuild, all: readonly StackBuild[]): StackProblem[] {
  const badTags = (key: string, names: readonly string[]): StackProblem[] =>
    names
      .filter((name) => name.includes('@') || tryParseReference(name) === undefined)
      .map((name) => ({
        Key: key,
        Message: `a built image cannot be named ${name}: expected NAME[:TAG] in lower case, without a digest`,
      }));
  const unknown = servicesNamedBy(build).filter((name) => !all.some(({ service }) => service === name));
  return [
    ...badTags('image', [image]),
    ...badTags('build.tags', build.tags ?? []),
    ...unknown.map((name) => ({
      Key: 'build.additional_contexts',
      Message: `service ${name} has no "build", or its profile is not active`,
    })),
  ];
}
