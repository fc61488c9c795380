import { statSync } from 'node:fs';
import { basename } from 'node:path';
import type { NamedJson, StackJson, StackProblem, UnsetVariableJson } from '#proto/api/stacks.ts';
import { invalid } from '#proto/base/errors.ts';
import { asWarning, Findings, type StackWarning } from '#proto/text/deployment-problems.ts';
import type { StackBuild } from './builds.ts';
import { buildsOf } from './builds.ts';
import { checkKeys, findValues, refuseAt } from './check-keys.ts';
import { Checkout } from './checkout/checkout.ts';
import { ComposeFiles } from './compose-files.ts';
import { readMessages } from './compose-messages.ts';
import { seccompFileOf } from './container.ts';
import { startsOf } from './deploy.ts';
import { UMASK_NOTE } from './file-origins.ts';
import { projectPathOf, spellingsOf } from './folders/binds.ts';
import { findPlaces } from './folders/find-places.ts';
import { NEW_STACK, type StackState, type Upload } from './folders/places.ts';
import { withJobsAsServices } from './jobs.ts';
import { dataOnDiskOf, readLocalPath } from './local-paths.ts';
import { type ComposeData, type ComposeModel, entryOf } from './model.ts';
import { externalVolumesOf } from './mounts.ts';
import { networksOf } from './networks.ts';
import { parseModel } from './parse-output.ts';
import { checkTrackedFiles, withTrackedVariables } from './preview/files.ts';
import { previewVariablesOf } from './preview/hosts.ts';
import { withPreviewObjects, withPreviewServices } from './preview/model.ts';
import { previewSecretsOf } from './preview/secrets.ts';
import { trackedFilter } from './preview/tracked.ts';
import { type Project, serviceNameOf, servicesOf } from './project.ts';
import {
  directoryOf,
  type LoadOpts,
  projectNameOf,
  validNameOf,
  withAbsolutePaths,
} from './project-files.ts';
import { pullPoliciesOf } from './pull-policy.ts';
import { dataObjectsOf } from './secrets-and-configs.ts';
import { serviceOf } from './service.ts';
import { Decrypted, unreadableEnvFile } from './sops/decrypted.ts';
import { adviseRoutes } from './traefik-advice.ts';
import { checkUnsetVariables, readAssignments, variablesWithNestedDefaults } from './variables/unset.ts';

export interface LoadedStack extends Translation {
  readonly name: string;
  /** The project's folder. */
  readonly directory: string;
  /** The folders that mounts name as images. */
  readonly uploads: readonly Upload[];
  /** The value of `x-shoal-cluster`, not yet checked. */
  readonly clusters: unknown;
  readonly running: StackState;
  readonly decrypted: Decrypted;
  /** By the `Data` of a secret or config: the same with the line ends of this checkout, if they differ. */
  readonly dataOnDisk: ReadonlyMap<string, string>;
}

type StateReader = (stack: string, withVolumes: boolean) => Promise<StackState>;

