import type { Command } from 'commander';
import type { StackPlanView } from '#proto/api/stacks.ts';
import { invalid } from '#proto/base/errors.ts';
import { asNote, asWarning } from '#proto/text/deployment-problems.ts';
import { noticeFields } from '#proto/text/plans/notices.ts';
import { expiryLine } from '#proto/text/plans/stack-plan-lines.ts';
import { previewStackOf } from '#proto/types/previews.ts';
import { type LoadedStack, loadStack } from '../compose/load.ts';
import type { LoadOpts } from '../compose/project-files.ts';
import { addressFor, clientFor } from '../context.ts';
import { errorText } from '../error-text.ts';
import { printJson } from '../output.ts';
import { EXIT_DIFFERS } from '../plan/plan.ts';
import { openBoard } from './board.ts';
import { planBuilds } from './build/build-plan.ts';
import { type BuildSite, findBuildSite } from './build/build-site.ts';
import { BuildError } from './build/buildx.ts';
import { chooseBuilds, withPulledBases } from './build/pulls.ts';
import { runBuilds } from './build/run-builds.ts';
import { portableRecipe } from './build/sources.ts';
import { StackImages } from './build/stack-images.ts';
import { offer } from './deploy-offer.ts';
import { withChosenServices } from './deploy-only.ts';
import { imagePrefixOf, planOf, prefixOf, requestOf } from './deploy-request.ts';
import { type DeployOpts, type Run, type RunOutcome, refuse } from './deploy-run.ts';
import { chooseFolderImages } from './folders/folder-images.ts';
import { stackStateOf } from './folders/stack-state.ts';
import { catchInterrupt } from './interrupt.ts';
import { requireManager } from './manager-check.ts';
import { NoticePrinter } from './notice-printer.ts';
import { readBaseline, trackDeployments } from './other-deployments.ts';
import { addressLines, mainAddressOf } from './plan-text.ts';
import { placeOf, previewOf } from './preview.ts';
import { checkCluster } from './project-cluster.ts';
import { namedStackOf } from './project-stack.ts';
import { promote } from './promotion/promote.ts';
import { withPromotedImages } from './promotion/source.ts';
import { StackClient } from './stack-client.ts';
import { withStoredLineEnds } from './stored-line-ends.ts';
import { EXIT, exitWith, watchModules } from './watch.ts';

/** `shoal deploy`: reads the files, checks, builds, shows the plan, asks, submits and watches. Sets the exit status. */
export function deploy(name: string | undefined, opts: DeployOpts, command: Command): Promise<void> {
  return exitWith(async () => {
    try {
      if (opts.deps === false && opts.only === undefined) throw invalid('--no-deps needs --only SERVICE');
      const whole = await openRun(namedStackOf(command, name), opts, command);
      const run = await withChosenServices(await withStoredData(await withImageSources(whole)));
      const outcome = await (run.promotion ? promote(run, run.promotion) : carryOut(run));
      if (opts.json) printJson(reportOf(run, outcome));
      else printAddresses(run, outcome);
      run.notices.printBroken();
      return opts.exitCode && differs(outcome) ? EXIT_DIFFERS : outcome.exitCode;
    } catch (error) {
      if (opts.json) printJson({ Problems: [{ Message: errorText(error) }] });
      throw error;
    }
  });
}

/** A job that runs in every deployment, or a service that is down, is no difference. An image that would be built is one. */
function differs({ exitCode, plan, unbuilt = [] }: RunOutcome): boolean {
  if (exitCode !== EXIT.deployed || plan === undefined) return false;
  const createsOrRemoves = plan.Services.some(({ Action }) => Action === 'create' || Action === 'remove');
  return (
    createsOrRemoves || [Object.keys(plan.Fields), plan.Objects, unbuilt].some(({ length }) => length > 0)
  );
}

