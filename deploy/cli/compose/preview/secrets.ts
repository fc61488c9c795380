import type { StackJson } from '#proto/api/stacks.ts';
import { envEntriesOf } from '#proto/base/env-file.ts';
import { isJsonObject } from '#proto/base/json.ts';
import type { Findings } from '#proto/text/deployment-problems.ts';
import { SHARED_SECRETS_KEY } from '#proto/types/previews.ts';
import type { ComposeFiles } from '../compose-files.ts';
import type { ComposeModel, Named } from '../model.ts';
import { objectNameOf, type Project, servicesOf } from '../project.ts';
import { modelsIn, textOf } from '../project-files.ts';
import { type Decrypted, envFilePathsOf } from '../sops/decrypted.ts';
import { routesOfService } from './hosts.ts';

/** Returns what the files say about the secrets of a preview. The managers decide with that, but never see those of builds. */
export async function previewSecretsOf(
  project: Project,
  files: ComposeFiles,
  decrypted: Decrypted,
  findings: Findings,
): Promise<Pick<StackJson, 'SharedSecrets' | 'OwnSecrets'>> {
  const shared = sharedSecretsOf(project, findings);
  const overrides = files.previewFile === undefined ? [] : modelsIn(files.previewFile, []);
  const own = overrides.flatMap(({ secrets }) => namesIn(secrets));
  for (const [name, { secrets = [], build, environment }] of servicesOf(project.model)) {
    const variables = (await Promise.all(overrides.map((each) => variablesOf(each, name, files)))).flat();
    const args = overrides.flatMap((each) => namesIn(valueAt(each, 'services', name, 'build', 'args')));
    const { refuse } = findings.reportFor(name);
    for (const text of inheritedLogins(project.model, environment, [...variables, ...shared]))
      refuse('environment', text);
    for (const text of inheritedLogins(project.model, build?.args, [...args, ...shared]))
      refuse('build.args', text);
    for (const { source, 'x-shoal-environment': variable } of secrets)
      if (decrypted.variables.has(source) && variables.includes(String(variable))) own.push(source);
    for (const { source } of build?.secrets ?? [])
      if (!own.includes(source) && !shared.includes(source))
        refuse(
          'build.secrets',
          `${source} may have the value that it has in production: ${remedyFor(source)}`,
        );
  }
  return { SharedSecrets: shared, OwnSecrets: own.map((key) => objectNameOf(project, key)) };
}

function remedyFor(name: string): string {
  return `give it another value in compose.preview.yaml, or share it by writing "${SHARED_SECRETS_KEY}: [${name}]" at the top level of a Compose file`;
}

/** Captures the hosts of `SCHEME://USER:PASSWORD@HOST:PORT,HOST:PORT`. */
const URL_WITH_PASSWORD = /:\/\/[^\s/:]*:[^\s/]+@([\w.,:[\]-]+)/g;
/** Loopback addresses, and names without a domain, which the preview's own networks resolve. */
const INNER_HOST = /^(127(\.\d+){3}|\[::1\]|[\w-]*)$/;

/**
 * Returns a refusal for each variable that is not `decided`, and has a URL with a password for a server outside the preview.
 * Such a URL is a secret, and with it the branch's migrations would change the database of production.
 */
function inheritedLogins(
  model: ComposeModel,
  variables: Named<string | null> | undefined,
  decided: readonly string[],
): string[] {
  const ownNames = servicesOf(model).flatMap(([name, service]) => [
    name,
    `tasks.${name}`,
    ...routesOfService(service).flatMap(({ hosts }) => hosts),
    ...Object.values(service.networks ?? {}).flatMap((network) => network?.aliases ?? []),
  ]);
  return Object.entries(variables ?? {}).flatMap(([name, value]) => {
    const host = [...(value ?? '').matchAll(URL_WITH_PASSWORD)]
      .flatMap(([, hosts = '']) => hosts.split(','))
      .map((each) => each.replace(/:\d*$/, ''))
      .find((each) => !INNER_HOST.test(each) && !ownNames.includes(each));
    if (host === undefined || decided.includes(name)) return [];
    return `${name} has a password for ${host}, which is outside the preview and may belong to production: ${remedyFor(name)}`;
  });
}

function valueAt(json: unknown, ...path: readonly string[]): unknown {
  return path.reduce((parent, key) => (isJsonObject(parent) ? parent[key] : undefined), json);
}

function sharedSecretsOf({ model }: Project, findings: Findings): string[] {
  const list = model[SHARED_SECRETS_KEY] ?? [];
  if (Array.isArray(list) && list.every((each) => typeof each === 'string')) return list;
  findings
    .reportFor()
    .refuse(SHARED_SECRETS_KEY, 'expected a list of names of secrets, such as [sentry_dsn]');
  return [];
}

/** Returns the names of the environment variables that one Compose file sets for a service. */
async function variablesOf(
  written: Readonly<Record<string, unknown>>,
  name: string,
  files: ComposeFiles,
): Promise<string[]> {
  const envFiles = await envFilePathsOf(written, name, files);
  return [
    ...namesIn(valueAt(written, 'services', name, 'environment')),
    ...envFiles.flatMap(({ path }) => envEntriesOf(textOf(path)).map((entry) => entry.name)),
  ];
}

/** Returns the keys of a mapping, or the names in a list of `NAME=VALUE`. */
function namesIn(value: unknown): string[] {
  if (Array.isArray(value)) return value.map((item) => String(item).replace(/=.*/s, ''));
  return isJsonObject(value) ? Object.keys(value) : [];
}
