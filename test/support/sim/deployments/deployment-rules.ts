import { servicesOfStack } from '#manager/orchestrator/stacks.ts';
import type { EventBatch, StoreView } from '#manager/store/view.ts';
import type { Deployment } from '#proto/types/deployment.ts';
import type { Service, Task } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { isJob, type ServiceSpec } from '#proto/types/specs.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import { SECRET, STACK } from './random-stacks.ts';

/** What may have kept a history's deployments from seeing or reaching their tasks. */
export interface Disturbances {
  /** Nodes have lost power, hung or been cut off. Good tasks then fail, and the failures of bad ones are reported late. */
  readonly ofNodes: boolean;
}

/** Returns the rule of deployments that a log entry breaks; undefined if it breaks none. */
export function brokenRule(
  view: StoreView,
  { events, version }: EventBatch,
  disturbances: Disturbances,
): string | undefined {
  for (const event of events) {
    // A snapshot was installed, which has the results of many entries.
    if (event.row?.version !== version) continue;
    const hasEnded =
      event.table === 'deployment' && event.row.status.result && !event.previous?.status.result;
    const isWritten = event.table === 'service' && event.row.specVersion === version;
    const broken = hasEnded
      ? wrongResult(view, event.row, disturbances)
      : isWritten
        ? wrongOrder(view, event.row)
        : undefined;
    if (broken !== undefined) return `deployments: ${broken}`;
  }
  return undefined;
}

function wrongResult(view: StoreView, deployment: Deployment, { ofNodes }: Disturbances): string | undefined {
  const { number, spec, status } = deployment;
  const { result, failure, goingBackError } = status;
  const wrong = (what: string): string => `deployment ${number} is ${result}, but ${what}`;
  const faults = spec.services
    .filter(({ mode }) => mode.kind !== 'replicated' || mode.replicas > 0)
    .map(imageOf);
  const bad = faults.find((image) => (ofNodes ? /:bad/ : /:bad|:crash/).test(image));
  if (result === 'succeeded' && bad !== undefined) return wrong(`it has ${bad}`);
  if (result === 'rolled-back' && bad === undefined && !ofNodes)
    return wrong(`nothing is bad: ${failure?.message}`);
  if (result === 'failed' && !ofNodes) return wrong(`the old version is good: ${goingBackError}`);
  const isBehindAnother = view.deployments
    .unfinishedOf(STACK)
    .some((other) => other.number < number || other.status.changed.length > 0);
  const difference = result === 'replaced' || isBehindAnother ? undefined : stackDifference(view);
  const old =
    result === 'failed' || result === 'replaced' || isBehindAnother || ofNodes
      ? undefined
      : outdatedTask(view);
  return (difference ?? old) && wrong(`${difference ?? old}`);
}

/** Compares the stack with its last successful deployment: it must be wholly that, or empty if there is none. */
export function stackDifference(view: StoreView): string | undefined {
  const good = view.deployments.byStack(STACK).findLast(({ status }) => status.result === 'succeeded');
  const [wanted, found] = [
    good?.spec.services ?? [],
    servicesOfStack(view, STACK).map(({ spec }) => spec),
  ].map((specs) => specs.map(outlineOf).sort().join(', '));
  if (wanted !== found) return `the stack has ${found} instead of ${wanted}`;
  const secret = view.secrets.byName(SECRET)?.id;
  return good === undefined || secret === good.spec.secrets[0]
    ? undefined
    : `${SECRET} is not the version of deployment ${good.number}`;
}

function outlineOf({ name, mode, task: { container }, endpoint }: ServiceSpec): string {
  return JSON.stringify([
    name,
    container.image,
    mode,
    container.secrets?.[0]?.id,
    endpoint?.ports?.[0]?.publishedPort,
  ]);
}

function imageOf({ task }: ServiceSpec): string {
  return task.container.image;
}

function runs(view: StoreView, task: Task, spec: ServiceSpec): boolean {
  return view.revision(task.serviceId, task.specVersion)?.task.container.image === imageOf(spec);
}

/** Names a task of another version that still gets requests. */
function outdatedTask(view: StoreView): string | undefined {
  for (const { id, spec } of servicesOfStack(view, STACK)) {
    const serving = view.tasks
      .byService(id)
      .filter((task) => task.status.state === TaskState.Running && !task.released);
    const old = isJob(spec.mode) ? undefined : serving.find((task) => !runs(view, task, spec));
    if (old !== undefined)
      return `task ${old.id} of ${spec.name} runs another version${isAskedToStop(old) ? ', and was not released' : ''}`;
  }
  return undefined;
}

/** A service gets a new image only after tasks of the new images of its dependencies have started, run or completed. */
function wrongOrder(view: StoreView, { spec, previousSpec }: Service): string | undefined {
  const [deployment] = view.deployments.unfinishedOf(STACK);
  const wanted = deployment?.spec.services.find(({ name }) => name === spec.name);
  if (deployment?.status.stage !== 'updating' || wanted === undefined || imageOf(wanted) !== imageOf(spec))
    return undefined;
  const entry = deployment.status.changed.find(({ name }) => name === spec.name);
  if (entry === undefined || entry.isPending || (previousSpec && imageOf(previousSpec) === imageOf(spec)))
    return undefined;
  for (const { fullNames, condition } of settingsOf(wanted).dependsOn ?? []) {
    const needed = deployment.spec.services.find(({ name }) => fullNames.includes(name)) as ServiceSpec;
    const service = view.services.byName(needed.name);
    if (service === undefined || imageOf(service.spec) !== imageOf(needed))
      return `${spec.name} was written before ${needed.name}`;
    const isChanged = deployment.status.changed.some(
      ({ name, before }) => name === needed.name && (!before || imageOf(before) !== imageOf(needed)),
    );
    const tasks = view.tasks.byService(service.id).filter((task) => runs(view, task, needed));
    if (isChanged && !tasks.some(({ status }) => REACHED[condition](status)))
      return `${spec.name} was written before ${needed.name} was ${condition}`;
  }
  return undefined;
}

const REACHED = {
  started: ({ state }: Task['status']) => state >= TaskState.Starting,
  healthy: ({ startedAtMs }: Task['status']) => startedAtMs !== undefined,
  completed: ({ state }: Task['status']) => state === TaskState.Complete,
} as const;