/** Reads Compose files through Docker Compose and translates them. Throws if Compose is missing or cannot read them. */
export async function loadStack(
  given: LoadOpts,
  stateOf: StateReader = async () => NEW_STACK,
): Promise<LoadedStack> {
  const decrypted = new Decrypted(given);
  const findings = new Findings();
  const isTracked = given.preview && trackedFilter(directoryOf(withAbsolutePaths(given)));
  const opts = await decrypted.withVariables({
    ...(isTracked ? withTrackedVariables(given, isTracked, findings.reportFor()) : given),
    env: { ...given.env, ...previewVariablesOf(given) },
  });
  const files = await ComposeFiles.open(opts);
  const { model, all, warnings, UnsetVariables } = await readModel(files, opts, decrypted, findings);
  const whole = await files.withRouteFiles(withPreviewServices(model, opts, findings));
  const plain = await decrypted.apply(withPreviewObjects(whole, opts, findings), files, findings);
  const { project, uploads } = await projectOf(files, plain, { ...opts, isTracked }, stateOf);
  const variables = new Map([...project.variables, ...decrypted.variables]);
  const translation = translate({ ...project, variables, decrypted: decrypted.files });
  if (isTracked) await checkTrackedFiles(project, files, isTracked, findings);
  const ofPreview = isTracked && (await previewSecretsOf(project, files, decrypted, findings));
  if (all.includes(project.stack)) await checkNamedLikeService(project, opts, stateOf);
  await checkSpelling(project, opts, stateOf);
  if (uploads.some(opensPrivateFile)) findings.reportFor().warn('volumes', UMASK_NOTE, 'note');
  const Inactive = all
    .filter((name) => entryOf(model.services, name) === undefined)
    .map((name) => serviceNameOf(project, name));
  return {
    ...translation,
    stack: {
      ...translation.stack,
      ...startsOf(project),
      ...ofPreview,
      Inactive,
      UnsetVariables,
      Directory: project.directory,
    },
    name: project.stack,
    directory: project.directory,
    uploads,
    clusters: model['x-shoal-cluster'],
    running: project.running,
    decrypted,
    dataOnDisk: dataOnDiskOf(project.paths.values()),
    problems: [...findings.problems, ...translation.problems].map(decrypted.hideInProblem),
    warnings: [...warnings.map(asWarning), ...findings.warnings, ...translation.warnings].map(
      decrypted.hideInProblem,
    ),
  };
}

interface ReadModel {
  readonly model: ComposeModel;
  /** The names of the services of all profiles. */
  readonly all: readonly string[];
  readonly warnings: readonly string[];
  readonly UnsetVariables: UnsetVariableJson[];
}

/** Runs Compose. Throws if it cannot read the files. */
async function readModel(
  files: ComposeFiles,
  opts: LoadOpts,
  decrypted: Decrypted,
  findings: Findings,
): Promise<ReadModel> {
  const [{ succeeded, stdout, stderr }, all] = await Promise.all([files.config(), files.allServices()]);
  const { unsetVariables, warnings, error } = readMessages(stderr);
  const model = succeeded ? withJobsAsServices(parseModel(stdout), findings) : undefined;
  const UnsetVariables = await checkVariables(unsetVariables, { files, opts, model }, findings);
  if (model === undefined)
    throw unreadable(
      decrypted.hide((await unreadableEnvFile(files)) ?? explained(error, files)),
      // A variable may be missing because a preview has skipped .env.
      [...findings.problems, ...(opts.preview ? findings.warnings : [])],
    );
  requireText(model, findings);
  return { model, all, warnings, UnsetVariables };
}

function requireText(model: ComposeModel, findings: Findings): void {
  const notText = findValues(model, (value) => value instanceof Uint8Array);
  for (const path of notText)
    refuseAt(findings, path, 'is not UTF-8 text: save the file that sets it as UTF-8');
  if (notText.length > 0) throw unreadable('a value has another encoding', findings.problems);
}

function opensPrivateFile({ entries }: Upload): boolean {
  return entries.some(({ stats, form }) => stats.isFile() && form.mode & ~stats.mode & 0o004);
}

/** `docker compose up web` means one service. Here it would start a second copy of a project that is deployed already. */
async function checkNamedLikeService(
  { stack, running }: Project,
  opts: LoadOpts,
  stateOf: StateReader,
): Promise<void> {
  if (opts.name === undefined || running.services.size > 0) return;
  const own = projectNameOf(opts);
  if (!own || (await stateOf(own, false)).services.size === 0) return;
  throw invalid(
    `${stack} is a service, but the argument names a stack: this would start a second copy of all services of ${own}. Run "shoal deploy" without it, which updates only what has changed, or "shoal deploy --only ${stack}". If you want that copy, set COMPOSE_PROJECT_NAME=${stack}`,
  );
}

/** Compose names the project in `café` `caf`, or `cafe` where the accent is a character of its own, as on a Mac. */
async function checkSpelling(
  { stack, running, directory }: Project,
  opts: LoadOpts,
  stateOf: StateReader,
): Promise<void> {
  const names = ['NFC', 'NFD'].map((form) => validNameOf(basename(directory).normalize(form)));
  const other = names.includes(stack) && names.find((name) => name !== stack);
  if (!other || opts.name !== undefined || running.services.size > 0) return;
  if ((await stateOf(other, false)).services.size === 0) return;
  throw invalid(
    `the directory ${basename(directory)} gives the name ${stack} here, but ${other} on other systems, and that stack exists: write "name: ${other}" in the Compose file. For a second stack, run "shoal deploy ${stack}"`,
  );
}

