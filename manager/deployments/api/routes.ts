import { type Answer, implement } from '#proto/api/routes.ts';
import { booleanField, decodeBody, listField, objectField, textField } from '#proto/api/specs/fields.ts';
import type { BaseJson, StackPlanView } from '#proto/api/stacks.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { Mutex } from '#proto/base/mutex.ts';
import { mayTake } from '#proto/http/access.ts';
import type { Route } from '#proto/http/router.ts';
import { type ApiRequest, json } from '#proto/http/types.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { ownerKey } from '#proto/types/access/project.ts';
import { DEFAULT_PROJECT } from '#proto/types/access/rights.ts';
import type { Deployment } from '#proto/types/deployment.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import { type Handlers, numberQuery } from '../../api/handlers.ts';
import type { ClusterApiModules } from '../../api/manager.ts';
import { withSurvey } from '../../api/survey.ts';
import { refuseDangers } from '../../control/acceptance.ts';
import { buildProjectFor, imagePrefixFor } from '../../control/images/names.ts';
import { asStoredFor } from '../../orchestrator/policy/placement.ts';
import { scopedView } from '../../projects/scoped-view.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';
import { refuseProblems } from '../control/deployments.ts';
import { withAllowedLoopbackPorts } from '../control/loopback-ports.ts';
import { baselineOf, overtakenProblems } from '../control/overtaken.ts';
import { TagChecks } from '../control/pull-policy.ts';
import type { StackRequest } from '../control/request.ts';
import { PLANS_WAITING_MAX } from '../forecast/routes.ts';
import type { WantedBase } from '../history/built-images.ts';
import { loginsIn } from './logins.ts';
import type { DeploymentManager } from './manager.ts';
import { planStack } from './plan.ts';
import { removalRoutes } from './removal.ts';
import { decodeStackRequest } from './request.ts';
import { listStacks } from './stack-list.ts';
import { findDeployment, nextStatus } from './status.ts';

type Modules = DeploymentManager & Pick<ClusterApiModules<DeploymentManager>, 'clock'>;

/** Returns the routes that plan, submit, watch and abort deployments of stacks. */
export function deploymentRoutes(
  { reads, writes }: Handlers<DeploymentManager>,
  { clock }: Pick<ClusterApiModules<DeploymentManager>, 'clock'>,
): Route[] {
  const plans = { turns: new Mutex({ callsMax: PLANS_WAITING_MAX }), checks: new TagChecks() };
  return [
    implement(
      'GET /shoal/stacks',
      reads(async (view) => json(await listStacks(view))),
    ),
    baselineRoute({ writes }, { clock }),
    imagesRoute({ reads }),
    previewRoute({ reads }),
    buildsRoute({ reads }),
    implement(
      'POST /shoal/stacks/{name}/plan',
      reads(async (view, request, manager) => {
        const { plan } = await planned(
          { ...manager, clock },
          await stackRequestOf(view, request),
          request,
          plans,
        );
        return json(plan);
      }),
    ),
    implement(
      'POST /shoal/stacks/{name}/deployments',
      writes((manager, request) => submit({ ...manager, clock }, request, plans)),
    ),
    implement(
      'GET /shoal/stacks/{name}/deployments/{number}',
      reads(async (view, request, { store }) =>
        json(
          await nextStatus(
            { store, clock },
            deploymentOf(view, request),
            request.query.get('after'),
            request.signal,
          ),
        ),
      ),
    ),
    implement(
      'GET /shoal/stacks/{name}/deployments/{number}/log',
      reads((view, request) => json({ Lines: deploymentOf(view, request).status.failure?.logLines ?? [] })),
    ),
    implement('POST /shoal/stacks/{name}/abort', writes(abort)),
    ...removalRoutes({ reads, writes }, { clock }),
  ];
}

/** The leader responds, so that the starts of all commands are read from one clock. */
function baselineRoute(
  { writes }: Pick<Handlers<DeploymentManager>, 'writes'>,
  { clock }: Pick<Modules, 'clock'>,
): Route {
  return implement(
    'GET /shoal/stacks/{name}/baseline',
    writes(async ({ store }, { ref }) => json(baselineOf(store.view(), ref, clock.wallMs()))),
  );
}

function imagesRoute({ reads }: Pick<Handlers<DeploymentManager>, 'reads'>): Route {
  return implement(
    'GET /shoal/stacks/{name}/images',
    reads((view, { ref, caller }) => json({ Prefix: imagePrefixFor(view, ref, caller) })),
  );
}

function previewRoute({ reads }: Pick<Handlers<DeploymentManager>, 'reads'>): Route {
  return implement(
    'GET /shoal/stacks/{name}/preview',
    reads((view, { ref, caller }) => {
      if (wholeOf(view).stacks.get(ref)?.preview && !view.stacks.get(ref))
        throw new ShoalError(
          'FORBIDDEN',
          `preview ${ref} belongs to a project in which you have no role, so you can neither change nor remove it: ask an administrator`,
        );
      const Project = projectOfPreview(view, ref, caller);
      const Domain = view.projects.get(Project)?.previewDomain;
      return json({
        Project,
        ...(Domain && { Domain }),
        HttpsPort: swarmSettingsOf(view.cluster?.spec).httpsPort,
      });
    }),
  );
}

function projectOfPreview(view: StoreView, stack: string, caller: Caller): string {
  const ofAdministrator = (): string =>
    view.owners.get(ownerKey('stack', stack))?.project ?? caller.project ?? DEFAULT_PROJECT;
  return buildProjectFor(view, stack, caller) ?? ofAdministrator();
}

