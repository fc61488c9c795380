import { codeOf, invalid, ShoalError } from '#proto/base/errors.ts';
import { readDockerfile } from '#proto/dockerfile/instruction-parser.ts';
import type { LintResult } from '#proto/dockerfile/lint/lint.ts';
import { lint } from '#proto/dockerfile/lint/lint.ts';
import { RULES, ruleUrl } from '#proto/dockerfile/lint/rules.ts';
import { neededStages } from '#proto/dockerfile/needed.ts';
import { DockerfileError } from '#proto/dockerfile/parser.ts';
import type { BuildMessages } from '#proto/rpc/h2/buildkit-codec.ts';
import { GrpcError } from '#proto/rpc/h2/status.ts';
import type { BuildOptions } from '../../core/build/build.ts';
import { InstructionResults } from '../../core/build/instruction-results.ts';
import { InstructionFailed } from '../../core/build/output.ts';
import { selectTarget, targetPlatform } from '../../core/build/target.ts';
import type { ImageStore } from '../../core/image/image-store.ts';
import { findName } from '../../core/image/lookup.ts';
import type { RunConfig } from '../../core/image/run-config.ts';
import type { BuildRecord } from '../builds/build-record.ts';
import type { VertexReport } from '../builds/build-report.ts';
import { type CacheOption, cacheImportsIn, cachesOf } from '../caches/cache-options.ts';
import { importCaches } from '../caches/import-caches.ts';
import type { ContextTrees } from '../files/context-trees.ts';
import type { BuildkitModules } from '../modules.ts';
import { wantedPlatforms } from '../platforms.ts';
import { fetchAuths } from '../session/credentials.ts';
import type { Sessions } from '../session/sessions.ts';
import { fetchDefinition } from './dockerfile-source.ts';
import { checkFrontend, checkSyntaxLine, type FrontendOptions } from './frontend.ts';
import { contextNamed } from './named-contexts.ts';
import { buildOptionsOf, withPrefix } from './options.ts';
import { checkBuild, projectOfBuild } from './project-rules.ts';
import { answerSubrequest } from './questions.ts';
import { fetchRemoteContext } from './remote-context.ts';
import type { BuildResult, BuildResultsById } from './results.ts';
import { SessionSources } from './session-sources.ts';
import { SolveFailure, solvePlatforms } from './solve-platforms.ts';
import { type SourceFile, sourceError } from './source-errors.ts';
import { exportersOf } from './unsupported-requests.ts';

const NO_RESULT: BuildResult = {
  id: '',
  image: undefined,
  variants: [],
  instructions: { images: new Map(), [Symbol.dispose]: () => undefined },
};

export interface FrontendRequest {
  readonly frontend: string;
  readonly options: FrontendOptions;
  readonly inputs: Readonly<Record<string, BuildMessages['Definition']>>;
  readonly cacheImports: readonly CacheOption[];
}

export interface FrontendModules extends BuildkitModules {
  readonly sessions: Sessions;
  readonly results: BuildResultsById;
  readonly trees: Pick<ContextTrees, 'take'>;
}

/** Builds the client's Dockerfile. The instructions run at once, whereas BuildKit defers them; clients see no difference. */
export async function solveDockerfile(
  build: BuildRecord,
  { frontend, options, inputs, cacheImports }: FrontendRequest,
  modules: FrontendModules,
): Promise<BuildResult> {
  build.options = options;
  checkFrontend(frontend, options);
  const { sessions, trees, results, images } = modules;
  const { signal } = build;
  const request = await build.request.promise;
  const { imports } = cachesOf(request, [...cacheImports, ...cacheImportsIn(options)]);
  const project = checkedProject(request, { options, inputs, cacheImports: imports }, modules);
  const privileges = privilegesOf(request.entitlements, modules.entitlements);
  const session = await sessions.find(request.session, signal);
  const client = { build, session, trees };
  using remote = await fetchRemoteContext(client, { options, inputs }, modules);
  const { file, vertex, exclude } = await fetchDefinition(client, options, remote?.path);
  checkSyntaxLine(file, options);
  const plain = {
    ...buildOptionsOf(options, build.auths),
    ...privileges,
    ...(project !== undefined && { project }),
  };
  const stages = (): number[] => targetStages(file.text, plain, options);
  // `docker build --check` without a target checks all stages.
  const checksAll = Boolean(options['requestid']) && plain.target === undefined;
  // The checks must not tell a project about the node's images.
  const store = project === undefined ? images.store : undefined;
  const check = (): LintResult => checkDockerfile(file, options, checksAll ? undefined : stages(), store);
  try {
    const question = options['requestid'];
    if (question)
      return { ...NO_RESULT, answer: answerSubrequest(question, file, plain, { stages, lint: check }) };
    showWarnings(build, file, vertex, check());
  } catch (error) {
    throw describe(error, file, {});
  }
  if (request.internal) throw invalid('an internal build cannot run the steps: no record would show them');
  const contexts = Object.values(withPrefix(options, 'context:'));
  const asked = await fetchAuths(session, file.text, plain, { contexts, store: images.store, signal });
  const auths = { ...plain.auths, ...asked };
  using sources = new SessionSources(client, modules, { options, inputs, exclude, remote: remote?.files });
  const imported = await importCaches(
    { build, session, platforms: wantedPlatforms(plain.platform), project },
    imports,
    images,
  );
  const instructions = new InstructionResults(modules.cache);
  try {
    const plan = { text: file.text, options: { ...plain, auths }, sources, signal, results: instructions };
    const solved = await solvePlatforms(build, { ...plan, ...(imported && { imported }) }, modules);
    signal.throwIfAborted();
    return results.add(build.ref, solved, instructions);
  } catch (error) {
    instructions[Symbol.dispose]();
    signal.throwIfAborted();
    if (!(error instanceof SolveFailure)) throw describe(error, file, {});
    throw describe(error.cause, file, error.report);
  }
}

