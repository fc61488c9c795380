import type { Problem } from '#manager/api/deployments/json.ts';
import { invalid } from '#proto/base/errors.ts';
import { findValues, refuseAt } from './check-keys.ts';
import { ComposeFiles, type LoadOpts } from './compose-files.ts';
import { readMessages } from './compose-messages.ts';
import { seccompFileOf } from './container.ts';
import { readLocalPath } from './local-paths.ts';
import type { ComposeData, ComposeModel } from './model.ts';
import { parseModel } from './parse-output.ts';
import { Findings, type Project, servicesOf } from './project.ts';
import { type Translation, translate } from './translate.ts';
import { refuseUnsetVariables, variablesWithNestedDefaults } from './unset-variables.ts';

export interface LoadedStack extends Translation {
  readonly name: string;
  /** The project's folder. */
  readonly directory: string;
}

/** Reads Compose files through Docker Compose and translates them. Throws if Compose is missing or cannot read them. */
export async function loadStack(opts: LoadOpts): Promise<LoadedStack> {
  const files = await ComposeFiles.open(opts);
  const { succeeded, stdout, stderr } = await files.config();
  const { unsetVariables, warnings, error } = readMessages(stderr);
  const model = succeeded ? parseModel(stdout) : undefined;
  const findings = new Findings();
  if (unsetVariables.length > 0) {
    const written = await files.uninterpolated();
    const values = await files.variables(variablesWithNestedDefaults(written));
    refuseUnsetVariables(unsetVariables, { written, model, values }, findings);
  }
  if (model === undefined) throw unreadable(explained(error, files), findings.problems);
  const notText = findValues(model, (value) => value instanceof Uint8Array);
  for (const path of notText)
    refuseAt(findings, path, 'is not UTF-8 text: save the file that sets it as UTF-8');
  if (notText.length > 0) throw unreadable('a value has another encoding', findings.problems);
  const project = await projectOf(files, await files.withRouteFiles(model), opts.name ?? model.name);
  const translation = translate(project);
  return {
    ...translation,
    name: project.stack,
    directory: project.directory,
    problems: [...findings.problems, ...translation.problems],
    warnings: [...warnings.map((Message) => ({ Message })), ...translation.warnings],
  };
}

function unreadable(reason: string, problems: readonly Problem[]): Error {
  const lines = problems.map(({ Service, Key, Message }) =>
    [Service, Key, Message].filter(Boolean).join(': '),
  );
  return invalid([`Docker Compose cannot read the files: ${reason}`, ...lines].join('\n'));
}

function explained(error: string, { version, directory }: ComposeFiles): string {
  if (error.includes('no configuration file provided'))
    return `there is no compose.yaml in ${directory} or above it: name a file with -f`;
  if (/invalid project name ".*\.ya?ml"/.test(error))
    return 'the argument is the name of the stack: name a file with -f';
  const isUnknownKey = /additional propert.* not allowed/i.test(error);
  return isUnknownKey
    ? `${error}. If the key is spelled correctly, it needs a newer Compose than ${version}`
    : error;
}

/** Reads what the model refers to on this machine. */
async function projectOf(files: ComposeFiles, model: ComposeModel, stack: string): Promise<Project> {
  const { directory } = files;
  const data: ComposeData[] = [...Object.values(model.secrets ?? {}), ...Object.values(model.configs ?? {})];
  const [relativeBinds, variables] = await Promise.all([
    files.relativeBinds(model),
    files.variables(data.flatMap(({ environment }) => environment ?? [])),
  ]);
  const ofServices = servicesOf(model).flatMap(([name, { volumes = [], security_opt = [] }]) => [
    ...volumes.filter(({ target = '' }) => relativeBinds.get(name)?.has(target)).map(({ source }) => source),
    ...security_opt.map((option) => seccompFileOf(directory, option)),
  ]);
  const wanted = new Set(
    [...data.map(({ file }) => file), ...ofServices].filter((path) => path !== undefined),
  );
  const paths = new Map([...wanted].map((path) => [path, readLocalPath(path)]));
  // Compose 2 prints `create_host_path` if it is true, later releases if it is false.
  const createsHostPaths = !files.version.startsWith('2.');
  return { stack, model, directory, relativeBinds, paths, variables, createsHostPaths };
}