function hasClosedProjects(view: StoreView, caller: Caller): boolean {
  const projects = [DEFAULT_PROJECT, ...[...wholeOf(view).projects.all()].map(({ id }) => id)];
  return projects.some((project) => !mayTake(caller, 'deploy', project));
}

async function stackRequestOf(view: StoreView, request: ApiRequest): Promise<StackRequest> {
  const wanted = decodeStackRequest(request.ref, await request.json<unknown>());
  return wanted.preview
    ? {
        ...wanted,
        project: projectOfPreview(view, wanted.stack, request.caller),
        hasClosedProjects: hasClosedProjects(view, request.caller),
      }
    : wanted;
}

/** What all plans of a manager share. */
interface Plans {
  /** Makes plans wait for each other, but not for registries. */
  readonly turns: Mutex;
  readonly checks: TagChecks;
}

/** Pins the images and computes the plan. */
async function planned(
  { control, store, dialer, clock }: Modules,
  wanted: StackRequest,
  { signal, forwardedBy: via, caller }: ApiRequest,
  { turns, checks }: Plans,
): Promise<{ readonly pinned: StackRequest; readonly plan: StackPlanView }> {
  const allowed = withAllowedLoopbackPorts(store.view(), caller, wanted);
  const withImages = await control.deployments.pinImages(allowed, {
    signal,
    caller,
    checks,
    nowMs: clock.monotonicMs(),
    ...(via !== undefined && { via }),
  });
  const authorise = (): void => void control.checkDeployment(control.deployments.prepare(withImages));
  const opts = { isConfined: !caller.rights.isAdministrator, signal, authorise };
  const view = scopedView(store.view(), caller, 'deploy');
  const pinned = await withSurvey(view, withImages, opts, { dialer, clock });
  const plan = await turns.run(async () => {
    const prepared = asStoredFor(caller, control.deployments.prepare(pinned));
    const copy = store.copy();
    copy.write(control.checkDeployment(prepared));
    // Only the built images tell whether two deployments differ.
    const overtaken =
      pinned.unbuilt.length > 0 ? [] : overtakenProblems(store.view(), prepared, pinned.baseline);
    const made = await planStack(copy, prepared, signal);
    return made.Unchanged ? made : { ...made, Problems: [...overtaken, ...made.Problems] };
  });
  return { pinned, plan: { ...plan, ...(pinned.foundByPolicy && { FoundByPolicy: pinned.foundByPolicy }) } };
}

async function submit(
  manager: Modules,
  request: ApiRequest,
  plans: Plans,
): Promise<Answer<'POST /shoal/stacks/{name}/deployments'>> {
  const { deployments } = manager.control;
  const wanted = await stackRequestOf(manager.store.view(), request);
  if (wanted.unbuilt.length > 0)
    throw invalid(
      `the images of ${wanted.unbuilt.join(', ')} are not built: only a plan can do without them`,
    );
  const earlier = deployments.repeated(wanted);
  if (earlier !== undefined) return json({ Deployment: earlier.number, Warnings: [] });
  const { pinned, plan } = await planned(manager, wanted, request, plans);
  const messages = { Warnings: plan.Warnings ?? [], ...(plan.Notices && { Notices: plan.Notices }) };
  // The first request with this id may have been stored meanwhile.
  if (deployments.repeated(wanted) === undefined) {
    refuseProblems(wanted.stack, plan.Problems);
    refuseDangers(wanted.stack, plan.Dangers);
    if (plan.Unchanged && plan.Expires !== undefined) await deployments.renew(pinned);
    if (plan.Unchanged) return json(messages);
  }
  return json({ Deployment: await deployments.submit(pinned), ...messages }, 201);
}

async function abort(
  { control }: DeploymentManager,
  request: ApiRequest,
): Promise<Answer<'POST /shoal/stacks/{name}/abort'>> {
  const numbers = await control.deployments.abort(request.ref, numberQuery(request, 'deployment'));
  return json({ Deployments: numbers });
}

function deploymentOf(view: StoreView, { ref, refs }: ApiRequest): Deployment {
  return findDeployment(view, ref, refs?.[1] ?? '');
}

const BASES_MAX = 500;

const bodyField = objectField<{ readonly Bases?: readonly Partial<BaseJson>[] }>({
  Bases: [
    'Bases',
    listField(objectField<Partial<BaseJson>>({ Image: ['Image', textField], Pull: ['Pull', booleanField] })),
  ],
});

/** The manager that gets the request answers it, because that manager would build. */
function buildsRoute({ reads }: Pick<Handlers<DeploymentManager>, 'reads'>): Route {
  return implement(
    'POST /shoal/stacks/{name}/builds',
    reads(async (view, request, { control: { builtImages } }) => {
      const asking = { view, stack: request.ref, caller: request.caller, signal: request.signal };
      const bases = basesIn(await request.json<unknown>());
      const [Digests, Services] = await Promise.all([
        Promise.all(bases.map(async (base) => (await builtImages.baseDigest(base, asking)) ?? '')),
        builtImages.services(asking),
      ]);
      return json({ Digests, Services });
    }),
  );
}

function basesIn(body: unknown): WantedBase[] {
  const { Bases = [] } = decodeBody(bodyField, body);
  if (Bases.length > BASES_MAX)
    throw invalid(`the builds read ${Bases.length} images, expected at most ${BASES_MAX}: split the stack`);
  const logins = loginsIn(body);
  return Bases.map(({ Image = '', Pull = false }) => ({ image: Image, pull: Pull, auth: logins.get(Image) }));
}