function printAddresses({ out, opts }: Run, { plan, status }: RunOutcome): void {
  const isRunning = status === undefined ? plan?.Unchanged && !opts.dryRun : status.Result === 'succeeded';
  const lines = plan && isRunning ? addressLines(plan) : [];
  if (lines.length > 0) out.print(['Addresses:', ...lines]);
  if (plan?.Unchanged && plan.Expires !== undefined) out.print([expiryLine(plan.Expires)]);
}

async function openRun(name: string | undefined, opts: DeployOpts, command: Command): Promise<Run> {
  const startedAtMs = performance.now();
  const client = clientFor(command);
  const checked = requireManager(client);
  // An error in the files comes first: it needs no daemon.
  checked.catch(() => undefined);
  const given = loadOptsOf(name, opts);
  const preview = opts.preview === undefined ? undefined : previewOf(opts.preview, name, given);
  const placed = preview && {
    name: previewStackOf(preview),
    preview: await checked.then(() => placeOf(preview, client)),
  };
  const files = await loadStack({ ...given, ...placed }, (stack, withVolumes) =>
    checked.then(() => stackStateOf(stack, withVolumes, client)),
  );
  const read = opts.imagesFrom === undefined ? files : withoutBuildFindings(files);
  await checked;
  await checkCluster(client, read);
  const modules = watchModules(new StackClient(read.name, client), opts);
  const maySubmit = !opts.dryRun && read.problems.length === 0;
  const baseline = maySubmit ? await readBaseline(modules.stack, performance.now() - startedAtMs) : undefined;
  const prefix = read.uploads.length > 0 ? await prefixOf(modules.stack, preview) : '';
  const { stack, missing: unsent } = await chooseFolderImages(read, client, prefix);
  return {
    ...modules,
    opts,
    loaded: { ...read, stack },
    client,
    preview,
    baseline,
    unsent,
    address: addressFor(command).address,
    notices: new NoticePrinter(opts, modules),
  };
}

/** A job that only promotes has none of the secrets and arguments of the builds. */
function withoutBuildFindings(loaded: LoadedStack): LoadedStack {
  const counts = ({ Key = '' }: { readonly Key?: string }): boolean => !/^build(\.|$)/.test(Key);
  return { ...loaded, problems: loaded.problems.filter(counts), warnings: loaded.warnings.filter(counts) };
}

/** Decides which images are built, and which are pulled or taken from another stack. */
async function withImageSources(run: Run): Promise<Run> {
  const { loaded, opts } = run;
  if (opts.imagesFrom !== undefined) return await withPromotedImages(run, opts.imagesFrom);
  if (loaded.problems.length > 0) return run;
  const { builds, notices } = await chooseBuilds(loaded, opts, (certain) =>
    trialPlan(run, { ...loaded, builds: certain }),
  );
  run.notices.add(notices.map(loaded.decrypted.hideInProblem));
  return { ...run, loaded: { ...loaded, builds: opts.pullBases ? builds.map(withPulledBases) : builds } };
}

async function withStoredData(run: Run): Promise<Run> {
  const { loaded } = run;
  if (loaded.problems.length > 0) return run;
  const stack = await withStoredLineEnds(loaded, (tried) => trialPlan(run, { ...loaded, stack: tried }));
  return { ...run, loaded: { ...loaded, stack } };
}

/** Returns the plan of another form of the stack, before any build. */
async function trialPlan(run: Run, loaded: LoadedStack): Promise<StackPlanView> {
  const request = await requestOf({ ...run, loaded });
  const { order } = planBuilds(loaded.builds);
  const images = new StackImages({ order, prefix: await imagePrefixOf(run), rebuild: [] });
  return await run.stack.plan(images.planned(request));
}

function loadOptsOf(name: string | undefined, opts: DeployOpts): LoadOpts {
  const { file: files = [], profile: profiles = [], envFile: envFiles = [], projectDirectory } = opts;
  return {
    files,
    name,
    profiles,
    envFiles,
    projectDirectory,
    isStrict: opts.strict === true,
    compose: opts.compose,
    cwd: process.cwd(),
    env: process.env,
  };
}

