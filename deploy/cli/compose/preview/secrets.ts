import type { StackJson } from '#proto/api/stacks.ts';
import { envEntriesOf } from '#proto/base/env-file.ts';
import { isJsonObject } from '#proto/base/json.ts';
import type { Findings } from '#proto/text/deployment-problems.ts';
import { SHARED_SECRETS_KEY } from '#proto/types/previews.ts';
import type { ComposeFiles } from '../compose-files.ts';
import { objectNameOf, type Project, servicesOf } from '../project.ts';
import { modelsIn, textOf } from '../project-files.ts';
import { type Decrypted, envFilePathsOf } from '../sops/decrypted.ts';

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
  for (const [name, { secrets = [], build }] of servicesOf(project.model)) {
    const variables = (await Promise.all(overrides.map((each) => variablesOf(each, name, files)))).flat();
    for (const { source, 'x-shoal-environment': variable } of secrets)
      if (decrypted.variables.has(source) && variables.includes(String(variable))) own.push(source);
    for (const { source } of build?.secrets ?? [])
      if (!own.includes(source) && !shared.includes(source))
        findings
          .reportFor(name)
          .refuse(
            'build.secrets',
            `${source} may have the value that it has in production: give it another value in compose.preview.yaml, or share it by writing "${SHARED_SECRETS_KEY}: [${source}]" at the top level of a Compose file`,
          );
  }
  return { SharedSecrets: shared, OwnSecrets: own.map((key) => objectNameOf(project, key)) };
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
  const service = isJsonObject(written['services']) ? written['services'][name] : undefined;
  const envFiles = await envFilePathsOf(written, name, files);
  return [
    ...namesIn(isJsonObject(service) ? service['environment'] : undefined),
    ...envFiles.flatMap(({ path }) => envEntriesOf(textOf(path)).map((entry) => entry.name)),
  ];
}

/** Returns the keys of a mapping, or the names in a list of `NAME=VALUE`. */
function namesIn(value: unknown): string[] {
  if (Array.isArray(value)) return value.map((item) => String(item).replace(/=.*/s, ''));
  return isJsonObject(value) ? Object.keys(value) : [];
}