/** Returns the project to which a build is limited, after checking its options; undefined for an administrator's build. */
function checkedProject(
  request: BuildMessages['SolveRequest'],
  { options, inputs, cacheImports: caches }: Omit<FrontendRequest, 'frontend'>,
  { deployer }: FrontendModules,
): string | undefined {
  if (deployer === undefined) return undefined;
  const [{ entitlements }, outputs] = [request, exportersOf(request)];
  checkBuild(deployer, { entitlements, outputs, caches, options, inputs: Object.keys(inputs) });
  return projectOfBuild(deployer, outputs);
}

/** Adds the line, the instruction and the exit code to the failure of a build. */
function describe(
  error: unknown,
  file: SourceFile,
  { failure, failed }: Pick<Partial<VertexReport>, 'failure' | 'failed'>,
): GrpcError {
  if (error instanceof GrpcError || codeOf(error) === 'CANCELLED') return sourceError(error, file, {});
  const { cause } = error as Error;
  const { line, endLine } = cause instanceof DockerfileError ? cause : (failed ?? {});
  const exitCode = error instanceof InstructionFailed ? error.exitCode : undefined;
  return sourceError(error, file, { line, endLine, vertex: failure?.digest, exitCode });
}

/** Privileges that clients may ask for without a setting of the daemon, as in dockerd. */
const DEFAULT_ENTITLEMENTS: readonly string[] = ['network.host'];

/** Returns the privileges of a build's instructions. FORBIDDEN if the daemon does not grant one that the client wants. */
function privilegesOf(
  wanted: readonly string[],
  granted: readonly string[] = DEFAULT_ENTITLEMENTS,
): Pick<BuildOptions, 'allowInsecure' | 'allowHostNetwork'> {
  const refused = wanted.find((one) => !granted.includes(one));
  if (refused !== undefined)
    throw new ShoalError(
      'FORBIDDEN',
      `granting entitlement ${refused} is not allowed by build daemon configuration: set builder.entitlements in daemon.json`,
    );
  return {
    allowInsecure: wanted.includes('security.insecure'),
    allowHostNetwork: wanted.includes('network.host'),
  };
}

/** Returns the indexes of the stages that a client's target needs. INVALID_ARGUMENT if the Dockerfile is invalid. Pure. */
function targetStages(text: string, options: BuildOptions, given: FrontendOptions): number[] {
  const { dockerfile, args } = selectTarget(readDockerfile(text), {
    ...options,
    style: 'buildkit',
    platform: targetPlatform(options),
    hasContext: (name, platform) => contextNamed(name, platform, given) !== undefined,
  });
  return neededStages(dockerfile, args.meta());
}

/** The build argument that replaces the line `# check=…` of a Dockerfile. */
const CHECK_ARG = 'build-arg:BUILDKIT_DOCKERFILE_CHECK';

/**
 * Applies the build checks. They know the ENV variables and triggers of a base image only if `store` has the image.
 * `needed` are the stages of the build; undefined to check all.
 */
function checkDockerfile(
  { text }: SourceFile,
  options: FrontendOptions,
  needed: readonly number[] | undefined,
  store: Pick<ImageStore, 'table'> | undefined,
): LintResult {
  const platform = targetPlatform(buildOptionsOf(options, {}));
  const hasContext = (name: string): boolean => contextNamed(name, platform, options) !== undefined;
  const configOf = (name: string): RunConfig | undefined =>
    knownConfig(contextNamed(name, platform, options) ?? IMAGE_SCHEME + name, store);
  const envOf = (name: string): string[] | undefined => {
    const config = configOf(name);
    return config && (config.Env ?? []).map((item) => item.replace(/=.*$/s, ''));
  };
  const triggersOf = (name: string): readonly string[] => configOf(name)?.OnBuild ?? [];
  return lint(text, { envOf, triggersOf, hasContext, needed, check: options[CHECK_ARG] });
}

const IMAGE_SCHEME = 'docker-image://';

/** Returns the configuration of the build context at an address, if it is known without a download. A directory has none. */
function knownConfig(address: string, store: Pick<ImageStore, 'table'> | undefined): RunConfig | undefined {
  if (address.startsWith('local:')) return {};
  if (!address.startsWith(IMAGE_SCHEME)) return undefined;
  const found = store && findName(store.table, address.slice(IMAGE_SCHEME.length));
  const image = found && store.table.get(found.image);
  return image && (image.config.config ?? {});
}

/** Shows the warnings to the client of a build. INVALID_ARGUMENT if the Dockerfile has `# check=error=true`. */
function showWarnings(
  build: BuildRecord,
  { name, text }: SourceFile,
  vertex: string,
  { warnings, isStrict }: LintResult,
): void {
  const info = { filename: name, data: Buffer.from(text), language: 'Dockerfile' };
  build.log.add({
    warnings: warnings.map(({ rule, message, start, end }) => ({
      ...{ vertex, level: 1, info, url: ruleUrl(rule) },
      short: Buffer.from(`${rule}: ${message} (line ${start})`),
      detail: [Buffer.from(RULES[rule])],
      ranges: [{ start: { line: start }, end: { line: end } }],
    })),
  });
  const [first] = warnings;
  if (!isStrict || !first) return;
  const rules = [...new Set(warnings.map(({ rule }) => rule))].join(', ');
  throw invalid(`lint violation found for rules: ${rules}`, {
    cause: new DockerfileError(first.message, first.start),
  });
}