function reportOf(
  { loaded, notices }: Run,
  { plan, problems = [], unbuilt = [], number, status }: RunOutcome,
): object {
  const Builds = loaded.builds
    .map(({ fullName }) => fullName)
    .filter((name) => loaded.stack.Services.some(({ Name }) => Name === name));
  return {
    Stack: loaded.name,
    URL: plan && mainAddressOf(loaded.name, plan),
    Builds,
    ...plan,
    // Without a build it is unknown whether an image changes.
    ...(unbuilt.length > 0 && { Unchanged: false }),
    Problems: problems,
    ...noticeFields(notices.all),
    Deployment: number,
    Result: status?.Result,
    Status: status,
  };
}

async function carryOut(run: Run): Promise<RunOutcome> {
  const { loaded, opts, stack } = run;
  const { rebuild = [] } = opts;
  run.notices.add(loaded.warnings);
  const { order, problems: buildProblems } = planBuilds(loaded.builds, rebuild);
  const request = { ...(await requestOf(run)), ...(run.baseline && { Baseline: run.baseline }) };
  const known = [...loaded.problems, ...buildProblems];
  const prefix = known.length > 0 ? '' : await imagePrefixOf(run);
  const images = new StackImages({ order, prefix, rebuild, buildsElsewhere: opts.buildOn !== undefined });
  const site = known.length === 0 ? await buildSiteOf(run) : undefined;
  if (site) await images.compare(request, new StackClient(stack.name, site.client));
  const plan = await planOf(run, images.planned(request)).catch((error: unknown) => {
    // The problems of the files are worth more than the reason why there is no plan.
    if (known.length === 0) throw error;
  });
  if (plan === undefined || known.length > 0) return refuse(run, [...known, ...(plan?.Problems ?? [])]);
  images.distrust(plan);
  const { unbuilt } = images;
  const refusals = site?.problemsOf(images.order) ?? [];
  if (refusals.length > 0) return refuse(run, [...refusals, ...plan.Problems]);
  if (site === undefined || unbuilt.length === 0 || opts.dryRun || plan.Problems.length > 0)
    return offer(run, images.planned(request), plan, unbuilt);
  const deployedSince = await trackDeployments(stack);
  const results = await build(run, site, images, prefix);
  if (!(results instanceof Map)) return results;
  const built = images.built(request, results);
  const builtPlan = await planOf(run, built);
  for (const other of builtPlan.Problems.length > 0 ? [] : await deployedSince())
    run.notices.add([
      asWarning(`${other} was made during this build: if your files are older, you may undo it`),
    ]);
  return offer(run, built, builtPlan);
}

/** Returns undefined for a stack without builds. */
async function buildSiteOf(run: Run): Promise<BuildSite | undefined> {
  const { loaded, opts, preview, notices } = run;
  if (loaded.builds.length === 0) {
    if (opts.buildOn !== undefined) notices.add([asNote('--build-on: no service is built')]);
    return undefined;
  }
  const site = await findBuildSite(run, { buildOn: opts.buildOn, of: preview?.of });
  notices.add(site.warnings.map(asWarning));
  return site;
}

/** Returns the images by service, or the outcome if a build has failed. */
async function build(
  { out, errors, stack }: Run,
  site: BuildSite,
  { order, knowsSources }: StackImages,
  prefix: string,
): Promise<Map<string, string> | RunOutcome> {
  using interrupt = catchInterrupt();
  out.print([`Building ${stack.name}${site.description}`], 'bold');
  try {
    using board = openBoard(out);
    return await runBuilds(
      order,
      {
        board,
        prepare: (recipe, folder) => portableRecipe(recipe, folder, !knowsSources),
        build: await site.open(order),
      },
      interrupt.signal,
      prefix,
    );
  } catch (error) {
    if (interrupt.signal.aborted) {
      errors.print(['Interrupted. Nothing was deployed.']);
      return { exitCode: EXIT.interrupted };
    }
    if (!(error instanceof BuildError)) throw error;
    errors.print([...error.output, `${error.message}. Nothing was deployed.`]);
    return { exitCode: EXIT.notDeployed, problems: [{ Key: 'build', Message: error.message }] };
  }
}
