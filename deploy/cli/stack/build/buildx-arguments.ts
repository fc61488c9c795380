import { isAbsolute, resolve } from 'node:path';
import type { BuildSecret } from '../../compose/builds.ts';
import type { ComposeBuild } from '../../compose/model.ts';
import { type Recipe, SERVICE_CONTEXT, tagsOf } from './recipe.ts';

/*
 * Each image is one `docker buildx build`, whose options cover every key in all versions of buildx. A file for
 * `buildx bake` loses `network`, `extra_hosts` and `entitlements` in older ones, without a warning.
 */

export interface BuildxCall {
  /** The arguments after `docker buildx build`. */
  readonly args: readonly string[];
  /** The values of secrets, which must not show in the list of processes. */
  readonly env: Readonly<Record<string, string>>;
  readonly input: string;
}

/** `imageOf` returns the image that was built for another service. */
export function buildxCall(recipe: Recipe, imageOf: (service: string) => string): BuildxCall {
  const { build, secrets, platform } = recipe;
  const contexts = Object.entries(build.additional_contexts ?? {}).map(([name, source]) =>
    source.startsWith(SERVICE_CONTEXT)
      ? `${name}=docker-image://${imageOf(source.slice(SERVICE_CONTEXT.length))}`
      : `${name}=${source}`,
  );
  const options = {
    ...sectionOptions(build),
    tag: tagsOf(recipe),
    'build-context': contexts,
    secret: secrets.map(secretOption),
    // Without one, buildx builds for the daemon's platform, whatever the client's is.
    platform: build.platforms ?? platform,
  };
  const args = Object.entries(options).flatMap(([name, values = []]) =>
    [values].flat().map((value) => `--${name}=${value}`),
  );
  const values = secrets.flatMap(({ value }, index) =>
    value === undefined ? [] : [[variableOf(index), value] as const],
  );
  return {
    args: [...args, '--', build.context ?? '.'],
    env: Object.fromEntries(values),
    input: build.dockerfile_inline ?? '',
  };
}

type Options = Readonly<Record<string, string | boolean | readonly string[] | undefined>>;

function sectionOptions(build: ComposeBuild): Options {
  return {
    file: build.dockerfile_inline === undefined ? (localDockerfile(build) ?? build.dockerfile) : '-',
    target: build.target,
    network: build.network,
    'build-arg': pairsOf(build.args),
    label: pairsOf(build.labels),
    ssh: build.ssh?.map((key) => key.replace(/^([^:=]+): /, '$1=')),
    'add-host': build.extra_hosts,
    'cache-from': build.cache_from,
    'cache-to': build.cache_to,
    allow: entitlementsOf(build),
    ulimit: Object.entries(build.ulimits ?? {}).map(([name, limit]) =>
      typeof limit === 'object' ? `${name}=${limit.soft ?? 0}:${limit.hard ?? 0}` : `${name}=${limit}`,
    ),
    'shm-size': build.shm_size,
    'no-cache': build.no_cache,
    'no-cache-filter': build.no_cache_filter,
    pull: build.pull,
  };
}

/** Returns the path of the Dockerfile; undefined if it is inline or in a remote context. */
export function localDockerfile({
  context = '.',
  dockerfile = 'Dockerfile',
  dockerfile_inline,
}: ComposeBuild): string | undefined {
  return dockerfile_inline === undefined && isAbsolute(context) ? resolve(context, dockerfile) : undefined;
}

function pairsOf(values: Readonly<Record<string, string | null>> = {}): string[] {
  return Object.entries(values).flatMap(([name, value]) => (value === null ? [] : `${name}=${value}`));
}

function entitlementsOf({ entitlements = [], privileged, network }: ComposeBuild): string[] {
  const implied = [
    ...(privileged ? ['security.insecure'] : []),
    ...(network === 'host' ? ['network.host'] : []),
  ];
  return [...new Set([...entitlements, ...implied])];
}

function secretOption({ id, file }: BuildSecret, index: number): string {
  const fields = [`id=${id}`, file === undefined ? `env=${variableOf(index)}` : `src=${file}`];
  // buildx reads the value as a line of CSV.
  return fields.map((field) => (/[",\n]/.test(field) ? `"${field.replaceAll('"', '""')}"` : field)).join(',');
}

function variableOf(index: number): string {
  return `SHOAL_BUILD_SECRET_${index}`;
}
