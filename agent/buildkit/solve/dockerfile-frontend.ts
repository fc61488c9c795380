import { codeOf, invalid } from '#proto/base/errors.ts';
import type { LintResult } from '#proto/dockerfile/lint/lint.ts';
import { DockerfileError } from '#proto/dockerfile/parser.ts';
import type { BuildMessages } from '#proto/rpc/h2/buildkit-codec.ts';
import { GrpcError } from '#proto/rpc/h2/status.ts';
import { StepFailed } from '../../core/build/output.ts';
import { StepResults } from '../../core/build/step-results.ts';
import type { BuildkitModules } from '../api/modules.ts';
import type { BuildRecord } from '../builds/build-record.ts';
import type { VertexReport } from '../builds/build-report.ts';
import { type CacheOption, cacheImportsIn, cachesOf } from '../caches/cache-options.ts';
import { importCaches } from '../caches/import-caches.ts';
import type { ContextTrees } from '../files/context-trees.ts';
import { fetchAuths } from '../session/credentials.ts';
import type { Sessions } from '../session/sessions.ts';
import { fetchDefinition } from './dockerfile-source.ts';
import { privilegesOf } from './entitlements.ts';
import { checkFrontend, checkSyntaxLine, type FrontendOptions } from './frontend.ts';
import { checkDockerfile, showWarnings } from './lint-warnings.ts';
import { buildOptionsOf, withPrefix } from './options.ts';
import { checkBuild, projectOfBuild } from './project-rules.ts';
import { answerSubrequest } from './questions.ts';
import { fetchRemoteContext } from './remote-context.ts';
import type { BuildResult, BuildResultsById } from './results.ts';
import { SessionSources } from './session-sources.ts';
import { SolveFailure, solvePlatforms, wantedPlatforms } from './solve-platforms.ts';
import { type SourceFile, sourceError } from './source-errors.ts';
import { targetStages } from './target-stages.ts';
import { exportersOf } from './unsupported-requests.ts';

const NO_RESULT: BuildResult = {
  id: '',
  image: undefined,
  variants: [],
  steps: { images: new Map(), [Symbol.dispose]: () => undefined },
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

/** Builds the client's Dockerfile. The steps run at once, whereas BuildKit defers them; clients see no difference. */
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
  const steps = new StepResults(modules.cache);
  try {
    const plan = { text: file.text, options: { ...plain, auths }, sources, signal, results: steps };
    const solved = await solvePlatforms(build, { ...plan, ...(imported && { imported }) }, modules);
    signal.throwIfAborted();
    return results.add(build.ref, solved, steps);
  } catch (error) {
    steps[Symbol.dispose]();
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

/** Adds the line, the step and the exit code to the failure of a build. */
function describe(
  error: unknown,
  file: SourceFile,
  { failure, failed }: Pick<Partial<VertexReport>, 'failure' | 'failed'>,
): GrpcError {
  if (error instanceof GrpcError || codeOf(error) === 'CANCELLED') return sourceError(error, file, {});
  const { cause } = error as Error;
  const { line, endLine } = cause instanceof DockerfileError ? cause : (failed ?? {});
  const exitCode = error instanceof StepFailed ? error.exitCode : undefined;
  return sourceError(error, file, { line, endLine, vertex: failure?.digest, exitCode });
}