interface Loading {
  readonly files: ComposeFiles;
  readonly opts: Parameters<typeof loadStack>[0];
  readonly model: ComposeModel | undefined;
}

async function checkVariables(
  unset: readonly string[],
  { files, opts, model }: Loading,
  findings: Findings,
): Promise<UnsetVariableJson[]> {
  if (unset.length === 0) return [];
  const written = await files.uninterpolated();
  const values = await files.variables(variablesWithNestedDefaults(written));
  const assignments = written === undefined ? [] : readAssignments(opts, files.directory, written);
  const { name: stack = model?.name ?? '', isStrict = false } = opts;
  return checkUnsetVariables(unset, { written, model, values, assignments, stack, isStrict }, findings);
}

function unreadable(reason: string, problems: readonly StackProblem[]): Error {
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
async function projectOf(
  files: ComposeFiles,
  model: ComposeModel,
  opts: LoadOpts & Pick<Project, 'isTracked'>,
  stateOf: StateReader,
): Promise<{ project: Project; uploads: Upload[] }> {
  const [{ directory }, stack] = [files, opts.name ?? model.name];
  const data: ComposeData[] = [...Object.values(model.secrets ?? {}), ...Object.values(model.configs ?? {})];
  const mounts = servicesOf(model).flatMap(([service, { volumes = [], user }]) =>
    volumes.map((mount) => ({ service, mount, user })),
  );
  const [relativeBinds, variables, running] = await Promise.all([
    files.relativeBinds(model),
    files.variables(data.flatMap(({ environment }) => environment ?? [])),
    stateOf(
      stack,
      mounts.some(({ mount }) => mount.type === 'bind'),
    ),
  ]);
  const facts = {
    stack,
    directory,
    ownerUid: statSync(directory).uid,
    spellings: spellingsOf(directory, opts.env['PWD']),
    relativeBinds,
    running,
    isTracked: opts.isTracked,
  };
  const binds = mounts.flatMap((each) => {
    const path = projectPathOf(facts, each.service, each.mount);
    return path === undefined ? [] : [{ ...each, path }];
  });
  const profiles = servicesOf(model).flatMap(([, { security_opt = [] }]) =>
    security_opt.map((option) => seccompFileOf(directory, option)),
  );
  const wanted = new Set(
    [...data.map(({ file }) => file), ...profiles, ...binds.map(({ path }) => path)].filter(
      (path) => path !== undefined,
    ),
  );
  const checkout = new Checkout({ directory, named: [...wanted], filter: opts.isTracked });
  const paths = new Map([...wanted].map((path) => [path, readLocalPath(path, checkout)]));
  const { places, uploads } = await findPlaces({ ...facts, paths, checkout }, binds);
  // Compose 2 prints `create_host_path` if it is true, later releases if it is false.
  const createsHostPaths = !files.version.startsWith('2.');
  return { project: { ...facts, model, paths, places, variables, createsHostPaths }, uploads };
}

export interface Translation {
  /** With problems, it lacks what was refused: it may then be checked, but not deployed. */
  readonly stack: StackJson;
  readonly builds: readonly StackBuild[];
  readonly problems: readonly StackProblem[];
  readonly warnings: readonly StackWarning[];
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
  const StartsFirstIfRoom = services.filter((each) => each.startsFirstIfRoom).map(({ spec }) => spec.Name);
  const stack = {
    Services: services.map(({ spec }) => spec),
    Networks: distinct(networksOf(project, report)),
    Secrets: dataObjectsOf(project, 'secrets', report),
    Configs: [
      ...dataObjectsOf(project, 'configs', report),
      ...distinct(services.flatMap(({ configs }) => configs)),
    ],
    ExternalVolumes: externalVolumesOf(project),
    ...(StartsFirstIfRoom.length > 0 && { StartsFirstIfRoom }),
    PullPolicies: contexts.flatMap(pullPoliciesOf),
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
